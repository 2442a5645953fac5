"""The acknowledged writes that zkprov must keep, even after a fault or a repair has lost others.

A write is lost when a leader begins a history without it, or when its last copy is overwritten. That is excused if the
servers do it by themselves after a fault, if zkprov can read no copy of the write, or if the operator has given it up.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import NamedTuple

from tests.simulation.world.history import NOTHING, Transaction
from tests.simulation.world.machine import Machine
from tests.simulation.world.world import World

MOVED_BY_REBUILD = ".recovered-"


class Copy(NamedTuple):
    """`backup`: its name; empty for a server's data."""

    host: str
    last: Transaction
    backup: str = ""

    def __str__(self) -> str:
        return f"a backup on {self.host}" if self.backup else self.host


def copies_on(machine: Machine) -> Iterator[Copy]:
    """Its server's data, the data that a rebuild has moved aside, and its complete backups."""
    moved = [data for folder, data in machine.data_aside.items() if MOVED_BY_REBUILD in folder]
    for data in filter(None, (machine.data, *moved)):
        if not data.is_damaged:
            yield Copy(machine.name, data.last)
    for name, backup in machine.backups.items():
        if backup.manifest is not None and backup.data is not None:
            yield Copy(machine.name, backup.data.last, name)


def readable_hosts(world: World) -> frozenset[str]:
    withholding = {name for name, _ in world.answers.withheld}
    answering = frozenset(name for name, machine in world.machines.items() if machine.answers and machine.has_ssh)
    return answering - withholding - world.unlisted


class OwedWrites:
    """`rightful`: the last write of the ensemble's own history, up to the moment at which two leaders continued it."""

    def __init__(self, world: World) -> None:
        self._world = world
        self.rightful = next(iter(world.acknowledged), NOTHING)
        self._given_up: list[Transaction] = []
        """The ends of the histories that a repair has discarded."""
        self._known: list[Transaction] = list(world.acknowledged)
        """A history that continues none of these is new."""
        self._copies: list[Copy] = []
        """What zkprov could read before its last act. It is empty while the servers only react to a fault."""

    def note_fault(self) -> None:
        self._copies = []

    def note_act(self, hosts: Collection[str]) -> None:
        """Until the next fault, zkprov answers for the copies on these hosts."""
        self._copies = self._copies_on(hosts)

    def keep_only(self, last: Transaction) -> None:
        """A repair continues this history, and discards all others."""
        self._given_up = [end for end in self._world.acknowledged if not last.contains(end)]
        self.rightful = self._last_in(last, self._world.acknowledged)
        self._known = [self.rightful]

    def lost_since(self) -> list[Copy]:
        """The copies whose writes zkprov has lost since the last call."""
        ends = self._owed_ends()
        begun = [end for end in ends if not any(map(end.contains, self._known))]
        lost = [copy for end in begun for copy in self._copies if self._is_ahead(copy, end)]
        lost += filter(self._is_overwritten, self._copies)
        self._known = ends or self._known
        continued = [end for end in ends if end.contains(self.rightful)]
        if len(continued) == 1:
            self.rightful = continued[0]
        return lost

    def ahead_of(self, last: Transaction, hosts: Collection[str]) -> list[Copy]:
        """The copies on these hosts whose writes a rebuild from `last` would lose."""
        return [copy for copy in self._copies_on(hosts) if self._is_ahead(copy, last)]

    def _is_ahead(self, copy: Copy, last: Transaction) -> bool:
        return not last.contains(self._last_in(copy.last, self._owed_ends()))

    def _is_overwritten(self, copy: Copy) -> bool:
        machine = self._world.machines.get(copy.host)
        data = machine.data if machine else None
        if copy.backup or data is None or data.last.contains(copy.last):
            return False
        owed = self._last_in(copy.last, self._owed_ends())
        machines = self._world.machines.values()
        stored = [other.last for other in self._copies_on(self._world.machines)]
        stored += [moved.last for machine in machines for moved in machine.data_aside.values()]
        return not any(last.contains(owed) for last in stored)

    def _copies_on(self, hosts: Collection[str]) -> list[Copy]:
        return [copy for name in sorted(hosts) for copy in copies_on(self._world.machines[name])]

    def _owed_ends(self) -> list[Transaction]:
        return [end for end in self._world.acknowledged if not any(map(end.contains, self._given_up))]

    @staticmethod
    def _last_in(last: Transaction, ends: Collection[Transaction]) -> Transaction:
        """The last transaction up to `last` that one of these histories has too."""
        theirs = {step for end in ends for step in end.backwards()}
        return next((step for step in last.backwards() if step in theirs), NOTHING)
