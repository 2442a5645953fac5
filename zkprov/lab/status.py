"""Builds the document of `zkprov lab status`: where each server, folder and record is. Names the command for its health."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.hosts.local.host import LocalHost
from zkprov.lab.busy.background import BackgroundLoad
from zkprov.lab.record import LabStatus, ServerStatus
from zkprov.lab.writers import LOAD_FOLDER, records

if TYPE_CHECKING:
    from zkprov.lab.lab import Lab


def status_command(lab: Lab) -> str:
    """The command that shows the health of this lab. It names the inventory if several labs are up."""
    alone = [up.name for up in type(lab).list() if up.processes()] == [lab.name]
    return "zkprov status" + ("" if alone else f" -i {lab.inventory_path}")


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
    inventory, kept = str(lab.inventory_path), tuple(str(record) for record in records(lab.folder))
    load = BackgroundLoad(lab.folder / LOAD_FOLDER).status()
    return LabStatus(lab.name, release, str(lab.folder), inventory, lab.connect, servers, kept, load)
