"""The node's control groups of version 1. The kubelet sees them as the root, and creates those of its pods below."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.hosts.place import RUN
from tests.support.debian import Missing

HIERARCHIES = ("cpu", "cpuacct", "cpuset", "memory", "devices", "freezer", "blkio", "pids", "systemd")
_MOUNTS = Path("/sys/fs/cgroup")
_PREFIX = "zkprov-test-kubernetes-"


def own_groups() -> dict[str, Path]:
    """The group of this process in each hierarchy. Raises `Missing` if a hierarchy is not there."""
    groups = {}
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        hierarchy = controllers.removeprefix("name=")
        if hierarchy in HIERARCHIES:
            groups[hierarchy] = _MOUNTS / hierarchy / path.lstrip("/")
    missing = [name for name in HIERARCHIES if name not in groups or not os.access(groups[name], os.W_OK)]
    if missing:
        raise Missing(f"the test cluster needs control groups of version 1, each mounted alone: {', '.join(missing)}")
    return groups


@contextmanager
def created(place_id: str) -> Iterator[list[Path]]:
    """New groups below those of this process, whose limits therefore still hold. They must be empty at the end."""
    parents = own_groups()
    groups = [parent / f"{_PREFIX}{place_id}" for parent in parents.values()]
    for parent in parents.values():
        _remove_leftovers(parent)
    try:
        for group in groups:
            group.mkdir()
        for setting in ("cpuset.cpus", "cpuset.mems"):  # a new group has none, and takes no process
            inherited = (parents["cpuset"] / setting).read_text()
            (parents["cpuset"] / f"{_PREFIX}{place_id}" / setting).write_text(inherited)
        yield groups
    finally:
        for group in groups:
            _remove(group)


def _remove_leftovers(parent: Path) -> None:
    """Removes the groups of test runs that were killed. Their places have been cleared, so their locks are gone."""
    for group in parent.glob(f"{_PREFIX}*"):
        if not (RUN / f"{group.name.removeprefix(_PREFIX)}.lock").exists():
            with suppress(OSError):  # another run is removing it
                _remove(group)


def _remove(group: Path) -> None:
    for folder, _, _ in os.walk(group, topdown=False):
        os.rmdir(folder)
