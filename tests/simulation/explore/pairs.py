"""Draws pairs of inventories: an ensemble that matches the first one, and the edits that make the second one."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random
from typing import NamedTuple

from tests.simulation.explore.every_point import Scenario
from tests.simulation.world.build import RELEASES

SYNC = "sync --soak 1s"
DOWNGRADE = " --allow-downgrade --reason test"
MOST_JOINERS = 3
CONFIGS = ("settings.maxClientCnxns=500", "settings.snapCount=50000", "heap=2g")
OTHER_CONFIGS = (*CONFIGS, "settings.maxClientCnxns=900", "settings.maxClientCnxns=", "settings.snapCount=", "heap=1g")
MOVES = (
    "new port {}",
    "renumber {}",
    "edit {} election_port=3889",
    "edit {} client_port=2182",
)


class Pair(NamedTuple):
    """`first`: the lines up to the first inventory. `edits`: those that make the second. `command`: the sync to it.

    `mistake`: why the second inventory is wrong; empty if it is not
    """

    first: Scenario
    edits: Scenario
    command: str
    mistake: str = ""


def draw_pair(seed: int) -> Pair:
    return _Drawing(Random(seed)).pair()


class _Drawing:
    def __init__(self, random: Random) -> None:
        self._random = random
        voters = random.choices((1, 2, 3, 4, 5), weights=(1, 1, 10, 2, 5))[0]
        observers = random.choices((0, 1, 2), weights=(6, 3, 1))[0]
        joiners = random.choices(range(MOST_JOINERS + 1), weights=(5, 2, 2, 1))[0]
        names = [f"zk{number}" for number in range(1, voters + observers + joiners + 1)]
        self._members = names[: voters + observers]
        self._observers = names[voters : voters + observers]
        self._spares = names[voters + observers :]
        self._release = random.choice(RELEASES)
        self._moved: list[str] = []

    def pair(self) -> Pair:
        first = tuple(self._first_inventory())
        leavers = self._some(self._members, weights=(5, 3, 2, 1))
        staying = [name for name in self._members if name not in leavers]
        observers = self._observers_afterwards(staying)
        release = self._random.choice(RELEASES) if self._happens(0.35) else self._release
        edits = [*self._membership(leavers, observers), *self._addresses(staying), *self._configs(release)]

        command = SYNC + (DOWNGRADE if release < self._release else "")
        if observers.issuperset([*staying, *self._spares]):
            return Pair(first, tuple(edits), command, "no voter is left")
        if staying and self._happens(0.08):
            mistake, line = self._mistake(staying)
            return Pair(first, (*edits, line), command, mistake)
        return Pair(first, (*self._clients(leavers), *edits), command)

    def _clients(self, leavers: list[str]) -> Iterator[str]:
        """Each application begins on a member, and knows a server that stays where it is. So none may stop the sync."""
        unmoved = [name for name in (*self._members, *self._spares) if name not in (*leavers, *self._moved)]
        for name in self._members if unmoved and self._happens(0.5) else ():
            kind = self._random.choice(("java", "curator"))
            yield f"client on-{name} knows {', '.join((name, *leavers, self._random.choice(unmoved)))} kind={kind}"

    def _happens(self, chance: float) -> bool:
        return self._random.random() < chance

    def _some(self, names: list[str], weights: tuple[int, ...]) -> list[str]:
        """`weights`: of taking none, one, two and so on."""
        count = self._random.choices(range(len(weights)), weights=weights)[0]
        return sorted(self._random.sample(names, min(count, len(names))))

    def _first_inventory(self) -> Iterator[str]:
        """Half of the ensembles are made by a sync. Some of these are so young that they may have newcomers."""
        voters = len(self._members) - len(self._observers)
        is_made_by_sync = self._happens(0.5)
        if is_made_by_sync:
            yield f"empty {len(self._members)}"
        else:
            yield f"healthy {voters} observers {len(self._observers)}"
            yield f"leader zk{self._random.randint(1, voters)}"
        yield f"release {self._release}"
        yield f"seed {self._random.randrange(1000)}"
        if self._spares:
            yield f"spare {', '.join(self._spares)}"
            yield f"unlist {', '.join(self._spares)}"
        if not is_made_by_sync:
            return
        if self._observers:
            yield f"edit {', '.join(self._observers)} role=observer"
        if configs := self._some(list(CONFIGS), weights=(2, 2, 1)):
            yield f"edit all {' '.join(configs)}"
        yield SYNC
        yield "clients write"
        yield self._random.choice(("wait 20s", "wait 16m"))

    def _observers_afterwards(self, staying: list[str]) -> set[str]:
        with_other_role = self._some(staying, weights=(7, 2, 1))
        new_observers = {name for name in self._spares if self._happens(0.2)}
        return set(self._observers).symmetric_difference(with_other_role) | new_observers

    def _membership(self, leavers: list[str], observers: set[str]) -> Iterator[str]:
        if self._spares:
            yield f"present {', '.join(self._spares)}"
        if leavers:
            yield f"absent {', '.join(leavers)}"
        if leavers and self._happens(0.25):
            yield f"{self._random.choice(('crash', 'power off'))} {leavers[0]}"
            yield "wait 20s"
        for name in sorted(observers.symmetric_difference(self._observers)):
            yield f"edit {name} role={'observer' if name in observers else 'participant'}"

    def _addresses(self, staying: list[str]) -> Iterator[str]:
        self._moved = self._some(staying, weights=(7, 2, 1))
        for name in self._moved:
            yield self._random.choice(MOVES).format(name)
            yield "wait 20s"

    def _configs(self, release: str) -> Iterator[str]:
        if release != self._release:
            yield f"edit all release={release}"
        for config in self._some(list(OTHER_CONFIGS), weights=(5, 3, 2)):
            hosts = self._random.choice(self._members) if self._happens(0.25) else "all"
            yield f"edit {hosts} {config}"

    def _mistake(self, staying: list[str]) -> tuple[str, str]:
        name = self._random.choice(staying)
        everyone = [*self._members, *self._spares]
        mistakes = {
            "a release has no archive": "edit all release=3.9.9",
            "all hosts are absent": f"absent {', '.join(everyone)}",
        }
        if others := [other for other in everyone if other != name]:
            mistakes["a member is missing"] = f"unlist {name}"
            mistakes["an id is used twice"] = f"edit {self._random.choice(others)} id={name.removeprefix('zk')}"
        return self._random.choice(sorted(mistakes.items()))
