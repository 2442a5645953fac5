"""Describes an outcome in one line. It uses values only, so a new wording of a message changes no scenario."""

from __future__ import annotations

from tests.simulation.support.outcome import CommandOutcome
from zkprov.checks.verdict import Verdict
from zkprov.cli import CHANGES
from zkprov.engine.journal.result import Result
from zkprov.plan.run_state import State
from zkprov.reports.status.document import StatusDocument

WITHOUT_RUN = {1: "error", 2: "wrong usage", 3: "refused", 4: "not healthy", 5: "busy", 6: "out of date", 7: "stopped"}
"""Exit code → its meaning, for a command that has no result."""
AFTER_RUN = WITHOUT_RUN | {3: "unsafe", 4: "failed"}

WITH_RUN = (*CHANGES, "apply", "resume", "abort", "bootstrap", "recover", "plan")
"""The commands that show a plan or a result if they have something to do."""


def summary(outcome: CommandOutcome, members: str) -> str:
    """For example `failed at step 3: R2 newcomers; undone; members {1,2,3}`."""
    return "; ".join([*_parts(outcome), f"members {members}"])


def _parts(outcome: CommandOutcome) -> list[str]:
    if outcome.exit_code is None:
        return [f"killed{_at_step(outcome)}"]
    if outcome.status is not None:
        return _of_status(outcome.status)
    if outcome.exit_code in WITHOUT_RUN:
        if outcome.result is not None and outcome.result.exit_code:
            return _of_failed_run(outcome, outcome.result)
        rule = outcome.refusal.rule if outcome.refusal else ""
        return [_with_cause(WITHOUT_RUN[outcome.exit_code] + _at_step(outcome), rule)]
    if outcome.result is not None:
        return [str(outcome.result.state)]
    if outcome.plan is not None:
        return ["planned: " + ", ".join(step.name for step in outcome.plan.steps)]
    return ["nothing to do" if outcome.name in WITH_RUN and not outcome.events else "done"]


def _of_status(status: StatusDocument) -> list[str]:
    failing = [gate.gate for gate in status.gates if gate.verdict is Verdict.FAIL]
    parts = [_with_cause(str(status.ensemble.verdict).lower(), ", ".join(failing))]
    if status.ensemble.unfinished:
        parts.append("unfinished run")
    return parts


def _of_failed_run(outcome: CommandOutcome, result: Result) -> list[str]:
    failed = outcome.failed_step
    gate = str(failed.evidence["gate"]) if failed else ""
    parts = [_with_cause(AFTER_RUN[result.exit_code] + _at_step(outcome), gate)]
    if result.state is State.UNDONE:
        parts.append("undone")
    elif result.undone:
        parts.append("partly undone")
    elif failed:
        parts.append("not undone")
    return parts


def _at_step(outcome: CommandOutcome) -> str:
    return f" at step {outcome.step}" if outcome.step else ""


def _with_cause(what: str, cause: str) -> str:
    return f"{what}: {cause}" if cause else what
