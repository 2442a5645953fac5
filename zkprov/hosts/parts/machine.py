"""The boots of the machine on which a server runs."""

from __future__ import annotations

from zkprov.hosts.acts.server import ListVolatilePlaces, NoteReboot, ReadBoot, Reboot
from zkprov.hosts.transport import FenceHolder, Transport
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.host.boot import Boot
from zkprov.model.host.volatile import VolatilePlace, places_to_check
from zkprov.model.inventory.hosts import InventoryHost


class HostMachine:
    """zkprov cannot reboot its own machine: `note_reboot` and `reboot` raise `BadInput` for it."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def boot(self) -> Boot:
        """The current boot, and the other servers on this machine. Raises `NotHealthyError` if unknown."""
        return self._transport.perform(ReadBoot())

    def volatile_places(self, *, is_new: bool = False) -> tuple[VolatilePlace, ...]:
        """The folders of its server, or of a new one, that do not last. Raises `NotHealthyError` if unknown."""
        places = places_to_check(self._transport.host, is_new=is_new)
        return self._transport.perform(ListVolatilePlaces(places)) if places else ()

    def note_reboot(self, server: int, holder: FenceHolder) -> bool:
        """Record that the run is about to reboot the host for `server`. Returns False if it has rebooted since the first record."""
        return self._transport.perform(NoteReboot(holder, server))

    def reboot(self, boot: str, timeout_s: float) -> None:
        """Order a reboot, if the host is still in `boot`.

        Only a playbook of the operator may wait for the host's return, up to `timeout_s` seconds. Raises `PlayFailed` if a task of that
        playbook fails, `NotHealthyError` if the result is unknown.
        """
        self._transport.perform(Reboot(boot, timeout_s))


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
        machine = "the machine on which zkprov runs (ansible_connection: local)"
        remedy = "leave out --reboot (in a runbook: reboot) to restart only the servers"
    else:
        machine = "the machine on which zkprov runs"
        remedy = f"run zkprov on another machine, or leave {host.name} out with --only"
    problem = f"this host is {machine}, so zkprov cannot reboot it"
    return BadInput(problem, place=host.name, remedy=remedy)
