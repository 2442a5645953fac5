"""Makes plans of steps. Each records when, by whom and for which ensemble it was made, so that it is applied to no other."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import ClassVar

import msgspec

from zkprov.checks.changes.backups import data_source
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import Health
from zkprov.checks.topology.names import listed, names_in
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.suggestion import Command
from zkprov.model.survey.facts import ServerFacts
from zkprov.plan.kinds import PlanKind
from zkprov.plan.options import with_needed_period
from zkprov.plan.plan import Options, Plan
from zkprov.plan.release_notes import parse_releases
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

UNKNOWN_RELEASE = "unknown-release"
"""The word with which an operator accepts releases of a line that zkprov does not know."""


class Provenance(msgspec.Struct, frozen=True):
    """The id of a plan, and when, by whom, and with which zkprov and templates it is made.

    `made_at`: seconds since 1970
    `made_by`: `user@host`, or the name that the operator gave
    """

    plan_id: str
    made_at: float
    made_by: str
    zkprov: str
    templates_digest: str = ""


class Request(msgspec.Struct, frozen=True):
    """What all requests for a plan have in common. Each capability adds what its command names."""

    provenance: Provenance
    options: Options
    has_wait_option: ClassVar[bool] = False

    @property
    def command(self) -> Command:
        """What to type again after a refusal."""
        raise NotImplementedError

    def allows_shorter_period(self, *, must_still_wait: bool, follows_removal: bool) -> bool:
        """Whether the command could give a server its vote now, if the newcomer period were shorter.

        `must_still_wait`: whether even the shorter period is not over yet
        `follows_removal`: whether the plan removes a server first
        """
        return self.has_wait_option or not must_still_wait


def plan_of(  # noqa: PLR0913 - every planner has the first four at hand, and adds the last two by keyword
    health: Health, live: Members, inventory: Inventory, request: Request, *, kind: PlanKind, steps: Sequence[Step]
) -> Plan:
    """A plan of `steps`. The caller adds the servers that join or leave."""
    topology = health.topology
    provenance = request.provenance
    releases = reported_releases(topology)
    all_releases = (*releases.values(), *(step.release for step in steps))
    return Plan(
        id=provenance.plan_id,
        kind=kind.value,
        ensemble=inventory.ensemble,
        made_at=provenance.made_at,
        made_by=provenance.made_by,
        zkprov=provenance.zkprov,
        base=live,
        leader=_leader_id(health),
        history=next(histories_of(topology.members), ""),
        joiners=(),
        steps=tuple(steps),
        options=with_needed_period(request.options, topology, inventory),
        inventory_digest=inventory.stored_digest,
        variable_digests=inventory.variable_digests,
        templates_digest=provenance.templates_digest,
        releases=releases,
        names=names_in(topology),
        unknown=unknown_releases(all_releases, request.options),
    )


def reported_releases(topology: Topology) -> dict[int, str]:
    """Id → release, for each member that reports it."""
    return {topology.member_id(member): member.srvr.value.release for member in topology.members if member.srvr.value}


def histories_of(servers: Iterable[ServerFacts]) -> Iterator[str]:
    """The history of each server that reports it, as `Plan.history` has it: a permanent znode, `@`, and its creation."""
    for facts in servers:
        if identity := facts.identity.value:
            yield f"{identity.path}@{identity.czxid:x}/{identity.ctime_ms}"


def _leader_id(health: Health) -> int:
    """The id of the leader; -1 if it is unknown."""
    for leader in health.leaders:
        if leader.id is not None and not leader.stranger:
            return leader.id
    return -1


def unknown_releases(names: Iterable[str], options: Options) -> tuple[str, ...]:
    """The releases whose line `releases.toml` does not cover, unless the operator has accepted them."""
    if UNKNOWN_RELEASE in options.accepted:
        return ()
    return tuple(str(release) for release in parse_releases(names) if not release.has_known_line)


def with_backup(plan: Plan, health: Health, inventory: Inventory) -> Plan:
    """The plan, with a backup before its first step if its options ask for one.

    A plan without steps is unchanged.
    """
    if not plan.options.backup or not plan.steps:
        return plan
    topology = health.topology
    hosts = frozenset(host.name for host in inventory.hosts)
    source = data_source(health, hosts, plan.leaving)
    members = plan.base.at_version(0)
    backup = Step(
        number=1,
        kind=StepKind.BACKUP,
        server=topology.member_id(source) if source else plan.steps[0].server,
        host=source.name if source else "",
        before=members,
        after=members,
        spare_after=tolerated_failures(members.quorums, serving_voters(topology)),
        asks=tuple(gate.gate for gate in health.gates),
    )
    later_steps = [msgspec.structs.replace(step, number=step.number + 1) for step in plan.steps]

    in_inventory = {topology.member_id(member) for member in topology.members if member.name in hosts}
    names = names_in(topology)
    notes = [
        f"no backup of {listed([server_id], names)}: it is not in the inventory"
        for server_id in sorted(members.ids - in_inventory)
    ]
    if not source:
        notes.append("no backup of data: no running member is in the inventory")
    return msgspec.structs.replace(plan, steps=(backup, *later_steps)).with_notes(*notes)
