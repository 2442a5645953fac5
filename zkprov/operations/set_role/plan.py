"""Plans to give a member a vote or to take it. Its process, disk and address stay the same."""

from __future__ import annotations

import msgspec

from zkprov.checks.changes.stop_or_remove import configuration_unknown, member_named, voters_in_sync, why_vote_must_stay
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.server import Role, Server
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.operations.proved_steps import make_step, refuse_two_quorums, with_wait
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import listed, names_in, quorum_size
from zkprov.plan.observer_masters import refuse_observers_without_follower
from zkprov.plan.plan import Joiner, Leaver, Plan, Refusal
from zkprov.plan.promotion import Promotion, newcomers_form_quorum
from zkprov.plan.provenance import Request, plan_of
from zkprov.plan.quorum_groups import group_notes, refuse_early_vote, refuse_lone_quorum, seat_for
from zkprov.plan.refusals import refusal_for, why_state_forbids
from zkprov.plan.server_lines import refuse_id_with_ttl
from zkprov.plan.step import StepKind


class SetRoleRequest(Request, frozen=True):
    """A request to give this role to a member, by its name in the survey."""

    name: str
    role: Role

    @property
    def command(self) -> str:
        return f"zkprov set-role {self.name} {self.role}"


def plan_role(health: Health, inventory: Inventory, request: SetRoleRequest) -> Plan | Refusal:
    """Plan to change the role of a member. The plan has no steps if the member has the role already."""
    live = health.topology.live
    asked = member_named(health.topology, request.name)
    server = live.get(asked.id) if live is not None and asked.id is not None else None
    if live is None or server is None:
        return refusal_for(configuration_unknown(health), request.command)
    if server.role is request.role:
        return plan_of(health, live, inventory, request, kind=PlanKind.SET_ROLE, steps=())
    if refusal := why_state_forbids(health, request.command):
        return refusal
    after = server.with_role(request.role)
    host = asked.name if inventory.host(asked.name) else ""
    # the configuration keeps an observer's group, but its weight there is 0
    was = live.seat(server.id)
    like = Seat(was.group) if was is not None else None
    seat = seat_for(inventory.host(asked.name), asked.name, live, request.command, votes=after.votes, like=like)
    if isinstance(seat, Refusal):
        return seat
    joiner = Joiner(host, after, seat)
    refusal = _vote_more(health, live, joiner, request) if after.votes else _vote_less(health, live, after, request)
    if refusal:
        return refusal
    changed = live.with_server(after, joiner.seat if after.votes else None)
    up = voters_in_sync(health)
    if refusal := refuse_observers_without_follower(health.topology, changed):
        return refusal
    kind, up = (StepKind.PROMOTE, up | {after.id}) if after.votes else (StepKind.DEMOTE, up - {after.id})
    proofs = prove_step(health.topology, live, changed, after)
    undo = f"{host or after.id} keeps its role"
    step = make_step(health, kind, after.id, host, live, changed, up, proofs, undo)
    if refusal := refuse_two_quorums(step):
        return refusal
    steps = with_wait(step, request.options.settle_s)
    plan = plan_of(health, live, inventory, request, kind=PlanKind.SET_ROLE, steps=steps)
    notes = tuple(f"override {rule}: {reason}" for rule, reason in sorted(request.options.overrides.items()))
    young = tuple(n.id for n in health.newcomers)
    if after.votes:
        notes = (*group_notes([joiner], steps), *notes)
        return msgspec.structs.replace(plan, joiners=(joiner,), unseasoned=young, notes=notes)
    return msgspec.structs.replace(plan, leavers=(Leaver(host, server, up=True),), unseasoned=young, notes=notes)


def _vote_more(health: Health, live: Members, joiner: Joiner, request: SetRoleRequest) -> Refusal | None:
    voter = joiner.server
    names = names_in(health.topology)
    if len(live.voters) == 1:
        evidence = (f"members {live}", "ZooKeeper does not count an observer towards the new quorum (error -13)")
        ways = (
            Suggestion(f"zkprov remove-node {request.name}", "first"),
            Suggestion(f"zkprov add-node {request.name} --role participant", "then adds it as a voter at once"),
        )
        return Refusal(Rule.SPARE_VOTER, "an observer cannot become the second voter.", evidence, ways)
    after = live.with_server(voter, joiner.seat)
    if refusal := refuse_id_with_ttl(request.name, voter, health.topology):
        return refusal
    if refusal := refuse_lone_quorum(after, voter.id, request.name):
        return refusal
    promotion = Promotion(
        server_id=voter.id,
        before=live,
        after=after,
        in_sync=serving_voters(health.topology),
        newcomers={newcomer.id for newcomer in health.newcomers},
    )
    if violated := newcomers_form_quorum(promotion):
        evidence = (
            f"with {request.name} {quorum_size(after)}",
            f"{len(violated.unseasoned)} of them are newcomers: {listed(violated.unseasoned, names)}",
        )
        waits = Suggestion("zkprov status", "shows how long they remain newcomers")
        again = (request.command, "again, after that")
        return Refusal(Rule.NEWCOMERS, "the newest voters could elect a leader on their own.", evidence, (waits, again))
    return refuse_early_vote(promotion, request.options, {**names, voter.id: joiner.host}, request.command)


def _vote_less(health: Health, live: Members, observer: Server, request: SetRoleRequest) -> Refusal | None:
    here = voters_in_sync(health)
    young = {n.id for n in health.newcomers}
    after = live.with_server(observer)
    overrides = set(request.options.overrides)
    name = health.topology.name_of(observer.id)
    reasons = why_vote_must_stay(live, after, here, young, observer.id, up=True, overrides=overrides, name=name)
    return refusal_for(reasons[0], request.command) if reasons else None
