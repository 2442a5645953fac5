"""The protocol `UnitLayout`: makes the operator's systemd unit start the release that zkprov chooses."""

from __future__ import annotations

from typing import Protocol

from zkprov.hosts.transport import FenceHolder
from zkprov.model.cluster.members import Members
from zkprov.model.host.layout import Layout


class UnitLayout(Protocol):
    """`take`, `take_previous` and `leave` raise `NotHealthyError` if a server runs."""

    def read(self) -> Layout:
        """How the server is started. Changes nothing."""

    def note(self, former: str, holder: FenceHolder) -> None:
        """Record how the unit must change, for `take`. `former`: the release that runs.

        Raises `NotHealthyError` if zkprov cannot change the release that the unit starts.
        """

    def take(self, release: str, holder: FenceHolder) -> None:
        """Make the unit start `release` from `current`, as `note` has recorded it. Raises `NotHealthyError` if it is not installed."""

    def confirm(self, holder: FenceHolder) -> None:
        """Raises `NotHealthyError` if the server has started with other jars or another zoo.cfg than `take` meant."""

    def take_previous(self, release: str, holder: FenceHolder) -> None:
        """Restore the drop-in that `take` has replaced in this run, and `release`."""

    def leave(self, live: Members, holder: FenceHolder) -> None:
        """Undo `take`. A server that has not taken over the dynamic configuration `live` yet gets it."""
