"""Limits what a plan from the ledger may ask for. Plans made by zkprov are always within these limits.

Another client may have written the ledger. So a run does only what its kind of plan needs, and only
on hosts of the inventory.
"""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

import msgspec

from zkprov.checks.topology.releases import KEEP_ADMIN_SERVER, TRUST_EMPTY
from zkprov.checks.topology.static_lists import differs_by_one
from zkprov.checks.topology.topology import ServerStanding, Topology
from zkprov.model.cluster.server import ClientAddress, Server, ServerAddress
from zkprov.model.inventory.adopted_settings import NO_ADMIN_SERVER
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.release.release import Release
from zkprov.model.repair.split_brain import SideServer
from zkprov.model.text.shell import is_plain_name
from zkprov.plan.plan import (
    Joiner,
    Leaver,
    Moved,
    Options,
    Plan,
    Restarted,
)
from zkprov.plan.step import CORRECTED, CURRENT, FORMER, SWITCHING, Step
from zkprov.plan.step_kinds import LEAVING, StepKind
from zkprov.plan.traits import Permit

MOST_ATTEMPTS = 100_000
MOST_SAMPLES = 1000
LONGEST_S = 10 * 365 * 24 * 3600.0
RUN_ID = re.compile(r"\w[\w-]{0,39}", re.ASCII)
"""The id becomes part of file names on hosts."""


LAYOUT_PERMITS = {CURRENT: Permit.WRITE_DROP_IN, CORRECTED: Permit.WRITE_DROP_IN, FORMER: Permit.REMOVE_DROP_IN}
"""Value of `Step.layout` → what a plan needs for it."""


class Bounds(NamedTuple):
    """What plans of one kind may do. A kind that zkprov does not know has no steps."""

    steps: Collection[StepKind] = ()
    permits: Permit = Permit.NOTHING
    parts: Mapping[str, Collection[StepKind]] | None = None
    """Kind of a part → the steps that it may have; None if such a plan has no parts."""


def out_of_bounds(plan: Plan, head: int, attempt: int, inventory: Inventory, bounds: Bounds) -> str:
    """Why zkprov cannot have made this run for `inventory`; empty if it can. `head`: the number of the current step."""
    return next(_flaws(plan, head, attempt, inventory, bounds), "")


def unsafe_name_in(plan: Plan) -> str:
    """Which name of a plan must not become part of a path or a command, in words; empty if all may."""
    if not RUN_ID.fullmatch(plan.id):
        return "its id does not have zkprov's format"
    sides = plan.split.sides if plan.split is not None else ()
    side_servers = [server for side in sides for server in side.servers]
    servers: list[Joiner | Leaver | Restarted | Moved | SideServer]
    servers = [*plan.joiners, *plan.leavers, *plan.restarted, *plan.moved, *side_servers]

    hosts = [server.host for server in servers]
    hosts += [host for step in plan.steps for host in (step.host, *step.hosts)]
    if not all(is_plain_name(host) for host in hosts if host):
        return "it has an invalid host name"

    words = [plan.kind, *plan.options.overrides, *plan.options.accepted, *(side.name for side in sides)]
    words += [part.kind for part in plan.parts]
    words += [step.release for step in plan.steps if step.release]
    if not all(map(is_plain_name, words)):
        return "it has an invalid kind, option, side or release"

    shown = [plan.ensemble, *plan.names.values(), *(server.name for server in side_servers)]
    return "" if all(name.isprintable() for name in shown) else "it has a name with control characters"


