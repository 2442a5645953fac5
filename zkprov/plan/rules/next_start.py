"""The heap and the settings that a server will have when a plan starts it."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from zkprov.model.config.jvm_flags import flags_for_any_start
from zkprov.model.config.zoo_cfg import scan_zoo_cfg
from zkprov.model.host.capacity import HostCapacity, heap_by, heap_flags, names_largest_heap
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import InventoryHost

ZOO_CFG = "zoo.cfg"
FLAGS = "jvm_flags"
BY_HEAP = "set zkprov_heap of {host} to {heap}"
BY_FLAGS = "set -Xmx{heap} in zkprov_jvm_flags of {host}"
BY_OWN_START = "set -Xmx{heap} in the start command of {host} (for zkServer.sh: ZK_SERVER_HEAP, in MB)"


class NextStart(msgspec.Struct, frozen=True):
    """A server as a plan will start it.

    `heap`: in bytes; None if unknown
    `memory`: of its host in bytes; 0 if unknown
    `free`: bytes on the disk of its dataDir; None if unknown
    `settings`: its zoo.cfg; empty if unknown
    `empty`: whether it has no data, and so receives a snapshot
    `own_start`: whether the operator's own start decides its heap
    `set_heap`: how to give it another heap, with `{host}` and `{heap}` to fill in
    """

    host: str
    heap: int | None = None
    memory: int = 0
    free: int | None = None
    settings: Mapping[str, str] = {}
    empty: bool = False
    own_start: bool = False
    set_heap: str = BY_HEAP


def next_start(
    host: InventoryHost, seen: HostCapacity | None, disk: Disk | None, written: Mapping[str, str], *, empty: bool
) -> NextStart:
    """How the server on `host` will start.

    `seen`: None if the host was not read
    `written`: the files that the plan writes there, by their names
    """
    known = seen or HostCapacity()
    own_start = bool(host.start_command) or known.has_operator_unit

    settings = disk.settings if disk is not None else {}
    if ZOO_CFG in written:
        settings = dict(scan_zoo_cfg(written[ZOO_CFG], ZOO_CFG).settings)

    new_flags = tuple(written[FLAGS].split()) if FLAGS in written else None
    flags = _flags_of_own_start(known, new_flags) if own_start else _flags(host, known, new_flags)
    if known.has_operator_unit and host.has_unit and not host.has_image:
        # a drop-in gives its unit the inventory's heap
        asked = heap_flags(flags_for_any_start(host.heap, host.jvm_flags))
        if new_flags is not None and names_largest_heap(asked):
            flags = asked
        own_start = flags is None
    return NextStart(
        host=host.name,
        heap=None if flags is None else heap_by(flags, known.memory_kb),
        memory=known.memory_kb * 1024,
        free=known.free,
        settings=settings,
        empty=empty,
        own_start=own_start,
        set_heap=_how_to_set_heap(host, known, own_start=own_start),
    )


def _how_to_set_heap(host: InventoryHost, seen: HostCapacity, *, own_start: bool) -> str:
    if own_start and not seen.reads_file:
        return BY_OWN_START
    if own_start or names_largest_heap(host.jvm_flags):
        return BY_FLAGS
    return BY_HEAP


def _flags_of_own_start(seen: HostCapacity, new: tuple[str, ...] | None) -> tuple[str, ...] | None:
    """The flags with which the operator's unit or command starts the server: as the last time, unless it reads new ones."""
    if seen.running is not None and seen.reads_file and new is not None:
        return (*seen.running, *new)
    return seen.running


def _flags(host: InventoryHost, seen: HostCapacity, new: tuple[str, ...] | None) -> tuple[str, ...] | None:
    """The flags with which zkprov or its unit starts the server; None if unknown. `new`: those that the plan writes."""
    if host.is_local:
        return next(flags for flags in (new, seen.in_file, host.flags) if flags is not None)
    if new is None:
        return seen.in_unit if seen.running is None else seen.running
    # the unit's own flag comes first, so the file overrides it
    of_unit = host.heap or seen.default_heap
    if of_unit:
        return (f"-Xmx{of_unit}", *new)
    return new if names_largest_heap(new) else None
