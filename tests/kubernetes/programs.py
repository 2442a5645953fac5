"""The programs of Kubernetes."""

from __future__ import annotations

from pathlib import Path

from tests.support import conda

# From 1.35 on, the kubelet refuses control groups of version 1.
PACKAGES = ("kubernetes-server=1.34", "kubernetes-client=1.34", "etcd", "coredns")


def programs() -> Path:
    """The folder whose `bin` has the programs. The first call downloads about 700 MB. Raises `Missing`."""
    return conda.installed("kubernetes", PACKAGES)
