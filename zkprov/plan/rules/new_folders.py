"""A new server gets no folder that a boot or a cleaner empties, unless all members have one too, or it repairs the ensemble."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.volatile_places import PlacesByHost, suggest_other_folders, volatile_evidence
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion
from zkprov.plan.plan import Plan
from zkprov.plan.rules.refusals import AGAIN
from zkprov.plan.step_kinds import StepKind

FEWEST_TOLERANT_VOTERS = 3


def with_new_folders(plan: Plan, places: PlacesByHost, command: Command) -> Plan | Blocker:
    """`places`: the volatile folders of the plan's new servers."""
    refusal = None if may_be_repair(plan) else refuse_volatile_folders(places, command)
    return refusal or plan.with_warnings(*map(str, volatile_evidence(places)))


def may_be_repair(plan: Plan) -> bool:
    """Whether it replaces a member that may be broken, or adds the voters that a rebuilt ensemble lacks."""
    joiners = {joiner.host for joiner in plan.joiners}
    replaces_broken = any(not leaver.up or leaver.host in joiners for leaver in plan.leavers)
    brings_back = plan.split is not None or any(step.kind is StepKind.RETURN for step in plan.steps)
    return replaces_broken or brings_back or 0 < len(plan.base.voters) < FEWEST_TOLERANT_VOTERS


def refuse_volatile_folders(places: PlacesByHost, command: Command) -> Blocker | None:
    unlike = {name: [place for place in of_host if not place.is_like_members] for name, of_host in places.items()}
    places = {name: of_host for name, of_host in unlike.items() if of_host}
    if not places:
        return None
    return Blocker(
        Rule.NONE,
        f"{', '.join(places)} would be set up in a folder that does not last",
        evidence=tuple(map(str, volatile_evidence(places))),
        next=(suggest_other_folders(places), Suggestion(command, AGAIN)),
        code=ExitCode.NOT_HEALTHY,
    )
