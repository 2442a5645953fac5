"""The scenarios that stop a change at each point where it acts or records, with each single fault."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache

from tests.simulation.explore.changes import Change
from tests.simulation.explore.checked_play import play_checked

Scenario = tuple[str, ...]

FAULTS_OF_A_SERVER = ("crash", "bounce", "freeze", "wipe", "partition", "cut off", "power off", "break start")
OTHER_FAULTS = ("lose answer", "lose request")


def numbered(points: Sequence[str]) -> list[str]:
    """The points as a trigger names them."""
    seen = Counter[str]()
    names = []
    for point in points:
        seen[point] += 1
        names.append(point if seen[point] == 1 else f"{point} #{seen[point]}")
    return names


@cache
def points_of(change: Change) -> tuple[str, ...]:
    """The points of the change without a fault."""
    played = play_checked((*change.before, change.command))
    assert played.violation is None and played.player.outcomes[-1].exit_code == 0, played.player.stage.outcomes[-1]
    return tuple(numbered(played.player.stage.points))


def faults_of(change: Change) -> list[str]:
    on_servers = [f"{fault} {server}" for fault in FAULTS_OF_A_SERVER for server in change.servers]
    return [*on_servers, *(f"slow sync {server} 30s" for server in change.servers), *OTHER_FAULTS]


def scenarios_of(change: Change) -> Iterator[Scenario]:
    """A kill between two acts leaves one state, so it is placed only after the first of them.

    A fault without a kill is placed on both sides, because zkprov surveys in between. A record in the journal is
    the exception: it takes no time, and neither reads nor changes the world, so a fault after it equals one before it.
    """

    def scenario(point: str, actions: str, *afterwards: str) -> Scenario:
        return (*change.before, change.command, f"at {point}: {actions}", *afterwards, "follow all")

    for point in points_of(change):
        yield scenario(point, "interrupt")
        if not point.startswith("after journal "):
            for fault in faults_of(change):
                yield scenario(point, fault)
        if point.startswith("before "):
            continue
        for ending in ((), ("wait 15s", "abort"), ("wait 15s", "elsewhere resume")):
            yield scenario(point, "kill", *ending)
        for fault in faults_of(change):
            yield scenario(point, f"kill; {fault}")
            yield scenario(point, f"kill; {fault}", "wait 15s", "abort")
