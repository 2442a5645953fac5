"""Plans to start adopted members as before their adoption: with the former unit and release, one member at a time.

The settings stay, and so does the dynamic configuration, which behaves like the static one as long as no member is added or removed.
Nothing may change it meanwhile, because the former unit may be unable to write it. So no leader hands over leadership.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from zkprov.checks.changes.stop_or_remove import configuration_unknown, member_named, voters_in_sync
from zkprov.checks.cluster.releases import running_releases
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.release.release import Release
from zkprov.model.release.upgrade_path import may_step
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.operations.proved_steps import with_wait
from zkprov.operations.restart.plan import RestartRequest, in_restart_order, notes_of, restart_step, why_no_quorum_left
from zkprov.operations.upgrade.plan import unreadable_features
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import names_in
from zkprov.plan.plan import STARTING_FORMAT, Plan, Refusal, Restarted
from zkprov.plan.provenance import plan_of, with_backup
from zkprov.plan.refusals import AGAIN, refusal_for, why_state_forbids
from zkprov.plan.step import FORMER, Step

COMMAND = "zkprov adopt --revert"


class RevertRequest(RestartRequest, frozen=True, kw_only=True):
    """A request to undo the adoption of all members. `layouts`: host → how its server is started."""

    layouts: Mapping[str, Layout]

    @property
    def command(self) -> str:
        return COMMAND


def plan_revert(health: Health, inventory: Inventory, request: RevertRequest) -> Plan | Refusal | None:
    """None if all members are started as before. `health` must be checked for a change, with the present releases accepted."""
    topology = health.topology
    live = health.topology.live
    if live is None:
        return refusal_for(configuration_unknown(health), COMMAND)
    moved = {name: layout for name, layout in request.layouts.items() if layout.moved}
    if not moved:
        return None
    if stop := why_state_forbids(health, COMMAND, unneeded=frozenset({Gate.DYNAMIC})):
        return stop
    if stop := _why_not(health, moved):
        return stop
    asked = in_restart_order([member_named(topology, name) for name in moved])
    if stop := why_no_quorum_left(health, live, asked, request):
        return stop
    restarted = tuple(Restarted(x.name, s, x.up) for x in asked if x.id is not None and (s := live.get(x.id)))
    here = voters_in_sync(health)
    steps = list[Step]()
    for member in restarted:
        undo = "start it with its present release again"
        former = moved[member.host].former
        given = {"release": former, "layout": FORMER, "undo": undo}
        step = restart_step(health, live, member, here, len(steps) + 1, hands_over=False, **given)
        steps += with_wait(step, request.options.settle_s)
    plan = plan_of(health, live, inventory, request, kind=PlanKind.REVERT, steps=steps)
    notes = (
        *notes_of(health, live, restarted, here, "the former unit may be unable to write a new configuration", request),
        "the settings in zoo.cfg and the dynamic configuration stay; with the same members they behave like the former ones",
        "before you add or remove members again, run zkprov adopt",
    )
    releases = {i: str(r) for i, r in sorted(running_releases(topology).items())}
    plan = msgspec.structs.replace(plan, restarted=restarted, notes=notes, releases=releases, format=STARTING_FORMAT)
    return with_backup(plan, health, inventory)


def _why_not(health: Health, moved: Mapping[str, Layout]) -> Refusal | None:
    """Refuse if the members would run different releases, or one that cannot read the present data."""
    running = running_releases(health.topology)
    names = names_in(health.topology)
    later = {names[i]: Release.read(moved[names[i]].former) if names[i] in moved else r for i, r in running.items()}
    if unknown := tuple(f"{name}: its former release is unknown" for name, release in later.items() if release is None):
        return Refusal(
            Rule.NONE, "a former release is unknown.", unknown, (Suggestion("zkprov status", "shows all members"),)
        )
    former = {release for name, release in later.items() if name in moved}
    if others := [name for name, release in later.items() if name not in moved and {release} != former]:
        evidence = tuple(f"{name} runs {later[name]}, and was not adopted" for name in others)
        ways = (*(Suggestion(f"zkprov remove-node {name}", "") for name in others), (COMMAND, "after that"))
        return Refusal(Rule.ASK_EVERY_SERVER, "the members would run different releases.", evidence, ways)
    evidence = tuple(dict.fromkeys(_unreadable(health, set(running.values()), former)))
    if not evidence:
        return None
    ways = (
        Suggestion("zkprov backup list", "shows backups of the former release, which can read them"),
        Suggestion(COMMAND, AGAIN),
    )
    return Refusal(Rule.NONE, "the former release cannot read the present data.", evidence, ways)


def _unreadable(health: Health, running: set[Release], former: set[Release | None]) -> Iterator[str]:
    for old in former:
        for new in running:
            if old is None or (old != new and not (old.has_reconfig and may_step(old, new))):
                yield f"unknown whether {old} can read what {new} has written"
        if old is not None:
            yield from (what for what, _ in unreadable_features(health, old))
