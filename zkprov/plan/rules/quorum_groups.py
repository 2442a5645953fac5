"""Decides in which quorum group a server votes, and with which weight.

The inventory says it. Otherwise the server keeps its group, or gets that of the server that it
replaces. zkprov never guesses a joiner's group, because it decides which failures of a site or a
rack the ensemble survives.

A server that gives up its vote stays in its group with weight 0. ZooKeeper counts a weight whether
its server votes or not, and accepts no observer in a group without one. A joiner has weight 0
before its promotion. Without any weight, a vote for it as leader would end the election of a server
with that configuration by an exception (`QuorumHierarchical.getWeight`). With weight 0, it is no
candidate.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import newcomers_rule
from zkprov.checks.vote.giving import NEW_MAJORITY, Promotion
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Suggestions, manual_step, step_then
from zkprov.plan.plan import Joiner
from zkprov.plan.rules.refusals import bring_back
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

GROUP = "zkprov_quorum_group"
WEIGHT = "zkprov_quorum_weight"
HOW_GROUPS_COUNT = "a quorum needs more than half of the groups"


class SeatCandidate(msgspec.Struct, frozen=True, kw_only=True):
    """A server that joins, or changes its role."""

    name: str
    host: InventoryHost | None
    """None if it is not in the inventory."""
    votes: bool
    default: Seat | None = None
    """The seat that it had, or that of the server that it replaces."""


def seat_for(candidate: SeatCandidate, live: Members, command: Command) -> Seat | Blocker | None:
    """The server's group and weight, or a refusal.

    None if it needs none: without groups, or for an observer without a known group.
    """
    if not live.hierarchical:
        return _refuse_group_without_groups(candidate, command)

    host = candidate.host
    default = candidate.default
    if host is not None and host.quorum_group is not None:
        group = host.quorum_group
    elif default is not None:
        group = default.group
    else:
        return _refuse_missing_group(candidate.name, live, command) if candidate.votes else None

    if not candidate.votes:
        weight = 0
    elif host is not None and host.quorum_weight is not None:
        weight = host.quorum_weight
    else:
        weight = default.weight if default is not None else 1
    return Seat(group, weight)


def _refuse_group_without_groups(candidate: SeatCandidate, command: Command) -> Blocker | None:
    """Refuse a voter that has a group or a weight in the inventory, although the ensemble has no groups."""
    host = candidate.host
    if host is None or not candidate.votes:
        return None
    variables = []
    if host.quorum_group is not None:
        variables.append(f"{GROUP}: {host.quorum_group}")
    if host.quorum_weight not in (None, 1):
        variables.append(f"{WEIGHT}: {host.quorum_weight}")
    if not variables:
        return None

    name = candidate.name
    return Blocker(
        rule=Rule.NONE,
        what=f"{name} cannot vote in a group, because the ensemble has none",
        evidence=(f"{name} has " + ", ".join(variables), "the ensemble has no groups, and zkprov does not create them"),
        next=step_then(f"remove {GROUP} and {WEIGHT} of {name} from the inventory", command),
        code=ExitCode.WRONG_USAGE,
    )


def _refuse_missing_group(name: str, live: Members, command: Command) -> Blocker:
    return Blocker(
        rule=Rule.NONE,
        what=f"{name} has no quorum group",
        evidence=(
            f"the ensemble has {live.seats}",
            f"every voter needs one of these or a new one; {name} has no {GROUP}",
        ),
        next=step_then(f"set {GROUP} for {name} (and {WEIGHT}, if it is not 1)", command),
        code=ExitCode.WRONG_USAGE,
    )


def group_notes(joiners: Sequence[Joiner], steps: Sequence[Step]) -> tuple[str, ...]:
    """What a plan says about each vote in a group: which group gets it, and all groups afterwards."""
    notes = []
    for joiner in joiners:
        own_steps = [step for step in steps if step.server == joiner.server.id]
        promotions = [step for step in own_steps if step.kind is StepKind.PROMOTE]
        if joiner.seat is None or not promotions:
            continue

        name = joiner.host or joiner.server.id
        note = f"{name} votes in {joiner.seat}"
        former_groups = {group for group, _ in own_steps[0].before.groups}
        if joiner.seat.group not in former_groups:
            note += ", a new one"
        notes.append(f"{note}: {promotions[0].after.seats}; {HOW_GROUPS_COUNT}")
    return tuple(notes)


def advice_for_weights(step: Step) -> Suggestions:
    """What to do if a vote with a weight above 1 is not proved safe: it counts as several votes at once (R3)."""
    seat = step.after.seat(step.server)
    if step.kind is StepKind.PROMOTE and seat is not None and seat.weight > 1:
        return (_suggest_lower_weight(seat),)
    return ()


def refuse_lone_quorum(after: Members, server_id: int, name: str) -> Blocker | None:
    """Refuse a new voter whose weight makes it a quorum alone (R2). No waiting would change that."""
    seat = after.seat(server_id)
    if seat is None or not newcomers_rule(after, {server_id}):
        return None
    evidence = f"{name} alone would be a quorum: {after.seats}"
    return Blocker(Rule.NEWCOMERS, NEW_MAJORITY, (evidence,), (_suggest_lower_weight(seat),))


def _suggest_lower_weight(seat: Seat) -> Suggestion:
    return manual_step(f"set {WEIGHT}: 1, or give it a group of its own: its weight adds {seat.weight} votes at once")


def advice_for_early_vote(promotion: Promotion, command: Command) -> Suggestions:
    """What to do about `too_few_in_sync`. `command`: what to type when the missing voters are back."""
    if missing := promotion.before.voters - promotion.in_sync:
        return bring_back(missing, promotion.names, command)
    # only groups can be the reason
    advice = f"give {promotion.name} another {GROUP}, or first add a server to its group"
    return (manual_step(f"{advice}: `zkprov help reference/settings groups-and-weights`"),)
