"""Answers questions about the restarts of a plan: which have been made, and with which releases."""

from __future__ import annotations

from zkprov.model.security.sasl import SWITCHING
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind


def switches_release(plan: Plan) -> bool:
    """Whether members run another release, or another installation of it, after the plan."""
    return any(step.release for step in plan.steps)


def switches_sasl(plan: Plan) -> bool:
    """Whether it has rounds that switch SASL between servers."""
    return any(not SWITCHING.isdisjoint(step.settings) for step in plan.steps)


def target_release(plan: Plan) -> str:
    """The last release that the plan switches to; empty if there is none."""
    return next((step.release for step in reversed(plan.steps) if step.release), "")


def releases_before(plan: Plan, number: int) -> dict[int, str]:
    """Id → the release that the member runs before step `number`."""
    releases = dict(plan.releases)
    for step in plan.steps_before(number):
        if step.kind is StepKind.RESTART and step.release:
            releases[step.server] = step.release
    return releases


def former_release_of(plan: Plan, step: Step) -> str:
    """The release that the step's server ran before, if zkprov itself switches it in this step; otherwise empty."""
    if not step.release or step.definition:
        return ""
    return releases_before(plan, step.number).get(step.server, "")


def owning_step(plan: Plan, step: Step) -> Step:
    """The restart that a wait belongs to during an upgrade or downgrade; otherwise the step itself.

    If such a wait fails, the server that was restarted has failed.
    """
    if step.number <= plan.first_number or step.kind is not StepKind.SETTLE or not switches_release(plan):
        return step
    previous = plan.step_numbered(step.number - 1)
    follows_restart = previous.kind is StepKind.RESTART and previous.server == step.server
    return previous if follows_restart else step


def has_restarted_others(plan: Plan, step: Step) -> bool:
    """Whether other members were restarted before `step`, so that undoing it does not restore the former state."""
    earlier = plan.steps_before(owning_step(plan, step).number)
    only_started = {member.host for member in plan.restarted if not member.up}
    restarts = [other for other in earlier if other.kind is StepKind.RESTART and not other.only_tries_clients]
    return any(other.host not in only_started or other.files or other.release for other in restarts)


def has_stopped_no_server(plan: Plan) -> bool:
    """Whether no server may have been stopped so far."""
    return not any(step.begun for step in plan.steps)
