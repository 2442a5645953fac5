"""Proves that the act of a step has taken effect. A healthy ensemble does not show that, because it was healthy before.

A start or stop command may succeed and do nothing, for example with a stale pid file. An act is done when this holds:

- start: the server answers; with a quorum, it serves and is in sync
- stop: the server does not answer, and its host shows no process
- restart: another process serves
- reboot: the host has a new boot id
- switch of the release: the server reports the new release
- new files: the host has them after the start, so no hook or script has replaced them
- move of the data: the data folders are empty
- `reconfig`: all members have the new configuration, and a server that lost its vote does not lead
- `leave`: the ledger and zkprov's files are gone

If zkprov may not see the server's process, it judges a restart by the server's uptime. ZooKeeper 3.5 reports none, and the
result then says that the restart was not checked.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.run.gates import GateFailed
from zkprov.model.survey.facts import ServerFacts, Survey

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import BaseRun

ASK_AGAIN_S = 1.0


def prove(run: BaseRun, why_not: Callable[[], GateResult | None]) -> None:
    """Returns once `why_not` returns None. Raises `GateFailed` for a failure at once, and for an unknown after the step's limit."""
    for _ in run.polls(timeout_s=run.step_limit_s, every_s=ASK_AGAIN_S):
        result = why_not()
        if result is None:
            return
        if result.verdict is Verdict.FAIL:
            break
    assert result is not None  # noqa: S101 - there is at least one poll
    raise GateFailed(result)


def prove_on(
    run: BaseRun, name: str, why_not: Callable[[ServerFacts], GateResult | None], seen: Survey | None = None
) -> ServerFacts:
    """`prove` for the server on one host. Returns the facts that prove it. `seen`: a survey after the act, to be judged first."""
    facts = seen.by_name(name) if seen is not None else None
    if facts is not None and why_not(facts) is None:
        return facts

    def survey_and_judge() -> GateResult | None:
        nonlocal facts
        facts = run.ensemble.survey([name], clients=False).servers[0]
        return why_not(facts)

    prove(run, survey_and_judge)
    assert facts is not None  # noqa: S101 - there is at least one poll
    return facts
