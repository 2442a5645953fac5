"""zkprov cannot reboot the machine on which it runs. It only reads that machine's boot."""

from __future__ import annotations

from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.host.boot import Boot
from zkprov.model.inventory.hosts import InventoryHost


def boot_here() -> Boot:
    """The boot of the machine on which zkprov runs. Raises `NotHealthyError` if it is unknown."""
    from zkprov.remote.problem import Problem
    from zkprov.remote.server import boot

    try:
        return Boot(boot.boot())
    except Problem as problem:
        raise NotHealthyError(problem.text, place="this machine", remedy=problem.remedy) from None


def this_machine(host: InventoryHost) -> BadInput:
    """The refusal to reboot this host."""
    if host.is_local:
        machine = "the machine on which zkprov runs (ansible_connection: local), as a lab's hosts are"
        remedy = "leave out --reboot (in a runbook: reboot) to restart only the servers"
    else:
        machine = "the machine on which zkprov runs"
        remedy = f"run zkprov on another machine, or leave {host.name} out with --only"
    problem = f"this host is {machine}, so zkprov cannot reboot it"
    return BadInput(problem, place=host.name, remedy=remedy)
