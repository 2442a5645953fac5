"""Builds the documents of `zkprov lab status` and `zkprov lab list`. Names the command for the health of a lab."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import msgspec

from zkprov.hosts.local.host import LocalHost
from zkprov.lab.busy.background import BackgroundLoad
from zkprov.lab.record import LabList, LabStatus, LabSummary, ServerStatus
from zkprov.lab.writers import LOAD_FOLDER, records
from zkprov.model.errors import ZkprovError
from zkprov.model.inventory.sources import ensemble_options

if TYPE_CHECKING:
    from zkprov.lab.lab import Lab


def status_command(lab: Lab) -> str:
    """The command that shows the health of this lab, whatever inventory and ensemble the operator's settings name."""
    return f"zkprov status {ensemble_options(str(lab.inventory_path), lab.name)}"


def list_of(labs: Sequence[Lab]) -> LabList:
    """The document of `lab list`. A lab that cannot be read is part of it, with its problem."""
    return LabList(tuple(_summary_of(lab) for lab in labs))


def _summary_of(lab: Lab) -> LabSummary:
    known = LabSummary(lab.name, str(lab.inventory_path), servers_up=len(lab.processes()))
    try:
        if lab.read() is None:
            return msgspec.structs.replace(known, problem="it is incomplete or damaged, or is being created")
        if not lab.inventory_path.is_file():
            return msgspec.structs.replace(known, problem="its inventory is missing")
        status = status_of(lab)
        servers = sum(LocalHost(host).exists() for host in lab.hosts) or len(lab.founders)
    except (ZkprovError, OSError, msgspec.MsgspecError) as error:
        return msgspec.structs.replace(known, problem=str(error))
    return msgspec.structs.replace(
        known, release=status.release, servers=servers, connect=status.connect, load=status.load
    )


def status_of(lab: Lab) -> LabStatus:
    pids = {p.zoo_cfg: p.pid for p in lab.processes()}
    servers = tuple(
        ServerStatus(
            pid=pids.get(f"{host.config_dir}/zoo.cfg"),
            up=f"{host.config_dir}/zoo.cfg" in pids,
            **{field: getattr(host, field) for field in ServerStatus.__struct_fields__ if field not in ("pid", "up")},
        )
        for host in lab.hosts
    )
    running = {LocalHost(host).current(): None for host in lab.hosts if LocalHost(host).exists()}
    release = ", ".join(running) or lab.release
    inventory = str(lab.inventory_path)
    kept = tuple(str(record) for record in records(lab.folder))
    load = BackgroundLoad(lab.folder / LOAD_FOLDER).status()
    return LabStatus(lab.name, release, str(lab.folder), inventory, lab.connect, servers, kept, load)
