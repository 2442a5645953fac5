"""The scenarios that stop a change at each point where it acts or records, with each single fault."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from functools import cache
from itertools import pairwise, product
from random import Random
from typing import NamedTuple

from tests.simulation.explore.changes import Change
from tests.simulation.explore.checked_play import RUN, undisturbed

Scenario = tuple[str, ...]

FAULTS_OF_A_SERVER = ("crash", "bounce", "freeze", "wipe", "partition", "cut off", "power off", "break start")
OTHER_FAULTS = ("lose answer", "lose request")
FAULTS = (*(f"{fault} {{}}" for fault in FAULTS_OF_A_SERVER), "slow sync {} 30s", *OTHER_FAULTS)
"""The kinds of faults. `{}` stands for a server."""
NO_FAULT = ""


class Way(NamedTuple):
    """A way to continue. `signal`: what zkprov gets at the point. `afterwards`: the lines before `follow all`."""

    signal: str = ""
    afterwards: tuple[str, ...] = ()


WAYS = (
    Way(),
    Way("interrupt"),
    Way("kill"),
    Way("kill", ("wait 15s", "abort")),
    # another machine continues only a run that the operator names
    Way("kill", ("wait 15s", f"elsewhere resume {RUN}")),
)


class Combination(NamedTuple):
    """Its scenarios differ only in the point, and in the server that the fault hits."""

    change: Change
    fault: str
    way: Way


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
    played = undisturbed((*change.before, change.command))
    assert played.exit_code == change.exit_code, change
    return tuple(numbered(played.points))


def combinations_of(change: Change) -> list[Combination]:
    pairs = product((NO_FAULT, *FAULTS), WAYS)
    return [Combination(change, fault, way) for fault, way in pairs if fault != NO_FAULT or way.signal]


def scenarios_in(combination: Combination) -> list[Scenario]:
    """One scenario for each point and each server, in the order of the points."""
    change, fault, way = combination
    faults = dict.fromkeys(fault.format(server) for server in change.servers)
    actions = ["; ".join(filter(None, (way.signal, fault))) for fault in faults]
    return [
        (*change.before, change.command, f"at {point}: {action}", *way.afterwards, "follow all", "compare")
        for point in points_of(change)
        if _is_distinct(point, way)
        for action in actions
    ]


def _is_distinct(point: str, way: Way) -> bool:
    """Whether the point gives a scenario that its neighbour does not give.

    A kill between two acts leaves one state, so it is placed only after the first of them. A fault without a kill is
    placed on both sides, because zkprov surveys in between. A record in the journal is the exception: it takes no
    time, and neither reads nor changes the world, so a fault after it equals one before it.
    """
    if way.signal == "kill":
        return not point.startswith("before ")
    return bool(way.signal) or not point.startswith("after journal ")


def draw_from(combination: Combination, count: int, seed: int) -> list[Scenario]:
    """Divides the change into `count` phases, and draws one scenario from each. A larger count gives all scenarios."""
    scenarios = scenarios_in(combination)
    count = min(count, len(scenarios))
    random = Random(f"{seed} {combination}")
    borders = [len(scenarios) * phase // count for phase in range(count + 1)]
    return [random.choice(scenarios[first:end]) for first, end in pairwise(borders)]
