"""The scenarios in which one hook of a change fails once, runs out of time, or is ended together with zkprov.

The operator has all hooks, and follows the advice until the change is done.
"""

from __future__ import annotations

from collections import defaultdict
from random import Random

from tests.simulation.explore.changes import CHANGES, IN_CONTAINERS, Change
from tests.simulation.explore.every_point import Scenario, points_of

WITH_HOOKS = tuple(
    change for change in (*CHANGES, *IN_CONTAINERS) if not change.exit_code and "--accept" not in change.command
)
"""No advice repeats an `--accept`, so the operator could not finish such a change."""
HOOK_FAULTS = ("fail hook", "interrupt", "kill")
STALL = "stall hook"
STALLS = 2
"""How many hooks of a change run out of time by default. zkprov sees the same error as for a hook that fails."""


def all_hook_scenarios(change: Change) -> list[Scenario]:
    return [_scenario(change, point, fault) for point in _hook_points(change) for fault in (*HOOK_FAULTS, STALL)]


def draw_hook_scenarios(change: Change, seed: int) -> list[Scenario]:
    """Each hook gets each of `HOOK_FAULTS` on one of its hosts."""
    random = Random(f"{seed} {change}")
    points = _hook_points(change)
    by_hook = defaultdict(list)
    for point in points:
        by_hook[point.split()[2]].append(point)
    drawn = [(random.choice(of_hook), fault) for of_hook in by_hook.values() for fault in HOOK_FAULTS]
    drawn += [(point, STALL) for point in random.sample(points, min(STALLS, len(points)))]
    return [_scenario(change, point, fault) for point, fault in drawn]


def _with_hooks(change: Change) -> Change:
    return change._replace(before=(*change.before, "hook all"))


def _hook_points(change: Change) -> list[str]:
    return [point for point in points_of(_with_hooks(change)) if point.startswith("before hook ")]


def _scenario(change: Change, point: str, fault: str) -> Scenario:
    return (*_with_hooks(change).before, change.command, f"at {point}: {fault}", "finish", "compare")
