"""Makes the report of a run from its record and its events. Pure.

A journal of an older release lacks some events. The report then has what is there.
"""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.engine.journal.events import Event, rfc3339
from zkprov.engine.journal.store import Run
from zkprov.model.text.durations import short_duration
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import State
from zkprov.reports.run.document import Artifact, Attempt, Ending, GateCounts, RunReport, StepRow, Tone, milliseconds
from zkprov.reports.run.events import Reader
from zkprov.reports.run.reboots import reboots_of

TONES = {State.DONE: Tone.GOOD, State.UNDONE: Tone.WARNING, State.ABORTED: Tone.WARNING, State.STOPPED: Tone.BAD}

MOVED = (" moved to ", " is at ")
"""What events say of data that was moved aside; the second is in older journals."""


def run_report(run: Run, events: Sequence[Event], journal: str) -> RunReport:
    """The report. `journal`: the path of the journal."""
    read = Reader(run.plan)
    for event in events:
        read.take(event)
    read.close(run.state is State.RUNNING)
    plan = run.plan
    options = run.plan.options
    attempts = [a.build() for a in read.attempts]
    steps = [_step(plan, n, read) for n in range(1, len(plan.steps) + 1)]
    pauses = read.pauses
    measured = [t.pause_s for s in steps for t in s.tries if t.pause_s is not None] + [p.lasted_s for p in pauses]
    began = attempts[0].began if attempts else rfc3339(run.began)
    ended = attempts[-1].ended if attempts else rfc3339(run.ended or run.began)
    carried_out = list(dict.fromkeys(a.who for a in attempts if a.who)) or [run.who]
    pause_s = max(measured, default=None)
    return RunReport(
        run=run.id,
        ensemble=run.ensemble,
        kind=run.kind,
        state=str(run.state),
        tone=TONES.get(run.state, Tone.OPEN),
        verdict=_verdict(run, attempts, steps, pause_s),
        began=began,
        ended=ended,
        took_s=round(sum(a.took_s for a in attempts), 3),
        planned_by=plan.made_by,
        planned_at=rfc3339(plan.made_at),
        carried_out_by=carried_out,
        reason=options.reason,
        overrides=dict(options.overrides),
        options=options,
        zkprov=plan.zkprov,
        list_before=str(plan.base),
        list_after=str(plan.final),
        base_version=plan.base.version_hex,
        states_proved=plan.states_proved,
        notes=[*plan.notes, *(f"not checked: {text}" for text in plan.unchecked)],
        pause_s=pause_s,
        attempts=attempts,
        steps=steps,
        moments=read.moments,
        moments_told=read.has_moments,
        pauses=pauses,
        gates=[GateCounts(g, p, h, read.said.get(g, "")) for g, (p, h) in read.gates.items()],
        stops=read.stops,
        happenings=read.happenings,
        artifacts=_artifacts(run, read, journal),
        events=len(events),
        reboots=reboots_of(events),
        names={s.id: plan.name_of(s.id) for s in (*plan.base.servers, *plan.final.servers)},
    )


def _step(plan: Plan, number: int, read: Reader) -> StepRow:
    step = plan.steps[number - 1]
    tries = read.tries.get(number, [])
    last = tries[-1] if tries else None
    return StepRow(
        number=number,
        name=step.name,
        title=step.title,
        server=step.server,
        host=step.host,
        list_after=str(step.after),
        proof=step.proof,
        may_fail_after=step.spare_after,
        ending=last.ending if last else Ending.NOT_REACHED,
        said=last.said if last else "",
        tasks=read.tasks.get(number, 0),
        tries=tries,
    )


def _verdict(run: Run, attempts: Sequence[Attempt], steps: Sequence[StepRow], pause_s: float | None) -> str:
    """The outcome in one sentence."""
    if not steps:
        return _of_no_steps(run, attempts)
    done = sum(s.ending is Ending.DONE for s in steps)
    last = attempts[-1] if attempts else None
    took = short_duration(round(sum(a.took_s for a in attempts), 1))
    more = f", in {len(attempts)} attempts" if len(attempts) > 1 else ""
    headline = (last.headline if last else "").rstrip(".")
    reason = f": {headline}" if headline else ""
    in_hand = next((s for s in steps if s.ending in (Ending.IN_HAND, Ending.CUT_OFF, Ending.FAILED)), None)
    where = f" at step {in_hand.number} ({in_hand.title})" if in_hand else f" before step {min(run.head, len(steps))}"
    match run.state:
        case State.DONE:
            pause = f"; longest write pause {milliseconds(pause_s)}" if pause_s else ""
            every = "its only step" if done == 1 else f"all {done} steps"
            all_of = every if done == len(steps) else f"{done} of {len(steps)} steps"
            return f"Done: {run.kind} on {run.ensemble}, {all_of}, {took}{more}{pause}."
        case State.UNDONE:
            return f"Not done{reason}. What was begun has been undone."
        case State.ABORTED:
            left = (last.undone or last.stands) if last else ""
            became = f"; {left.rstrip('.')}" if left else ""
            return f"Aborted{where}; {done} of {len(steps)} steps were done{more}{became}."
        case State.STOPPED:
            why = f": {in_hand.said.rstrip('.')}" if in_hand is not None and in_hand.said else ""
            return f"Stopped{where}{more}{why}. To continue: zkprov resume"
        case State.RUNNING:
            return f"Unfinished{where}: it is still running, or it was killed. After 10 s, zkprov status shows which"


def _of_no_steps(run: Run, attempts: Sequence[Attempt]) -> str:
    """The outcome of a run without steps: `grant`, `recover` or `restore`."""
    last = attempts[-1] if attempts else None
    reason = f": {last.headline.rstrip('.')}" if last and last.headline else ""
    match run.state:
        case State.DONE:
            return f"Done: {run.kind} on {run.ensemble}."
        case State.RUNNING:
            return "Unfinished: it is still running, or it was killed. Repeat the command to complete it."
        case State.STOPPED:
            return f"Unfinished{reason}. Repeat the command to complete it."
        case _:
            return f"Aborted{reason}."


def _artifacts(run: Run, read: Reader, journal: str) -> list[Artifact]:
    found = [
        Artifact("journal, with every event", journal, f"zkprov history {run.id}"),
        Artifact("this report as JSON", "", f"zkprov report {run.id} --output json"),
        Artifact("inventory", run.inventory),
    ]
    if run.plan.steps:
        found.insert(2, Artifact("plan and progress, in the ensemble until the next run", "/zkprov/run"))
    found += [Artifact("backup", name, "zkprov backup list") for name in dict.fromkeys(read.backups) if name]
    kept = [h.what for h in read.happenings if h.kind in ("act", "undo") and any(words in h.what for words in MOVED)]
    return found + [Artifact("moved, not deleted", what) for what in dict.fromkeys(kept)]
