"""Finds the cause of a failed start as `status` does, unless the server's log has told it."""

from __future__ import annotations

from typing import NamedTuple

from zkprov.checks.causes.cause import Cause, CauseKind, Cure
from zkprov.checks.cluster.server_failure import DAMAGED
from zkprov.checks.copies.refill import suggest_refill
from zkprov.checks.topology.server_reports import leads
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.causes import Inquiry, can_ask_about
from zkprov.model.host.server_failure import FailureKind, ServerFailure
from zkprov.model.host.start_facts import ROUTINE
from zkprov.model.suggestion import ABORT, Suggestions, Verb

CAUSE_S = 30.0
"""How long the search may delay the undo."""
_MAY_BE_DAMAGE = DAMAGED | {FailureKind.TOO_LARGE}
_NO_NEWS = frozenset(
    {
        CauseKind.EMPTY_DISK,
        CauseKind.LOGGED_ERROR,
        CauseKind.STOPPED,
        CauseKind.STARTING,
        CauseKind.PENDING,
        CauseKind.UNKNOWN,
    }
)
"""The causes that add nothing to the report of a failed start."""


class Explanation(NamedTuple):
    text: str
    next: Suggestions


def explain_failed_start(
    ensemble: Ensemble, name: str, logged: ServerFailure | None, then: Suggestions = ()
) -> Explanation | None:
    """Finds out why a server has not started.

    None if nothing is known beyond `logged`. `then`: the commands that try again after a correction.
    """
    # only the data can confirm a damage that the log reports
    if logged is not None and logged.is_decisive and logged.kind not in _MAY_BE_DAMAGE:
        return None
    topology = topology_of(ensemble.surveys.take_once())
    facts = topology.survey.by_name(name)
    if facts is None or facts.serving or not can_ask_about(ensemble, topology, facts):
        return None

    inquiry = Inquiry(ensemble, topology, facts, ROUTINE)
    inquiry.wait_until(ensemble.clock.monotonic() + CAUSE_S)
    cause = inquiry.cause
    if cause is None or cause.kind in _NO_NEWS:
        return None
    return Explanation(cause.text, _way_on(topology, name, cause, then))


def _way_on(topology: Topology, name: str, cause: Cause, then: Suggestions) -> Suggestions:
    if cause.cure is not Cure.NEW_DATA:
        return (*cause.correction, *then) if cause.correction else ()
    if any(map(leads, topology.members)):
        return (ABORT, *suggest_refill(topology, name))
    return (Verb.STATUS.suggest(purpose="shows the way to a quorum"),)
