"""The command `lab list`."""

from __future__ import annotations

import click
import msgspec

from zkprov.cli.common.output import print_document
from zkprov.cli.lab.busy import load_text
from zkprov.cli.options.general import output_option
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.lab.record import LabList, LabSummary
from zkprov.model.errors import ZkprovError
from zkprov.model.suggestion import Verb
from zkprov.model.text.printable import printable


@click.command("list")
@output_option
def list_(output: str) -> None:
    """List your labs.

    For each lab, it shows the release, how many servers are up, the load, the connect string and the inventory.
    The exit code is 0, also if there is no lab or a lab is damaged.
    """
    print_document(LabList(tuple(map(_summary_of, Lab.list()))), output, _show)


def _show(document: LabList) -> None:
    if not document.labs:
        click.echo("there is no lab\nnext   zkprov lab up")
        return
    click.echo("\n\n".join("\n".join(map(printable, _lines(lab))) for lab in document.labs))


def _lines(lab: LabSummary) -> list[str]:
    if lab.problem:
        remove = Verb.LAB_DOWN.command(name=lab.name)
        return [
            f"lab {lab.name}: cannot be read; servers up: {lab.servers_up}",
            f"  problem    {lab.problem}",
            f"  next       {remove}  # removes it",
        ]
    return [
        f"lab {lab.name}: ZooKeeper {lab.release}, {lab.servers_up} of {lab.servers} servers up",
        f"  inventory  {lab.inventory}",
        f"  connect    {lab.connect}",
        f"  load       {load_text(lab.load) if lab.load else 'none'}",
    ]


def _summary_of(lab: Lab) -> LabSummary:
    """A lab that cannot be read is listed too, with its problem."""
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
