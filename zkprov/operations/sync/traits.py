"""The traits of a sync as a whole. While it runs, each of its parts has the traits of its own kind."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.model.suggestion import Command, Verb
from zkprov.plan.commands import season_option
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan
from zkprov.plan.traits import Permit, Traits

COMMAND = Verb.SYNC.command()


def sync_command(dead: Mapping[int, str]) -> Command:
    """`dead`: see `Options`."""
    return Verb.SYNC.command(dead=[f"{server_id}={why}" for server_id, why in dead.items()])


def _downgrades(plan: Plan) -> bool:
    return any(part.kind == PlanKind.DOWNGRADE for part in plan.parts)


def _sync(plan: Plan) -> Command:
    accepted = sorted(plan.options.accepted)
    command = sync_command(plan.options.dead)
    return command.with_options(allow_downgrade=_downgrades(plan), season=season_option(plan), accept=accepted)


SYNC = Traits(
    plain_command=_sync,
    permits=Permit.SWITCH_RELEASE | Permit.WRITE_DROP_IN | Permit.REMOVE_DROP_IN | Permit.CHANGE_SECURITY,
)
