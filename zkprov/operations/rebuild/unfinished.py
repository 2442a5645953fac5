"""What the journal keeps about a recovery or restore until it has ended."""

from __future__ import annotations

import msgspec

from zkprov.checks.cluster.newcomers import SEASON_S
from zkprov.model.repair.recovery import Recovery
from zkprov.model.survey.ledger_entries import RECOVERED


class UnfinishedRecovery(msgspec.Struct, frozen=True):
    """A recovery that has begun.

    `backup`: the name of the backup on each host with data
    `restored`: whether the first server has all its data
    `moving`, `moved`: whether a restore has begun to move the data of the hosts aside, and has ended that.
        A recovery sets `moving` only when all disks are moved, and it must restore a backup again
    `fenced`: whether a restore has taken all its fences, so that a missing one was removed by an operator
    """

    recovery: Recovery
    backup: str
    by: str
    season_s: float = SEASON_S
    restored: bool = False
    format: int = 1
    moving: bool = False
    moved: bool = False
    fenced: bool = False

    @property
    def id(self) -> str:
        """The id of its record in the journal."""
        return self.backup.rpartition("-")[2]

    @property
    def label(self) -> str:
        """The end of the names of folders that are moved aside."""
        timestamp = self.backup.partition("-")[0]
        return RECOVERED + timestamp.lower()

    @property
    def needed_hosts(self) -> tuple[str, ...]:
        """The hosts without which it cannot continue."""
        return (self.recovery.host,) if self.moved else self.recovery.hosts

    @property
    def emptied(self) -> dict[str, str]:
        """Host → the label with which a restore has certainly moved its data aside."""
        recovery = self.recovery
        wiped = {gone.host for gone in recovery.gone}
        own = {name: self.label for name in recovery.hosts if self.moved and name not in wiped}
        return own | recovery.restored_from.emptied

    def without_copy(self) -> UnfinishedRecovery:
        """The recovery after the restored data was lost, with its disk or with its host."""
        return msgspec.structs.replace(self, restored=False, moving=self.moving or self.restored)
