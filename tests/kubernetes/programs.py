"""The programs of Kubernetes, from conda-forge. They are installed once, into the cache of the tests."""

from __future__ import annotations

import hashlib
import os
import shutil
from pathlib import Path

from tests.debian import Missing, run
from tests.hosts.base import locked
from zkprov.lab.home import cache_home

# From 1.35 on, the kubelet refuses control groups of version 1.
PACKAGES = ("kubernetes-server=1.34", "kubernetes-client=1.34", "etcd", "coredns")


def programs() -> Path:
    """The folder whose `bin` has the programs. The first call downloads about 700 MB. Raises `Missing`."""
    name = hashlib.sha256(" ".join(PACKAGES).encode()).hexdigest()[:16]
    folder = cache_home().with_name("zkprov-tests") / "kubernetes" / name
    finished = folder / "finished"
    folder.parent.mkdir(parents=True, exist_ok=True)
    with locked(folder.with_suffix(".lock")):
        if not finished.exists():
            shutil.rmtree(folder, ignore_errors=True)
            _install(folder)
            finished.touch()
    return folder


def _install(folder: Path) -> None:
    if not shutil.which("micromamba"):
        raise Missing("the test cluster needs micromamba on the PATH, to install Kubernetes from conda-forge")
    command = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(folder), "--channel", "conda-forge"]
    run([*command, *PACKAGES], dict(os.environ))