def _flaws(plan: Plan, head: int, attempt: int, inventory: Inventory, bounds: Bounds) -> Iterator[str]:
    if unsafe := unsafe_name_in(plan):
        yield unsafe
    if not bounds.steps:
        yield "its kind is unknown"
        return

    numbers = [step.number for step in plan.steps]
    if numbers != list(range(1, len(numbers) + 1)) or head not in numbers:
        yield "its steps are not numbered correctly"
    if not 0 <= attempt <= MOST_ATTEMPTS:
        yield "its number of attempts is out of range"

    for step in plan.steps:
        if step.kind not in bounds.steps:
            yield f"a run of kind {plan.kind} has no step `{step.kind}`"
        yield from _unknown_hosts(step, plan, inventory)
        yield from _forbidden_acts(step, plan, bounds.permits)
        if _names_wrong_host(step, plan):
            yield f"step {step.number} names the wrong host for its server"

    yield from _wrong_parts(plan, bounds)
    yield from _forbidden_fields(plan, bounds.permits)
    if _excuses_unrelated_members(plan, bounds):
        yield f"it excuses members that a run of kind {plan.kind} must wait for"
    if not _is_in_range(plan.options):
        yield "its options are out of range"


def _wrong_parts(plan: Plan, bounds: Bounds) -> Iterator[str]:
    if bounds.parts is None:
        if plan.parts:
            yield f"a run of kind {plan.kind} has no parts"
        return

    next_number = 1
    for part in plan.parts:
        if part.first != next_number or part.last < part.first:
            yield "its parts do not follow each other"
            return
        next_number = part.last + 1
        allowed = bounds.parts.get(part.kind, ())
        if any(step.kind not in allowed for step in plan.steps[part.first - 1 : part.last]):
            yield f"steps {part.first} to {part.last} do not fit the kind of their part"
        if any(str(Release.read(release)) != release for release in part.releases.values()):
            yield f"steps {part.first} to {part.last} begin with an invalid release"
    if next_number != len(plan.steps) + 1:
        yield "its parts do not cover its steps"


def _unknown_hosts(step: Step, plan: Plan, inventory: Inventory) -> Iterator[str]:
    known = {host.name for host in inventory.hosts} | {leaver.host for leaver in plan.leavers}
    unknown = {step.host, *step.hosts} - known - {""}
    # a run that began with another inventory cannot be resumed, but it may be aborted
    if unknown and inventory.has_digest(plan.inventory_digest):
        yield f"step {step.number} names {len(unknown)} hosts that are not in the inventory"


def _forbidden_acts(step: Step, plan: Plan, permits: Permit) -> Iterator[str]:
    if step.release:
        is_release = str(Release.read(step.release)) == step.release
        # the image of a new container brings its release, so such a step switches nothing
        may_name_release = Permit.SWITCH_RELEASE in permits or step.definition
        if not may_name_release or not is_release:
            yield f"step {step.number} names a release that it cannot switch to"

    changes_host = step.files or step.settings or step.layout or step.reboots or step.hands_over
    if step.definition and (Permit.RECREATE not in permits or changes_host):
        yield f"step {step.number} creates a container again, which such a step does not do"

    settings = {TRUST_EMPTY, KEEP_ADMIN_SERVER} if step.release else {TRUST_EMPTY}
    if step.writes_drop_in:
        settings.add(NO_ADMIN_SERVER)
    if Permit.CHANGE_SECURITY in permits and plan.options.configure:
        settings.update(SWITCHING)
    if step.kind is StepKind.RESTART and not settings.issuperset(step.settings):
        yield f"step {step.number} writes settings that no restart needs"

    layouts = [layout for layout, permit in LAYOUT_PERMITS.items() if permit in permits]
    if step.layout and step.layout not in layouts:
        yield f"step {step.number} changes how a server is started, which a run of kind {plan.kind} does not do"

    may_reboot = Permit.REBOOT in permits and plan.options.reboot
    if step.reboots and not may_reboot:
        yield f"step {step.number} reboots a host, but the run has no option --reboot"


def _names_wrong_host(step: Step, plan: Plan) -> bool:
    subjects: dict[StepKind, Sequence[Joiner | Restarted | Leaver | Moved]] = {
        StepKind.START: plan.joiners,
        StepKind.CREATE: plan.joiners,
        StepKind.RESTART: plan.restarted,
        StepKind.REFILL: plan.restarted,
        StepKind.RETIRE: plan.leavers,
        StepKind.MOVE: plan.moved,
    }
    if step.kind not in subjects:
        return False
    return not any(subject.host == step.host and subject.server.id == step.server for subject in subjects[step.kind])


