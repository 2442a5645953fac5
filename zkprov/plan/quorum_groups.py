"""Decides in which quorum group a server votes, with which weight, and whether its vote comes too early (R4).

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

from collections.abc import Iterable, Mapping, Sequence

from zkprov.checks.cluster.newcomers import newcomers_rule
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, Suggestions, manual_step
from zkprov.plan.names import listed, quorum_size
from zkprov.plan.plan import Joiner, Options, Refusal
from zkprov.plan.promotion import Promotion, too_few_in_sync
from zkprov.plan.step import Step, StepKind

GROUP = "zkprov_quorum_group"
WEIGHT = "zkprov_quorum_weight"
MOST = "a quorum needs more than half of the groups"


def seat_for(
    host: InventoryHost | None, name: str, live: Members, command: str, *, votes: bool, like: Seat | None = None
) -> Seat | Refusal | None:
    """The server's group and weight, or a refusal.

    None if it needs none: without groups, or for an observer without a known group.

    `host`: its host in the inventory, called `name`
    `like`: the seat that it had, or that of the server that it replaces
    """
    group, weight = (host.quorum_group, host.quorum_weight) if host is not None else (None, None)
    if not live.hierarchical:
        given = [f"{GROUP}: {group}"] * (group is not None) + [f"{WEIGHT}: {weight}"] * (weight not in (None, 1))
        if not votes or not given:
            return None
        evidence = (f"{name} has {', '.join(given)}", "the ensemble has no groups, and zkprov does not create them")
        ways = (("", f"remove {GROUP} and {WEIGHT} of {name} from the inventory, then:"), (command, ""))
        return Refusal(
            Rule.NONE,
            f"{name} cannot vote in a group, because the ensemble has none.",
            evidence,
            ways,
            exit_code=ExitCode.WRONG_USAGE,
        )
    if group is None and like is not None:
        group = like.group
    if group is None:
        return _nowhere(name, live, command) if votes else None
    if weight is None:
        weight = like.weight if like is not None else 1
    return Seat(group, weight if votes else 0)


def group_notes(joiners: Sequence[Joiner], steps: Sequence[Step]) -> tuple[str, ...]:
    """What a plan says about each vote in a group: which group gets it, and all groups afterwards."""
    notes = []
    for joiner in joiners:
        own = [s for s in steps if s.server == joiner.server.id]
        step = next((s for s in own if s.kind is StepKind.PROMOTE), None)
        if joiner.seat is not None and step is not None:
            new = "" if joiner.seat.group in {g for g, _ in own[0].before.groups} else ", a new one"
            notes.append(f"{joiner.host or joiner.server.id} votes in {joiner.seat}{new}: {step.after.seats}; {MOST}")
    return tuple(notes)


def advice_for_weights(step: Step) -> Suggestions:
    """What to do if a vote with a weight above 1 is not proved safe: it counts as several votes at once (R3)."""
    seat = step.after.seat(step.server)
    return (_lighter(seat),) if step.kind is StepKind.PROMOTE and seat is not None and seat.weight > 1 else ()


def refuse_lone_quorum(after: Members, server_id: int, name: str) -> Refusal | None:
    """Refuse a new voter whose weight makes it a quorum alone (R2). No waiting would change that."""
    seat = after.seat(server_id)
    if seat is None or not newcomers_rule(after, {server_id}):
        return None
    headline = "the newest voters could elect a leader on their own."
    return Refusal(Rule.NEWCOMERS, headline, (f"{name} alone would be a quorum: {after.seats}",), (_lighter(seat),))


def _lighter(seat: Seat) -> Suggestion:
    return manual_step(f"set {WEIGHT}: 1, or give it a group of its own: its weight adds {seat.weight} votes at once")


def _nowhere(name: str, live: Members, command: str) -> Refusal:
    evidence = (
        f"the ensemble has {live.seats}",
        f"every voter needs one of these or a new one; {name} has no {GROUP}",
    )
    ways = (("", f"set {GROUP} for {name} (and {WEIGHT}, if it is not 1), then:"), (command, ""))
    return Refusal(Rule.NONE, f"{name} has no quorum group.", evidence, ways, exit_code=ExitCode.WRONG_USAGE)


def refuse_early_vote(
    promotion: Promotion, options: Options, names: Mapping[int, str], command: str, evidence: Iterable[str] = ()
) -> Refusal | None:
    """Refuse a vote that comes too early (`too_few_in_sync`). An override holds as long as the new voter completes the quorum.

    `names`: id → name of each server, also of the new voter
    `command`: what to type when the missing voters are back
    """
    server_id = promotion.server_id
    before = promotion.before
    after = promotion.after
    up = promotion.in_sync
    if not too_few_in_sync(promotion):
        return None
    if Rule.SPARE_VOTER in options.overrides and after.quorums.contains_quorum({*up, server_id}):
        return None
    name = names.get(server_id) or f"server {server_id}"
    missing = before.voters - up
    size = f"with {name} {quorum_size(after)}"
    following: tuple[tuple[str, str], ...]
    if missing:
        following = (("", f"bring {listed(missing, names)} back, then:"), (command, ""))
    else:
        # only groups can be the reason
        other = f'give {name} another {GROUP}, or first add a server to its group: docs, "Groups and weights"'
        following = (("", other),)
    act = f"making {name} a voter" if before.get(server_id) else f"adding {name}"
    if after.quorums.contains_quorum(up):
        now = tolerated_failures(before.quorums, up)
        then = tolerated_failures(after.quorums, {*up, server_id})
        lines = (size, f"tolerated failures: {max(now, 0)} now, {max(then, 0)} with {name}", *evidence)
        return Refusal(Rule.SPARE_VOTER, f"{act} would reduce the number of tolerated failures.", lines, following)
    if not before.quorums.contains_quorum(up):
        lines = (quorum_size(before), f"in sync: {listed(up, names)}", *evidence)
        return Refusal(Rule.SPARE_VOTER, "the ensemble has no quorum.", lines, following)
    verb = "is" if len(missing) == 1 else "are"
    because = f"{listed(missing, names)} {verb} missing, so " if missing else ""
    lines = (size, f"in sync: {listed(up, names)}; if {name} failed, there would be no quorum", *evidence)
    return Refusal(Rule.SPARE_VOTER, f"{because}{act} could stop the ensemble.", lines, following)
