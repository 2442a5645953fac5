"""The result of a run."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from zkprov.ensemble.canary.numbers import Account
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import Suggestions
from zkprov.model.survey.clients import Clients
from zkprov.plan.run_state import State


class Result(msgspec.Struct, frozen=True):
    """How a run ended. `stands`: the state now. `undone`: what was undone. `next`: commands for the operator.

    `longest_pause_s`: the longest write pause in the steps of the run, earlier attempts included; 0 if none was measured.
    `writes`: what became of the canary's writes; None if it wrote none.
    `clients`: their sessions and connect string after a finished change; otherwise None.
    `warnings`: clients that may be lost, but did not stop the run.
    `unchecked`: what the run could not check.
    """

    run: str
    state: State
    exit_code: ExitCode
    headline: str
    evidence: tuple[str, ...] = ()
    undone: str = ""
    stands: str = ""
    next: Suggestions = ()
    longest_pause_s: float = 0.0
    writes: Account | None = None
    clients: Clients | None = None
    warnings: tuple[str, ...] = ()
    unchecked: tuple[str, ...] = ()


class RunOutcome(NamedTuple):
    """What a kind of change says about the end of a run. The fields are those of `Result`."""

    exit_code: ExitCode
    headline: str
    evidence: tuple[str, ...] = ()
    undone: str = ""
    stands: str = ""
    next: Suggestions = ()

    def with_evidence(self, *lines: str) -> RunOutcome:
        return self._replace(evidence=(*self.evidence, *lines))

    def result_of(self, run: str, state: State) -> Result:
        return Result(
            run=run,
            state=state,
            exit_code=self.exit_code,
            headline=self.headline,
            evidence=self.evidence,
            undone=self.undone,
            stands=self.stands,
            next=self.next,
        )


def nothing_to_do(run: str, why: str, *, stands: str = "", evidence: tuple[str, ...] = ()) -> Result:
    """The result of a plan whose run need not begin."""
    return RunOutcome(ExitCode.DONE, f"nothing to do: {why}", evidence, stands=stands).result_of(run, State.DONE)
