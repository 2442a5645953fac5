"""Plans to add servers, one at a time.

In every planned state there is only one quorum (R1), also after a crash. Newcomers and joiners are a
quorum of no configuration (R2), and each step changes one vote (R3). The voters in sync are a quorum
of the new configuration *without* the joiner (R4).

If the first new voter would have to wait for newcomers, the plan is refused without `--wait`: the operator
who adds a fourth server may not know that the others are new. Each later voter of the same plan waits without
`--wait`, because the operator has asked for several. It waits for the oldest newcomer, also one of an earlier run.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import SEASON_S, newcomers_rule
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.checks.vote.giving import describe_short_period, period_blocker, promotion_blocker
from zkprov.model.cluster.members import Seat
from zkprov.model.cluster.server import Role
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.suggestion import Command, Verb
from zkprov.operations.add_node import advice
from zkprov.operations.draft import Draft
from zkprov.operations.proved_steps import refuse_two_quorums
from zkprov.plan.commands import joiner_names, season_option
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Joiner, Plan
from zkprov.plan.provenance import Request
from zkprov.plan.release_notes import parse_releases
from zkprov.plan.rules.admission import joiner_of, refuse_id_seen_elsewhere
from zkprov.plan.rules.observer_masters import refuse_observers_without_follower
from zkprov.plan.rules.own_ids import own_id
from zkprov.plan.rules.quorum_groups import SeatCandidate, group_notes, seat_for
from zkprov.plan.step_kinds import StepKind
from zkprov.plan.traits import Traits

STEADY = "steady"
"""Listed with the gates of a promotion, where it stands for the healthy checks in a row."""


class AddRequest(Request, frozen=True):
    """A request to add these hosts, in this order."""

    hosts: tuple[InventoryHost, ...]
    has_wait_option: ClassVar[bool] = True

    @property
    def command(self) -> Command:
        role = self.options.role
        overrides_inventory = any(host.role is not role for host in self.hosts)
        return Verb.ADD_NODE.command([host.name for host in self.hosts], role=role if overrides_inventory else None)


def plan_add(health: Health, inventory: Inventory, request: AddRequest) -> Plan | Blocker:
    """Plans to add servers one at a time.

    `health` must be checked for a change, by a survey that includes every new host. `new_places.py` then tests the
    new hosts themselves.
    """
    draft = Draft(health, inventory, request)
    return append_new_hosts(draft, request.hosts, request.options.role) or draft.as_plan(PlanKind.ADD)


def append_new_hosts(
    draft: Draft, hosts: Sequence[InventoryHost], role: Role, seat: Seat | None = None
) -> Blocker | None:
    """Appends the steps that add these hosts, or returns why they cannot join.

    `seat`: the quorum group and weight of the server that they replace
    """
    of_ensemble = advice.explain_state(draft.refuse_for_state(), draft, hosts[0], role) or refuse_period(draft, role)
    joiners = _joiners_of(draft, hosts, role, seat)
    if isinstance(joiners, Blocker):
        return advice.most_telling(joiners, of_ensemble, draft.health)
    return (
        of_ensemble
        or _refuse_ids_seen_elsewhere(draft, joiners)
        or append_joiners(draft, joiners)
        or refuse_observers_without_follower(draft.health.topology, draft.members, hosts)
    )


def append_joiners(draft: Draft, joiners: Sequence[Joiner]) -> Blocker | None:
    """Appends the steps for one joiner after the other, or returns the rule that forbids one. A member only gets its vote."""
    for joiner in joiners:
        if refusal := _append_joiner(draft, joiner):
            return refusal
    draft.notes += group_notes(joiners, draft.steps)
    draft.notes += _joiner_notes(draft)
    return None


def _append_joiner(draft: Draft, joiner: Joiner) -> Blocker | None:
    draft.joiners.append(joiner)
    # wait before the start, because a server that runs and waits for its vote can also fail
    if joiner.server.votes and (refusal := _wait_until_vote_is_safe(draft, joiner)):
        return refusal

    is_member = joiner.server.id in draft.members.ids
    if not is_member:
        _append_start_and_admission(draft, joiner)
    if joiner.server.votes:
        promote = draft.proved_step(StepKind.PROMOTE, joiner.server, joiner.host, draft.promotion_of(joiner).after)
        undo = f"{joiner.host or joiner.server.id} keeps its role" if is_member else ""
        draft.append(promote, asks=(*promote.asks, STEADY), undo=undo)
    draft.settle()
    return refuse_two_quorums(draft.steps)


def _wait_until_vote_is_safe(draft: Draft, joiner: Joiner) -> Blocker | None:
    """R2 and R4. Appends waits for the oldest newcomers; that needs `--wait`, unless this plan has made one already."""
    may_wait = draft.options.wait or any(step.kind is StepKind.PROMOTE for step in draft.steps)
    while blocker := promotion_blocker(draft.health, draft.promotion_of(joiner), draft.policy):
        if not (may_wait and _does_waiting_help(draft, joiner)):
            return advice.explain_vote(blocker, draft, joiner)
        ageing = [server_id for server_id in draft.newcomers if server_id not in draft.never_ageing]
        oldest = min(ageing, key=lambda server_id: draft.newcomers[server_id])
        draft.wait_for_newcomer(oldest, joiner.host, draft.newcomers[oldest])
    return None


def _does_waiting_help(draft: Draft, joiner: Joiner) -> bool:
    """Whether the newcomers are a quorum with the joiner now, but not after all waits."""
    after = draft.promotion_of(joiner).after
    now = newcomers_rule(after, {joiner.server.id, *draft.newcomers})
    after_all_waits = newcomers_rule(after, {joiner.server.id, *draft.never_ageing})
    return now is not None and after_all_waits is None


def _append_start_and_admission(draft: Draft, joiner: Joiner) -> None:
    """Appends the steps that start the joiner, and add it as an observer."""
    # From 1 voter to 2, the new quorum needs the joiner. ZooKeeper does not count an observer towards that quorum,
    # but it does count a connected server that is not in the configuration yet.
    # So the second voter skips the step that would make it an observer.
    is_second_voter = joiner.server.votes and len(draft.members.voters) == 1
    undo = f"stop {joiner.host}, move its data aside"
    if not is_second_voter:
        undo += "; remove it if it was added"

    start = draft.proved_step(StepKind.START, joiner.server, joiner.host, draft.members)
    draft.append(start, undo=undo, asks=(Gate.JOINER.value,))
    if not is_second_voter:
        after = draft.members.with_server(joiner.server.with_role(Role.OBSERVER), joiner.seat)
        draft.append(draft.proved_step(StepKind.ADMIT, joiner.server, joiner.host, after), undo=undo)


def _joiners_of(
    draft: Draft, hosts: Sequence[InventoryHost], role: Role, inherited: Seat | None
) -> list[Joiner] | Blocker:
    """The hosts with their server lines and seats, or the refusal of the first host that cannot join."""
    joiners: list[Joiner] = []
    for host in hosts:
        joiner = joiner_of(host, draft.health, draft.inventory, [*draft.joiners, *joiners], role)
        if isinstance(joiner, Blocker):
            return joiner
        candidate = SeatCandidate(name=host.name, host=host, votes=joiner.server.votes, default=inherited)
        seat = seat_for(candidate, draft.live, draft.command)
        if isinstance(seat, Blocker):
            return seat
        joiners.append(msgspec.structs.replace(joiner, seat=seat))
        if own := own_id(host, draft.inventory, draft.health.topology):
            draft.notes.append(str(own))
    return joiners


def refuse_period(draft: Draft, role: Role) -> Blocker | None:
    """R2: refuses a newcomer period that the members do not allow. The operator learns that before any other rule of a vote."""
    blocker = period_blocker(draft.health, draft.policy, role)
    return blocker and advice.explain_period(blocker, draft)


def _refuse_ids_seen_elsewhere(draft: Draft, joiners: Sequence[Joiner]) -> Blocker | None:
    refusals = (refuse_id_seen_elsewhere(joiner, draft.health, draft.inventory, draft.command) for joiner in joiners)
    return next(filter(None, refusals), None)


def _joiner_notes(draft: Draft) -> list[str]:
    """The safeguards that the members' release lacks, and a shorter newcomer period."""
    reported = [facts.srvr.value.release for facts in draft.health.topology.members if facts.srvr.value]
    releases = parse_releases(reported)
    options = draft.options

    notes = []
    if not all(release.has_autocreate for release in releases):
        notes.append("R5: this release has no db.autocreate: an empty server can vote once it is listed as a voter")
    if not all(release.has_digests for release in releases):
        notes.append("R8: this release has no digests, so zkprov cannot compare the data")
    if options.season_s < SEASON_S and not draft.is_founding:
        notes.append(f"{describe_short_period(options.season_s)}: {options.reason}")
    return notes


def _add_node(plan: Plan) -> Command:
    role = Role.OBSERVER if plan.options.role is Role.OBSERVER else None
    return Verb.ADD_NODE.command(*joiner_names(plan), season=season_option(plan), wait=plan.options.wait, role=role)


ADD = Traits(plain_command=_add_node)
