"""Plans a sync on empty hosts: the first server, then the others one at a time, as `bootstrap` does."""

from __future__ import annotations

from collections.abc import Set

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health, check_health
from zkprov.model.cluster.members import Members
from zkprov.model.inventory.hosts import Inventory
from zkprov.operations.bootstrap.plan import FENCE, BootstrapPlan, Stage, has_server_or_data
from zkprov.operations.draft import NO_MEMBERS
from zkprov.operations.sync.draft import SyncDraft
from zkprov.operations.sync.member_parts import plan_completion, plan_growth
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Joiner, Plan
from zkprov.plan.provenance import Request, unknown_releases
from zkprov.plan.release_notes import release_notes, release_warnings
from zkprov.plan.step_kinds import StepKind


class _CreationDraft(SyncDraft):
    """It begins without members, even if an earlier attempt has started the first server."""

    def __init__(self, health: Health, inventory: Inventory, request: Request) -> None:
        super().__init__(health, inventory, request)
        self.live = NO_MEMBERS
        self.members = NO_MEMBERS
        self.is_founding = True

    def refuse_for_state(self, unneeded: Set[Gate] = frozenset()) -> None:
        """There is no ensemble yet that could pass a gate."""


def needs_first_server(health: Health, inventory: Inventory) -> bool:
    """Whether no host shows a server or data, or an earlier attempt has not finished the first server."""
    survey = health.topology.survey
    disks = [survey.disk(host.name) for host in inventory.present_hosts]
    if any(disk is not None and (disk.fence or "").startswith(FENCE) for disk in disks):
        return True
    return not any(has_server_or_data(host, health) for host in inventory.hosts)


def _without_host(health: Health, name: str) -> Health:
    """The survey without a first server that is down. The proof would assume that it keeps its configuration for good.

    The first step starts it, and it then follows each later step. The run proves each step again.
    """
    survey = health.topology.survey
    others = tuple(facts for facts in survey.servers if facts.name != name)
    return check_health(msgspec.structs.replace(survey, servers=others))


def plan_creation(health: Health, inventory: Inventory, request: Request, bootstrap: BootstrapPlan) -> Plan | Blocker:
    """`bootstrap`: the first server and the order of the others, for hosts that were found to be empty."""
    if bootstrap.stage is Stage.LAID:
        health = _without_host(health, bootstrap.host)
    draft = _CreationDraft(health, inventory, request)
    founder = bootstrap.founder
    draft.joiners.append(Joiner(bootstrap.host, founder))
    with draft.part(PlanKind.SYNC):
        draft.append(draft.next_step(StepKind.FOUND, founder.id, bootstrap.host, Members.of(founder)), asks=())

    others = [host for name in bootstrap.others if (host := inventory.host(name)) is not None]
    if refusal := plan_growth(draft, others, promoted=()):
        return refusal
    plan_completion(draft)

    releases = [host.release for host in inventory.present_hosts if host.release]
    draft.notes[:0] = [
        "no host of the inventory has data, so this creates a new, empty ensemble",
        *release_notes(releases),
    ]
    draft.warnings += release_warnings(releases)
    plan = draft.as_plan(PlanKind.CREATE)
    # an earlier attempt may have started the first server, but the plan is made for no running ensemble
    return msgspec.structs.replace(
        plan, leader=-1, history="", releases={}, unknown=unknown_releases(releases, request.options)
    )
