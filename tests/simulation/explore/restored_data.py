"""The data that the members must have after `backup restore`: that of the backup, and what was written since."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise

from tests.simulation.explore.truth import destroyed_writes
from tests.simulation.world.history import NOTHING, Transaction
from tests.simulation.world.machine import Data, Machine
from tests.simulation.world.oracle import live_config
from tests.simulation.world.world import World


def chosen_part(world: World, words: Sequence[str]) -> tuple[Machine, Data] | None:
    """The host and the data that the words of a restore ask for. Without a name, that is the newest backup."""
    data_of = dict(pairwise(words)).get("--data-of")
    parts = [
        (name, machine, backup.data)
        for machine in world.machines.values()
        if not machine.is_written_off
        for name, backup in machine.backups.items()
        if backup.manifest is not None and backup.data is not None and data_of in (None, machine.name)
    ]
    if not parts:
        return None
    _, machine, data = max(parts, key=lambda part: (part[0] in words, part[0], part[2].last.zxid))
    return machine, data


class RestoredData:
    """One restore, with all its attempts. It is judged from the start of its first server on.

    `source`: the machine that has the backup
    """

    def __init__(self, world: World, source: Machine, saved: Data) -> None:
        self.source = source
        self.saved = saved
        self.has_started = False
        self._world = world
        self._former_members = self._member_ids()
        self._discarded: tuple[Transaction, ...] = ()
        """The ends of all histories from before the backup was loaded."""
        self._destroyed: list[Transaction] = []

    def note_loaded(self) -> None:
        """Only the first time counts, because a later attempt must keep what clients have written since."""
        machines = self._world.machines.values()
        disks = [data for machine in machines for data in (machine.data, *machine.data_aside.values()) if data]
        self._discarded = self._discarded or (*self._world.acknowledged, *(data.last for data in disks))

    def note_started(self) -> None:
        self.note_loaded()
        self.has_started = True

    def give_up_destroyed(self) -> None:
        """For writes whose last disk a fault has destroyed."""
        self._destroyed += destroyed_writes(self._world)

    @property
    def has_lost_writes(self) -> bool:
        """Whether the writes that were acknowledged since the backup was loaded are more than one history."""
        given_up = (*self._discarded, *self._destroyed)
        ends = [end for end in self._world.acknowledged if end not in given_up and not self._is_of_dead_hosts(end)]
        return self.has_started and len(ends) > 1

    def _is_of_dead_hosts(self, end: Transaction) -> bool:
        """Whether hosts that were confirmed as dead have returned, and have continued a discarded history."""
        has_dead = any(machine.is_written_off for machine in self._world.machines.values())
        return has_dead and any(end.contains(old) and not self.saved.last.contains(old) for old in self._discarded)

    def wrong_data(self) -> str:
        """What is wrong with the disk of a present or former member, in words; empty if nothing is."""
        if not self.has_started:
            return ""
        members = self._former_members | self._member_ids()
        for machine in self._world.machines.values():
            data = machine.data
            if data is None or data.last is NOTHING or machine.is_written_off or machine.host.id not in members:
                continue
            if not data.last.contains(self.saved.last) or data.divergence != self.saved.divergence:
                return f"{machine.name} lacks data of the backup"
            following = next((step for step in data.last.backwards() if step.before is self.saved.last), None)
            if following is not None and any(end.contains(following) for end in self._discarded):
                return f"{machine.name} keeps writes that were to be discarded"
        return ""

    def _member_ids(self) -> frozenset[int]:
        config = live_config(self._world)
        return config.ids if config else frozenset()
