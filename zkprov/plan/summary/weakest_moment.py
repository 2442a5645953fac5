"""Finds how many failures an ensemble tolerates during the steps of a plan. `Step.spare_after` says that only after each.

A voter does not count while it is down, restarts, hands over leadership, gets its vote or changes its quorum address.

While a static ensemble grows or shrinks by one, some servers have the old member list and some the new one. zkprov counts
the tolerated failures for each list, and shows the lower number. During the last restart, which is that of the leader, only
the new list counts. The pause for an election does not count as a stop of writes.
"""

from __future__ import annotations

from collections.abc import Iterator, Set
from typing import NamedTuple

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.cluster.server import Role
from zkprov.model.cluster.zones import Zones, zone_loss
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

NO_QUORUM = -1
_STARTING = frozenset(
    {
        StepKind.FOUND,
        StepKind.START,
        StepKind.CREATE,
        StepKind.RESTART,
        StepKind.REVIVE,
        StepKind.RETURN,
        StepKind.REFILL,
        StepKind.SEED,
        StepKind.MOVE,
    }
)
"""The steps after which their server is in sync."""


class WeakestMoment(NamedTuple):
    """See `Forecast`."""

    tolerates: int
    steps: tuple[int, ...]
    tolerates_before: int | None


def weakest_moment(plan: Plan, serving: Set[int] = frozenset()) -> WeakestMoment:
    """`serving`: members that serve, even if the plan treats them as down."""
    other = plan.other_members
    tolerates_before = _tolerated(plan.base, _in_sync_at_first(plan, serving)) if plan.base.voters else None

    during = {}
    for step, in_sync, in_sync_after in steps_with_servers(plan, serving):
        # the planner may know of more voters that are not in sync
        unaccounted = max(0, _tolerated(step.after, in_sync_after) - step.spare_after)
        tolerates = max(NO_QUORUM, _tolerated_during(step, in_sync) - unaccounted)
        if plan.stops_leader_in(step):
            tolerates = min(tolerates, _tolerated(step.before, in_sync - {step.server}))
        if other is not None and step.after != other and step.kind is StepKind.RESTART:
            # In a change by one, the leader commits by its own configuration. An election needs a quorum of both.
            tolerates = min(tolerates, max(0, _tolerated(other, in_sync - {step.server})))
        during[step.number] = tolerates
        if step.number == plan.first_number and tolerates_before is not None:
            tolerates_before = max(NO_QUORUM, tolerates_before - unaccounted)

    least = min(during.values(), default=tolerates_before or 0)
    steps = tuple(number for number, tolerates in during.items() if tolerates == least)
    return WeakestMoment(least, steps, tolerates_before)


def critical_zones(plan: Plan, zones: Zones, serving: Set[int] = frozenset()) -> dict[int, set[str]]:
    """Step → the zones whose loss stops writes during it. Empty if the present configuration has such a zone."""
    if not zones or not plan.base.voters or zone_loss(plan.base.quorums, zones).is_survived is False:
        return {}
    by_step = {}
    for step, in_sync, in_sync_after in steps_with_servers(plan, serving):
        meanwhile = in_sync - {step.server} if step.kind is StepKind.RESTART else in_sync
        moments = ((step.before, meanwhile), (step.after, in_sync_after))
        if critical := {zone for members, up in moments for zone in zone_loss(members.quorums, zones, up).critical}:
            by_step[step.number] = critical
    return by_step


def steps_with_servers(plan: Plan, serving: Set[int] = frozenset()) -> Iterator[tuple[Step, Set[int], Set[int]]]:
    """Each step, with the servers that are in sync when it acts, and after it."""
    in_sync = _in_sync_at_first(plan, serving)
    for step in plan.steps:
        if step.kind is StepKind.STOP:
            in_sync -= {member.server.id for member in plan.restarted if member.host in step.hosts}
        in_sync_after = _in_sync_after(step, in_sync)
        yield step, in_sync, in_sync_after
        in_sync = in_sync_after


def _in_sync_at_first(plan: Plan, serving: Set[int]) -> frozenset[int]:
    other = plan.other_members
    ids = plan.base.ids | other.ids if other else plan.base.ids
    down = set(plan.stay_down)
    for group in (plan.leavers, plan.restarted, plan.moved):
        down.update(member.server.id for member in group if not member.up)
    return (ids - down) | serving


def _in_sync_after(step: Step, in_sync: Set[int]) -> frozenset[int]:
    if step.kind is StepKind.REUNITE:
        return step.after.ids
    if step.kind in _STARTING:
        return frozenset({*in_sync, step.server})
    return frozenset(in_sync)


def _tolerated_during(step: Step, in_sync: Set[int]) -> int:
    """The fewest tolerated failures from the first act of the step to its end."""
    others = set(in_sync) - {step.server}
    if step.kind is StepKind.FOUND:
        return 0
    if step.kind is StepKind.REUNITE:
        return NO_QUORUM
    if step.kind is StepKind.RESTART:
        # `after` differs only for the last restart of a change by one. All other servers use it by then.
        configurations = [step.after, _without_vote(step)] if step.hands_over else [step.after]
        return min(_tolerated(members, others) for members in configurations)
    if step.kind is StepKind.PROMOTE or _changes_quorum_address(step):
        # the server connects to the others again; a quorum that needs it only waits for that
        return min(_tolerated(step.before, in_sync), max(0, _tolerated(step.after, others)))
    return _tolerated(step.after, in_sync)


def _without_vote(step: Step) -> Members:
    """The configuration while the step's server hands over leadership."""
    leader = step.before.get(step.server)
    return step.before.with_server(leader.with_role(Role.OBSERVER)) if leader else step.before


def _changes_quorum_address(step: Step) -> bool:
    """Whether the other servers must find the member at a new place. They need not for a new client port."""
    old = step.before.get(step.server)
    new = step.after.get(step.server)
    return old is not None and new is not None and old.canonical.addresses != new.canonical.addresses


def _tolerated(members: Members, in_sync: Set[int]) -> int:
    return tolerated_failures(members.quorums, in_sync) if members.voters else NO_QUORUM
