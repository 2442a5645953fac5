"""The error for a run whose configuration another client has changed."""

from __future__ import annotations

from zkprov.model.cluster.members import Members
from zkprov.model.errors import StaleError
from zkprov.model.suggestion import NarrowSuggestion
from zkprov.plan.step import Step

PLAN_AGAIN = NarrowSuggestion("zkprov abort", "then plan the change again")


def members_changed(step: Step, live: Members) -> StaleError:
    """The error to raise if `live` is no configuration that the step begins with or leads to."""
    problem = f"the members are {live} instead of {step.before}: another client changed them"
    return StaleError(problem, remedy=PLAN_AGAIN)
