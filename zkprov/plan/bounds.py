"""Limits what a plan from the ledger may ask for. Plans made by zkprov are always within these limits.

Another client may have written the ledger. So a run does only what its kind of plan needs, and only
on hosts of the inventory.
"""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Iterator

import msgspec

from zkprov.checks.cluster.releases import TRUST_EMPTY
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.model.cluster.server import Server
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.release.release import Release
from zkprov.model.repair.split_brain import SideServer
from zkprov.model.security.tls_mode import CHANGING
from zkprov.model.text.shell import is_plain_name
from zkprov.plan.plan import (
    ADOPTION,
    CONVERSION,
    HEAL,
    REVERT,
    ROLLING,
    SWITCHING,
    Joiner,
    Leaver,
    Moved,
    Plan,
    Restarted,
)
from zkprov.plan.step import CORRECTED, CURRENT, FORMER, Step, StepKind

ADOPTING = frozenset({ADOPTION, CONVERSION})
MOST_ATTEMPTS = 100_000
LONGEST_S = 10 * 365 * 24 * 3600.0
RUN_ID = re.compile(r"\w[\w-]{0,39}", re.ASCII)
"""The id becomes part of file names on hosts."""


def out_of_bounds(plan: Plan, head: int, attempt: int, inventory: Inventory, steps: Collection[StepKind]) -> str:
    """Why zkprov cannot have made this run for `inventory`; empty if it can.

    `head`: number of the current step
    `steps`: the kinds of steps that plans of this kind may have; none for an unknown kind
    """
    return next(_flaws(plan, head, attempt, inventory, steps), "")


def unsafe_name_in(plan: Plan) -> str:
    """Which name of a plan must not become part of a path or a command, in words; empty if all may."""
    if not RUN_ID.fullmatch(plan.id):
        return "its id does not have zkprov's format"
    servers: list[Joiner | Leaver | Restarted | Moved | SideServer] = [*plan.joiners, *plan.leavers]
    servers += [*plan.restarted, *plan.moved]
    sides = plan.split.sides if plan.split is not None else ()
    servers += [server for side in sides for server in side.servers]

    hosts = [server.host for server in servers]
    hosts += [host for step in plan.steps for host in (step.host, *step.hosts)]
    if not all(is_plain_name(host) for host in hosts if host):
        return "it has an invalid host name"
    words = [plan.kind, *plan.options.overrides, *plan.options.accepted, *(side.name for side in sides)]
    words += [step.release for step in plan.steps if step.release]
    if not all(map(is_plain_name, words)):
        return "it has an invalid kind, option, side or release"
    shown = [plan.ensemble, *plan.names.values(), *(server.name for side in sides for server in side.servers)]
    return "" if all(name.isprintable() for name in shown) else "it has a name with control characters"


def _flaws(plan: Plan, head: int, attempt: int, inventory: Inventory, steps: Collection[StepKind]) -> Iterator[str]:
    if unsafe := unsafe_name_in(plan):
        yield unsafe
    if not steps:
        yield "its kind is unknown"
        return
    if [s.number for s in plan.steps] != list(range(1, len(plan.steps) + 1)) or not 0 < head <= len(plan.steps):
        yield "its steps are not numbered correctly"
    if not 0 <= attempt <= MOST_ATTEMPTS:
        yield "its number of attempts is out of range"
    for step in plan.steps:
        if step.kind not in steps:
            yield f"a run of kind {plan.kind} has no step `{step.kind}`"
        yield from _flaws_of(step, plan, inventory)
    if plan.lacks and plan.kind not in ADOPTING:
        yield f"a run of kind {plan.kind} changes no settings"
    if (plan.split is not None) != (plan.kind == HEAL):
        yield f"a run of kind {plan.kind} " + (
            "must name the sides of a split" if plan.kind == HEAL else "repairs no split"
        )
    options = msgspec.structs.asdict(plan.options)
    if not 1 <= plan.options.samples <= 1000 or any(
        not (math.isfinite(value) and 0 <= value <= LONGEST_S) for value in options.values() if isinstance(value, float)
    ):
        yield "its options are out of range"


def _flaws_of(step: Step, plan: Plan, inventory: Inventory) -> Iterator[str]:
    leaving = {x.host for x in plan.leavers}
    unknown = {step.host, *step.hosts} - {"", *leaving, *(h.name for h in inventory.hosts)}
    # a run that began with another inventory cannot be resumed, but it may be aborted
    if unknown and inventory.has_digest(plan.inventory_digest):
        yield f"step {step.number} names {len(unknown)} hosts that are not in the inventory"
    switches = plan.kind in SWITCHING or plan.kind in ADOPTING
    if step.release and (not switches or str(Release.read(step.release)) != step.release):
        yield f"step {step.number} names a release that it cannot switch to"
    changes = CHANGING if plan.kind == ROLLING and plan.options.configure else ()
    if step.kind is StepKind.RESTART and set(step.settings) - {TRUST_EMPTY, *changes}:
        yield f"step {step.number} writes settings that no restart needs"
    layouts = (CURRENT, CORRECTED) if plan.kind in ADOPTING else (FORMER,) if plan.kind == REVERT else ()
    if step.layout and step.layout not in layouts:
        yield f"step {step.number} changes how a server is started, which a run of kind {plan.kind} does not do"
    if step.reboots and not (plan.kind == ROLLING and plan.options.reboot):
        yield f"step {step.number} reboots a host, but the run has no option --reboot"
    about = {
        StepKind.START: {(x.host, x.server.id) for x in plan.joiners},
        StepKind.RESTART: {(x.host, x.server.id) for x in plan.restarted},
        StepKind.RETIRE: {(x.host, x.server.id) for x in plan.leavers},
        StepKind.MOVE: {(x.host, x.server.id) for x in plan.moved},
    }
    if step.kind in about and (step.host, step.server) not in about[step.kind]:
        yield f"step {step.number} names the wrong host for its server"


def misplaced_server(plan: Plan, topology: Topology, inventory: Inventory) -> str:
    """The first server of the plan that has another address in the inventory or the ensemble, in words; empty if none has."""
    starts = {s.server for s in plan.steps if s.kind is StepKind.START}
    for joiner in plan.joiners:
        host = inventory.host(joiner.host)
        meant = (
            None
            if host is None
            else Server(joiner.server.id, host.server_addresses, joiner.server.role, host.client_part)
        )
        if joiner.server.id in starts and joiner.server != meant:
            return f"the inventory has {joiner.host} at another address, or with other ports"
    for member in plan.restarted:
        facts = topology.survey.by_name(member.host)
        live = topology.live
        listed = live.get(member.server.id) if live is not None else None
        is_member = facts is not None and topology.standing[facts.name] is ServerStanding.MEMBER
        if facts is not None and is_member and topology.member_id(facts) not in (-1, member.server.id):
            return f"{member.host} is not server {member.server.id}"
        if listed is not None and listed.canonical.addresses != member.server.canonical.addresses:
            return f"the members have server {member.server.id} at another address"
    return ""
