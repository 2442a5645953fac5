"""Makes plans of steps. Each records when, by whom and for which ensemble it was made, so that it is applied to no other."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from zkprov.checks.changes.backups import data_source
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.release.release import Release
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import listed, names_in
from zkprov.plan.plan import Options, Plan
from zkprov.plan.step import Step, StepKind

UNKNOWN = "unknown-release"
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


def plan_of(
    health: Health, live: Members, inventory: Inventory, request: Request, *, kind: PlanKind, steps: Sequence[Step]
) -> Plan:
    """A plan of `steps`. The caller adds the servers that join or leave."""
    releases = {health.topology.member_id(f): f.srvr.value.release for f in health.topology.members if f.srvr.value}
    identity = next((f.identity.value for f in health.topology.members if f.identity.value), None)
    made = request.provenance
    return Plan(
        id=made.plan_id,
        kind=kind.value,
        ensemble=inventory.ensemble,
        made_at=made.made_at,
        made_by=made.made_by,
        zkprov=made.zkprov,
        base=live,
        leader=next((x.id for x in health.leaders if x.id is not None and not x.stranger), -1),
        history="" if identity is None else f"{identity.path}@{identity.czxid:x}/{identity.ctime_ms}",
        joiners=(),
        steps=tuple(steps),
        options=request.options,
        inventory_digest=inventory.stored_digest,
        templates_digest=made.templates_digest,
        releases=releases,
        names=names_in(health.topology),
        unknown=unknown_releases((*releases.values(), *(s.release for s in steps)), request.options),
    )


def unknown_releases(names: Iterable[str], options: Options) -> tuple[str, ...]:
    """The releases whose line `releases.toml` does not cover, unless the operator has accepted them."""
    if UNKNOWN in options.accepted:
        return ()
    found = {release for name in names if (release := Release.read(name)) is not None}
    return tuple(str(release) for release in sorted(found) if not release.has_known_line)


def with_backup(plan: Plan, health: Health, inventory: Inventory) -> Plan:
    """The plan, with a backup before its first step if its options ask for one.

    A plan without steps is unchanged.
    """
    if not plan.options.backup or not plan.steps:
        return plan
    hosts = frozenset(h.name for h in inventory.hosts)
    source = data_source(health, hosts, plan.leaving)
    live = plan.base
    step = Step(
        number=1,
        kind=StepKind.BACKUP,
        server=health.topology.member_id(source) if source else plan.steps[0].server,
        host=source.name if source else "",
        before=live.at_version(0),
        after=live.at_version(0),
        spare_after=tolerated_failures(live.quorums, serving_voters(health.topology)),
        asks=tuple(g.gate for g in health.gates),
    )
    steps = (step, *(msgspec.structs.replace(s, number=s.number + 1) for s in plan.steps))
    known = {health.topology.member_id(f) for f in health.topology.members if f.name in hosts}
    without = sorted(live.ids - known)
    notes = [f"no backup of {listed([i], names_in(health.topology))}: it is not in the inventory" for i in without]
    notes += [] if source else ["no backup of data: no running member is in the inventory"]
    return msgspec.structs.replace(plan, steps=steps, notes=(*plan.notes, *notes))
