"""What a step does before it acts: it fences the host, and records its intention while its survey is still fresh."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.checks.changes.same_state import what_changed
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.journal.event_kinds import GateBlocking
from zkprov.engine.run.gates import GateFailed
from zkprov.model.errors import InterruptedRun
from zkprov.model.text.durations import short_duration
from zkprov.plan.step import Step

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun, PlanRun
    from zkprov.hosts.host import Host


def take_fence(run: PlanRun, host: Host, step: Step) -> bool:
    """Fences the host. Returns whether an earlier attempt of this run had the fence. Raises `InterruptedRun` if the run was taken over."""
    mine = host.fence.take(run.holder)
    try:
        run.fence(step.number)
    except InterruptedRun:
        # the run may have ended elsewhere by now, so no other process would remove this fence
        if not mine:
            host.fence.release(run.holder)
        raise
    return mine


def still_fresh_after_intent(run: ActiveRun, step: Step, deadline: float, health: Health) -> bool:
    """Records that the step begins. Returns whether it may then still act on the survey in `health`.

    These writes take time on a busy machine, over a slow link or during an election. If the survey is too old after them
    (`checks.time_limits`), there is another one, which must show the same state. If it does not, the caller must begin again with the
    gates. After `deadline`, raises `GateFailed` instead.
    """
    run.record_intent(step)
    run.checkpoint()
    written = run.clock.monotonic()
    if run.gates.fresh:
        return True
    age_s = run.gates.age_s
    again = run.gates.survey_again()
    # "one quorum" needs the disks of servers that do not answer, and these are not in this survey
    stop = run.gates.first_stop([g for g in again.gates if g.gate != Gate.ONE_QUORUM or g.verdict is Verdict.FAIL])
    wrong = f"{stop.gate}: {stop.summary}" if stop else what_changed(health, again)
    # another zkprov can take the run over after the writes, so they must not be old either
    late_s = max(run.gates.age_s, run.clock.monotonic() - written)
    if not wrong and late_s > run.gates.allowed_s:
        wrong = f"another survey took {short_duration(round(late_s, 1))}; the limit is {short_duration(round(run.gates.allowed_s, 1))}"
    if not wrong:
        return True
    summary = f"recording the step took so long that the survey was {short_duration(round(age_s, 1))} old; {wrong}"
    late = GateResult(Gate.FRESH_SURVEY, Verdict.FAIL, summary, remedy="zkprov status")
    if run.clock.monotonic() > deadline:
        raise GateFailed(late)
    run.events.emit(GateBlocking(gate=late.gate, verdict=str(late.verdict), summary=late.summary))
    return False
