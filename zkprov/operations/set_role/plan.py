"""Plans to give a member a vote or to take it. Its disk and its address stay the same."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import Leaver as NamedServer
from zkprov.checks.changes.stop_or_remove import configuration_unknown, member_named
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.checks.topology.releases import too_old
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.server import Role, Server
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Verb
from zkprov.operations.add_node.plan import append_joiners, refuse_period
from zkprov.operations.draft import Draft
from zkprov.operations.remove_node.plan import append_demotion
from zkprov.plan.commands import joiner_names, leaver_names
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Joiner, Plan
from zkprov.plan.provenance import Request
from zkprov.plan.rules.quorum_groups import SeatCandidate, seat_for
from zkprov.plan.rules.refusals import remove_and_add, with_advice
from zkprov.plan.rules.server_lines import refuse_id_with_ttl
from zkprov.plan.traits import Traits


class SetRoleRequest(Request, frozen=True):
    """A request to give this role to a member, by its name in the survey."""

    name: str
    role: Role

    @property
    def command(self) -> Command:
        return Verb.SET_ROLE.command(self.name, self.role)


def plan_role(health: Health, inventory: Inventory, request: SetRoleRequest) -> Plan | Blocker:
    """Plan to change the role of a member. The plan has no steps if the member has the role already."""
    draft = Draft(health, inventory, request)
    member = member_named(health.topology, request.name)
    return append_role(draft, member, request.role) or draft.as_plan(PlanKind.SET_ROLE)


def append_role(draft: Draft, member: NamedServer, role: Role) -> Blocker | None:
    """Appends the steps that give the member this role, or returns why it must keep its own."""
    health = draft.health
    server = draft.members.get(member.id) if member.id is not None else None
    if server is None:
        return with_advice(configuration_unknown(health), draft.command)
    if server.role is role:
        return None
    unneeded = frozenset() if too_old(health.topology) else SET_ROLE.never_needs
    if refusal := draft.refuse_for_state(unneeded):
        return refusal

    target = _with_seat(draft, member.name, server.with_role(role))
    if isinstance(target, Blocker):
        return target
    if role is Role.OBSERVER:
        return append_demotion(draft, member, server)
    return (
        _refuse_second_voter(draft.members, member.name)
        or refuse_id_with_ttl(member.name, target.server, health.topology)
        or refuse_period(draft, role)
        or append_joiners(draft, [target])
    )


def _with_seat(draft: Draft, name: str, server: Server) -> Joiner | Blocker:
    """The member with its seat if there are groups. `server`: its line with the new role."""
    host = draft.inventory.host(name)
    # the configuration keeps an observer's group, but its weight there is 0
    former_seat = draft.members.seat(server.id)
    default_seat = Seat(former_seat.group) if former_seat is not None else None
    candidate = SeatCandidate(name=name, host=host, votes=server.votes, default=default_seat)
    seat = seat_for(candidate, draft.members, draft.command)
    if isinstance(seat, Blocker):
        return seat
    return Joiner(host=name if host else "", server=server, seat=seat)


def _refuse_second_voter(members: Members, name: str) -> Blocker | None:
    if len(members.voters) != 1:
        return None
    return Blocker(
        rule=Rule.SPARE_VOTER,
        what="an observer cannot become the second voter",
        evidence=(f"members {members}", "ZooKeeper does not count an observer towards the new quorum (error -13)"),
        next=remove_and_add(name, Role.PARTICIPANT, "then adds it as a voter at once"),
    )


def _set_role(plan: Plan) -> Command:
    role = Role.PARTICIPANT if plan.joiners else Role.OBSERVER
    return Verb.SET_ROLE.command(*joiner_names(plan), *leaver_names(plan), role)


# an aborted upgrade can leave its former leader an observer, without whose vote no upgrade is possible
SET_ROLE = Traits(plain_command=_set_role, never_needs=frozenset({Gate.RELEASE}))