def _forbidden_fields(plan: Plan, permits: Permit) -> Iterator[str]:
    if plan.lacks and Permit.ADD_SETTINGS not in permits:
        yield f"a run of kind {plan.kind} changes no settings"
    other = plan.other_members
    if other is not None and not (Permit.RECREATE in permits and differs_by_one(plan.base, other)):
        yield "it accepts other members than a restart may lead to"

    repairs_split = Permit.REPAIR_SPLIT in permits
    if repairs_split and plan.split is None:
        yield f"a run of kind {plan.kind} must name the sides of a split"
    if not repairs_split and plan.split is not None:
        yield f"a run of kind {plan.kind} repairs no split"


def _excuses_unrelated_members(plan: Plan, bounds: Bounds) -> bool:
    """Whether a field that `gate_requirements.py` reads names servers, although the plan has no use for that field."""
    starts_members = StepKind.RESTART in bounds.steps or StepKind.RETURN in bounds.steps
    if (plan.restarted or plan.stay_down) and not starts_members:
        return True
    if plan.moved and StepKind.MOVE not in bounds.steps:
        return True
    leaving = {step.server for step in plan.steps if step.kind in LEAVING}
    return not plan.leaving <= leaving


def _is_in_range(options: Options) -> bool:
    durations = [value for value in msgspec.structs.astuple(options) if isinstance(value, float)]
    are_durations_valid = all(math.isfinite(seconds) and 0 <= seconds <= LONGEST_S for seconds in durations)
    return 1 <= options.samples <= MOST_SAMPLES and are_durations_valid


def misplaced_server(plan: Plan, topology: Topology, inventory: Inventory) -> str:
    """The first server of the plan that has another address in the inventory or the ensemble, in words; empty if none has."""
    return next(chain(_misplaced_joiners(plan, inventory), _misplaced_members(plan, topology)), "")


def _misplaced_joiners(plan: Plan, inventory: Inventory) -> Iterator[str]:
    started = {step.server for step in plan.steps if step.kind is StepKind.START}
    for joiner in plan.joiners:
        if joiner.server.id in started and not _matches_inventory(joiner, inventory):
            yield f"the inventory has {joiner.host} at another address, or with other ports"


def _matches_inventory(joiner: Joiner, inventory: Inventory) -> bool:
    host = inventory.host(joiner.host)
    if host is None:
        return False
    server = joiner.server
    client = host.client_part if server.client else None  # otherwise its zoo.cfg gets the port of the inventory
    if client and client.host is None and server.client and server.client.host == host.address:
        client = ClientAddress(client.port, host.address)  # see `address_like`
    return server == Server(id=server.id, addresses=host.server_addresses, role=server.role, client=client)


def _misplaced_members(plan: Plan, topology: Topology) -> Iterator[str]:
    for member in plan.restarted:
        server = member.server
        facts = topology.survey.by_name(member.host)
        if facts is not None and topology.standing[facts.name] is ServerStanding.MEMBER:
            real_id = topology.member_id(facts)  # -1 if it is unknown
            if real_id not in (-1, server.id):
                yield f"{member.host} is not server {server.id}"

        configured = topology.live.get(server.id) if topology.live is not None else None
        if configured is not None and configured.canonical.addresses not in _planned_addresses(plan, server):
            yield f"the members have server {server.id} at another address"


def _planned_addresses(plan: Plan, server: Server) -> list[tuple[ServerAddress, ...]]:
    """The addresses that a member may have during the run. A sync may move a member that it also restarts."""
    lines = [server]
    for moved in plan.moved:
        if moved.server.id == server.id:
            lines += [moved.server, moved.to]
    return [line.canonical.addresses for line in lines]
