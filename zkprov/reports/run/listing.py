"""The list of runs that `zkprov history` prints."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime

from zkprov.engine.journal.store import Run
from zkprov.plan.run_state import State
from zkprov.reports.text import console, table_of_names


def show_runs(runs: Sequence[Run], earlier: Mapping[str, Sequence[State]] | None = None) -> None:
    """Print a line for each run. A run that is not done has the step that it reached.

    `earlier`: run → how it had ended before its plan was applied again
    """
    if not runs:
        console().print("no runs")
        return
    earlier = earlier or {}
    rows = [_row(run, earlier.get(run.id, ())) for run in runs]
    head = ["run", "began (UTC)", "ensemble", "change", "state", "step", "by", "hosts"]
    table_of_names(console(), head, rows, right=())


def _row(run: Run, earlier_ends: Sequence[State]) -> list[str]:
    began = datetime.fromtimestamp(run.began, UTC).strftime("%Y-%m-%d %H:%M")

    # a run that was killed has no end
    state = "interrupted" if run.state is State.STOPPED and run.ended is None else str(run.state)
    if earlier_ends:
        state += f" ({' and '.join(earlier_ends)} before)"

    step = "" if run.state is State.DONE or not run.plan.steps else f"{run.head}/{len(run.plan.steps)}"
    without_host = [str(leaver.server.id) for leaver in run.plan.leavers if not leaver.host]
    hosts = " ".join(dict.fromkeys((*run.plan.hosts, *without_host)))
    return [run.id, began, run.ensemble, run.kind, state, step, run.who, hosts]
