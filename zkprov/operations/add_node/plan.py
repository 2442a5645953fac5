"""Plans to add servers, one at a time.

In every planned state there is only one quorum (R1), also after a crash. Newcomers and joiners are a
quorum of no configuration (R2), and each step changes one vote (R3). The voters in sync are a quorum
of the new configuration *without* the joiner (R4).

If the first new voter would have to wait for newcomers, the plan is refused without `--wait`: the operator
who adds a fourth server may not know that the others are new. Each later voter of the same plan waits without
`--wait`, because the operator has asked for several. It waits for the oldest newcomer, also one of an earlier run.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from math import ceil
from typing import ClassVar

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import (
    SEASON_S,
    lasting_newcomers,
    least_season_of,
    newcomers_in,
    newcomers_to_await,
    suggest_without_unread,
    why_season_too_short,
)
from zkprov.checks.cluster.quorum_state import refusing_members
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.health import Health
from zkprov.checks.topology.names import listed
from zkprov.checks.verdict import Verdict, first_danger, first_stop
from zkprov.checks.vote.giving import (
    Promotion,
    PromotionPolicy,
    describe_short_period,
    newcomers_form_quorum,
    period_too_short,
    short_period_without_digests,
    too_few_in_sync,
)
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.server import Role, Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Verb, manual_step
from zkprov.model.survey.ledger_entries import Retired
from zkprov.model.text.durations import duration_text
from zkprov.operations.draft import Draft
from zkprov.operations.proved_steps import refuse_two_quorums
from zkprov.plan.commands import joiner_names, season_option
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Joiner, Plan
from zkprov.plan.provenance import Request
from zkprov.plan.release_notes import parse_releases
from zkprov.plan.rules.admission import joiner_of, refuse_id_seen_elsewhere
from zkprov.plan.rules.observer_masters import refuse_observers_without_follower
from zkprov.plan.rules.quorum_groups import (
    SeatCandidate,
    advice_for_early_vote,
    group_notes,
    refuse_lone_quorum,
    seat_for,
)
from zkprov.plan.rules.refusals import start_members, with_advice
from zkprov.plan.rules.ways_out import replace_members
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind
from zkprov.plan.traits import Traits

STEADY = "steady"
"""Listed with the gates of a promotion, where it stands for the healthy checks in a row."""
SHORT_PERIOD_S = 120.0
"""The newcomer period to suggest to an operator who cannot wait for the default."""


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
    health = draft.health
    joiners = _joiners_of(draft, hosts, role, seat)
    if isinstance(joiners, Blocker):
        if _outranks_ensemble_state(joiners, health):
            return joiners
        return _refuse_ensemble_state(draft, hosts[0], role) or joiners
    if refusal := _refuse_ensemble_state(draft, hosts[0], role):
        return refusal
    for joiner in joiners:
        if refusal := refuse_id_seen_elsewhere(joiner, health, draft.inventory, draft.command):
            return refusal

    refusal = append_joiners(draft, joiners)
    if refusal is None and role is Role.OBSERVER:
        return refuse_observers_without_follower(health.topology, draft.members, hosts)
    return refusal


def disks_in_the_way(
    retired: Iterable[Retired], is_allowed_without: Callable[[Sequence[Retired]], bool]
) -> list[Retired]:
    """The removed servers whose disks must be confirmed as gone for an addition; empty if that would not help.

    Those that were never read are kept longest. They may use the configuration of any other disk, and a confirmation of
    that one would only hide it from the proof.
    """
    disks = sorted((disk for disk in retired if not disk.is_confirmed_gone), key=lambda disk: disk.last_list is None)
    if not disks or not is_allowed_without(disks):
        return []
    for disk in tuple(disks):
        others = [other for other in disks if other != disk]
        disks = others if is_allowed_without(others) else disks
    return disks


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
    return joiners


def _outranks_ensemble_state(host_refusal: Blocker, health: Health) -> bool:
    """Whether the refusal of a new host tells the operator more than a refusal for the state of the ensemble."""
    danger = first_danger(health.gates)
    first_problem = danger or first_stop(health.gates)
    may_have_second_quorum = first_problem is not None and first_problem.gate == Gate.ONE_QUORUM
    if health.topology.live and may_have_second_quorum:
        # the disk or the server of the new host may be what could form a second quorum
        return True
    # a wrong request is refused as such, and not because the member that it names is down
    return host_refusal.exit_code == ExitCode.WRONG_USAGE and danger is None


def _refuse_ensemble_state(draft: Draft, host: InventoryHost, role: Role) -> Blocker | None:
    """Refuses if the present ensemble allows no joiner. `host`: the first one."""
    refusal = draft.refuse_for_state()
    if refusal is None:
        return refuse_newcomer_period(draft, role)
    if refusing_members(draft.health.topology):
        return refusal
    if refusal.exit_code == ExitCode.NOT_HEALTHY and role is Role.PARTICIPANT:
        return _refuse_too_few_answers(draft, host) or refusal
    return refusal


def _refuse_too_few_answers(draft: Draft, host: InventoryHost) -> Blocker | None:
    """R4 for the first new voter, if members do not answer. That says more than the failed gate would."""
    health = draft.health
    answers = health.gate(Gate.MEMBERS_ANSWER)
    if health.topology.live is None or answers.verdict is not Verdict.FAIL:
        return None

    # the rule only counts votes, so any id that no member has will do
    server_id = max(draft.live.ids, default=0) + 1 if host.id is None else host.id
    seat = seat_for(SeatCandidate(name=host.name, host=host, votes=True), draft.live, draft.command)
    if isinstance(seat, Blocker) or server_id in draft.live.ids:
        return None
    refusal = _refuse_early_vote(draft, Joiner(host.name, Server(server_id, host.server_addresses), seat=seat))
    if refusal is None:
        return None  # enough voters are in sync
    return refusal._replace(
        evidence=(*refusal.evidence, *map(str, answers.evidence)),
        next=(*start_members(health), *refusal.next, *replace_members(health)),
    )


def _refuse_early_vote(draft: Draft, joiner: Joiner) -> Blocker | None:
    promotion = _promotion_of(draft, joiner)
    blocker = too_few_in_sync(promotion, needs_spare_voter=Rule.SPARE_VOTER not in draft.options.overrides)
    return blocker and with_advice(
        blocker._replace(next=advice_for_early_vote(promotion, draft.command)), draft.command
    )


def refuse_newcomer_period(draft: Draft, role: Role) -> Blocker | None:
    """R2: refuses a newcomer period that is too short for the present members."""
    if not draft.live.servers:
        return None
    health = draft.health
    policy = PromotionPolicy.of(draft.options.season_s, draft.options.overrides, draft.inventory)
    default_period = Suggestion(draft.command, "without --season")

    too_short = period_too_short(health, policy)
    if too_short and role is Role.PARTICIPANT:
        least_s = ceil(least_season_of(health.topology))
        again = default_period
        if not draft.request.has_season_option:
            again = manual_step(f"give the host zkprov_role: participant, and sync with --season {least_s}s")
        elif least_s > SEASON_S:
            again = Suggestion(draft.command.with_options(season=f"{least_s}s"), "the shortest that is allowed here")
        return with_advice(too_short._replace(next=(again,)), draft.command)

    if not_equal := short_period_without_digests(health, policy):
        suggestions = (default_period, Verb.CHECK.suggest(purpose="shows the digests, which need zkprov_admin_port"))
        return with_advice(not_equal._replace(next=suggestions), draft.command)
    return None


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
        promote = _proved_step(draft, StepKind.PROMOTE, joiner, _promotion_of(draft, joiner).after)
        undo = f"{joiner.host or joiner.server.id} keeps its role" if is_member else ""
        draft.append(promote, asks=(*promote.asks, STEADY), undo=undo)
    draft.settle()
    return refuse_two_quorums(draft.steps)


def _append_start_and_admission(draft: Draft, joiner: Joiner) -> None:
    """Appends the steps that start the joiner, and add it as an observer."""
    # From 1 voter to 2, the new quorum needs the joiner. ZooKeeper does not count an observer towards that quorum,
    # but it does count a connected server that is not in the configuration yet.
    # So the second voter skips the step that would make it an observer.
    is_second_voter = joiner.server.votes and len(draft.members.voters) == 1
    undo = f"stop {joiner.host}, move its data aside"
    if not is_second_voter:
        undo += "; remove it if it was added"

    start = _proved_step(draft, StepKind.START, joiner, draft.members)
    draft.append(start, undo=undo, asks=(Gate.JOINER.value,))
    if not is_second_voter:
        after = draft.members.with_server(joiner.server.with_role(Role.OBSERVER), joiner.seat)
        draft.append(_proved_step(draft, StepKind.ADMIT, joiner, after), undo=undo)


def _proved_step(draft: Draft, kind: StepKind, joiner: Joiner, after: Members) -> Step:
    proofs = prove_step(draft.health.topology, draft.members, after, joiner.server)
    return draft.next_step(kind, joiner.server.id, joiner.host, after, proofs)


def _promotion_of(draft: Draft, joiner: Joiner) -> Promotion:
    """The promotion of the joiner, if it came after the steps so far."""
    return Promotion(
        server_id=joiner.server.id,
        before=draft.members,
        after=draft.members.with_server(joiner.server, joiner.seat),
        in_sync=draft.in_sync,
        newcomers=frozenset(draft.newcomers),
        assumed={newcomer.id for newcomer in draft.newcomers_before if newcomer.is_assumed},
        names=draft.names | {joiner.server.id: joiner.host} if joiner.host else draft.names,
    )


def _wait_until_vote_is_safe(draft: Draft, joiner: Joiner) -> Blocker | None:
    """R2 and R4. Appends waits for the oldest newcomers; that needs `--wait`, unless this plan has made one already."""
    after = _promotion_of(draft, joiner).after
    if refusal := refuse_lone_quorum(after, joiner.server.id, draft.names[joiner.server.id]):
        return refusal

    may_wait = draft.options.wait or any(step.kind is StepKind.PROMOTE for step in draft.steps)
    while blocker := newcomers_form_quorum(_promotion_of(draft, joiner), draft.options.season_s):
        if lasting := lasting_newcomers(after, draft.newcomers_before, joiner.server.id):
            return with_advice(
                blocker._replace(next=suggest_without_unread(draft.health.topology, lasting)), draft.command
            )
        if not may_wait:
            waits = (_suggest_waiting(draft, joiner, after), _suggest_shorter_period(draft, joiner, after))
            return with_advice(blocker._replace(next=tuple(filter(None, waits))), draft.command)
        ageing = [server_id for server_id in draft.newcomers if server_id not in draft.never_ageing]
        oldest = min(ageing, key=lambda server_id: draft.newcomers[server_id])
        draft.wait_for_newcomer(oldest, joiner.host, draft.newcomers[oldest])
    return _refuse_early_vote(draft, joiner)


def _suggest_waiting(draft: Draft, joiner: Joiner, after: Members) -> Suggestion:
    awaited = newcomers_to_await(after, draft.newcomers_before, joiner.server.id)
    wait = duration_text(awaited[-1].left_s)
    if not draft.request.has_wait_option:
        return Suggestion(draft.command, f"again, in {wait}")
    names = listed((newcomer.id for newcomer in awaited), draft.names)
    are_newcomers = "is a newcomer" if len(awaited) == 1 else "are newcomers"
    return Suggestion(draft.command.with_options(wait=True), f"waits {wait}: {names} {are_newcomers}")


def _suggest_shorter_period(draft: Draft, joiner: Joiner, after: Members) -> Suggestion | None:
    """The command with a newcomer period of `SHORT_PERIOD_S`, if that is allowed and helps."""
    topology = draft.health.topology
    has_equal_digests = draft.health.gate(Gate.DIGESTS).verdict is Verdict.PASS
    is_shorter = draft.options.season_s > SHORT_PERIOD_S
    if not is_shorter or not has_equal_digests or why_season_too_short(topology, SHORT_PERIOD_S):
        return None

    newcomers = newcomers_in(topology, SHORT_PERIOD_S)
    must_still_wait = bool(newcomers_to_await(after, newcomers, joiner.server.id))
    if not draft.request.allows_shorter_period(must_still_wait=must_still_wait, follows_removal=bool(draft.leavers)):
        return None

    command = draft.command.with_options(wait=must_still_wait, season=f"{SHORT_PERIOD_S / 60:g}m", reason=...)
    return Suggestion(command, "shorter newcomer period")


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
