"""Builds the document of `zkprov lab list`."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.lab.record import LabList, LabSummary
from zkprov.model.errors import ZkprovError


def list_of(labs: Sequence[Lab]) -> LabList:
    """The document of `lab list`. A lab that cannot be read is part of it, with its problem."""
    return LabList(tuple(_summary_of(lab) for lab in labs))


def _summary_of(lab: Lab) -> LabSummary:
    summary = LabSummary(lab.name, str(lab.inventory_path), servers_up=len(lab.processes()))
    try:
        if lab.read() is None:
            return msgspec.structs.replace(summary, problem="it is incomplete or damaged, or is being created")
        if not lab.inventory_path.is_file():
            return msgspec.structs.replace(summary, problem="its inventory is missing")
        status = lab.status()
        servers = sum(LocalHost(host).data.has_folders() for host in lab.hosts) or len(lab.founders)
    except (ZkprovError, OSError, msgspec.MsgspecError) as error:
        return msgspec.structs.replace(summary, problem=str(error))
    return msgspec.structs.replace(
        summary, release=status.release, servers=servers, connect=status.connect, load=status.load
    )
