"""Which release may follow which, up or down, and the releases to go through if one step is not enough."""

from __future__ import annotations

import itertools
from collections.abc import Set

import msgspec

from zkprov.model.release.release import TABLE, Release, why_refused


class UpgradeStep(msgspec.Struct, frozen=True):
    """Whether a rolling restart may change one release into another.

    `reason`: empty if it may
    `via`: the releases to go through instead, in order
    `notes`: what must be set meanwhile
    """

    allowed: bool
    reason: str = ""
    via: tuple[Release, ...] = ()
    notes: tuple[str, ...] = ()


_STOPS = tuple(x.newest for x in TABLE.lines[:-1])
"""The newest release of each line, as an intermediate stop."""


def may_upgrade(old: Release, new: Release) -> UpgradeStep:
    """Whether `old` → `new` is a step that ZooKeeper promises or that was measured."""
    if new == old:
        return UpgradeStep(False, f"{new} runs already")
    if new < old:
        return UpgradeStep(False, f"{new} is older than {old}; to go back: zkprov downgrade")
    if (bad := why_refused(new)) is not None:
        return UpgradeStep(False, f"zkprov does not upgrade to {new}: {bad}")
    if TABLE.line_of(new) is None:
        return UpgradeStep(False, _unknown(new))
    if may_step(old, new):
        return UpgradeStep(True, notes=tuple(s.note for s in TABLE.steps if s.note and s.covers(old, new)))
    via = _way(old, new)
    if not via:
        return UpgradeStep(False, f"no upgrade path from {old} to {new} is known")
    return UpgradeStep(
        False,
        f"{old} to {new} is not supported by ZooKeeper in one step: upgrade through {', '.join(map(str, via))}",
        via,
    )


def may_downgrade(new: Release, old: Release) -> UpgradeStep:
    """Whether a server that ran `new` may run `old` on the same disk.

    Otherwise `via` has the first release to go back to. Measured on real servers, with writes and
    snapshots in between, for all lines from 3.5 on that an allowed upgrade connects: one server,
    two, and all three of an ensemble went back and had equal data. Not measured: a step within one
    line, whose format does not change, and 3.5 to 3.4, which is refused.
    """
    if old >= new:
        return UpgradeStep(False, f"{old} is not older than {new}")
    if (bad := why_refused(old)) is not None:
        return UpgradeStep(False, f"zkprov does not install {old}: {bad}")
    if TABLE.line_of(new) is None:
        return UpgradeStep(False, _unknown(new))
    if not old.has_reconfig:
        return UpgradeStep(False, f"unknown whether {old} can read what {new} has written")
    if may_step(old, new):
        return UpgradeStep(True)
    nearer = [s for s in sorted(_STOPS, reverse=True) if old < s < new and may_step(s, new)]
    return UpgradeStep(False, f"{new} to {old} is more than one step back", tuple(nearer[:1]))


def upgrade_path(old: Release, new: Release, known: Set[Release] = frozenset()) -> tuple[Release, ...]:
    """The releases to run one after another, with `new` as the last; empty if no path is known.

    Takes one minor release at a time, from `known`, the releases that can be obtained. A line
    without one is skipped if the table allows that. If this leads nowhere, takes the fewest stops
    in the table.
    """
    if why_refused(new) is not None or TABLE.line_of(new) is None:
        return ()
    usable = (r for r in sorted(known) if r.has_known_line and why_refused(r) is None)
    newest = {r.line: r for r in usable if old < r < new}
    between = [r for line, r in newest.items() if old.line < line < new.line]
    for stops in (between, [r for line, r in newest.items() if line < new.line]):
        for count in range(len(stops), -1, -1):
            for some in itertools.combinations(stops, count):
                if all(may_step(a, b) for a, b in itertools.pairwise((old, *some, new))):
                    return (*some, new)
    step = may_upgrade(old, new)
    return (new,) if step.allowed else (*step.via, new) if step.via else ()


def path_to_changes(old: Release) -> tuple[Release, ...]:
    """The upgrade path to the newest release of the nearest line that allows changes of members; empty if there is none."""
    for line in TABLE.lines:
        if old < line.newest and line.newest.allows_membership_changes and why_refused(line.newest) is None:
            return upgrade_path(old, line.newest)
    return ()


def _way(old: Release, new: Release) -> tuple[Release, ...]:
    """The fewest stops between `old` and `new` with only allowed steps.

    Of equally short paths, the one with the newest releases.
    """
    ways: list[tuple[Release, ...]] = [()]
    for _ in range(len(_STOPS)):
        longer = []
        for way in ways:
            last = way[-1] if way else old
            for stop in sorted((s for s in _STOPS if last < s < new), reverse=True):
                if may_step(last, stop):
                    if may_step(stop, new):
                        return (*way, stop)
                    longer.append((*way, stop))
        ways = longer
    return ()


def may_step(old: Release, new: Release) -> bool:
    """Whether `old` → `new` is a step in the table, or a step within one line."""
    if old.line == new.line:
        return old < new
    return any(step.covers(old, new) for step in TABLE.steps)


def _unknown(release: Release) -> str:
    newest = TABLE.lines[-1].newest
    return (
        f"{release} is newer than the releases that this version of zkprov knows (up to {newest.major}.{newest.minor})"
    )
