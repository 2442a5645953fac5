"""The protocol `HostMachine`: the boots of the machine on which a server runs."""

from __future__ import annotations

from typing import Protocol

from zkprov.hosts.transport import FenceHolder
from zkprov.model.host.boot import Boot


class HostMachine(Protocol):
    """zkprov cannot reboot its own machine: `note_reboot` and `reboot` raise `BadInput` for it."""

    def boot(self) -> Boot:
        """The current boot, and the other servers on this machine. Raises `NotHealthyError` if unknown."""

    def note_reboot(self, server: int, holder: FenceHolder) -> bool:
        """Record that the run is about to reboot the host for `server`. Returns False if it has rebooted since the first record."""

    def reboot(self, boot: str, timeout_s: float) -> None:
        """Order a reboot, if the host is still in `boot`.

        Only a playbook of the operator may wait for the host's return, up to `timeout_s` seconds. Raises `PlayFailed` if a task of that
        playbook fails, `NotHealthyError` if the result is unknown.
        """
