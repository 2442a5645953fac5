"""Quotes what servers have logged, for a wait that has run out of time."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from zkprov.checks.cluster.server_failure import evidence_of
from zkprov.checks.verdict import Evidence, GateResult
from zkprov.ensemble.surveys.host_answers import is_alive
from zkprov.ensemble.surveys.host_files import read_failure
from zkprov.system.tasks import at_once

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import PlanRun

MOST_LOGS = 3


def logged_causes(run: PlanRun, names: Sequence[str]) -> list[Evidence]:
    """The first failure that each of these servers has logged during the current step."""
    ensemble = run.ensemble

    def quote(name: str) -> list[Evidence]:
        failure = read_failure(ensemble, name, run.step_began_at)
        if failure is None or not failure.is_recent:
            return []
        return [Evidence(name, line) for line in evidence_of(failure, ensemble.inventory_host(name))]

    return [line for lines in at_once(ensemble.tasks, quote, names[:MOST_LOGS]) for line in lines]


def suspects_of(run: PlanRun, gate: GateResult) -> list[str]:
    """The servers that the gate names, otherwise those of the step. A silent host is left out: it would delay the undo."""
    step = run.current_step
    named = [evidence.server for evidence in gate.evidence if run.ensemble.inventory.host(evidence.server)]
    of_step = [name for name in (step.host, *step.hosts) if run.ensemble.inventory.host(name)]
    survey = run.judged_survey
    return [name for name in dict.fromkeys(named or of_step) if survey is None or is_alive(survey, name)]
