"""The result of a run."""

from __future__ import annotations

import msgspec

from zkprov.ensemble.canary.numbers import Account
from zkprov.model.exit_codes import ExitCode
from zkprov.model.survey.clients import Clients
from zkprov.plan.run_state import State


class Result(msgspec.Struct, frozen=True):
    """How a run ended. `stands`: the state now. `undone`: what was undone. `next`: commands for the operator.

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
    next: tuple[str, ...] = ()
    longest_pause_s: float = 0.0
    writes: Account | None = None
    clients: Clients | None = None
    warnings: tuple[str, ...] = ()
    unchecked: tuple[str, ...] = ()
