"""The result of a change of many ensembles, as a document and as one table; and the
progress of its runs on stderr.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Collection, Mapping, Sequence, Set
from typing import TYPE_CHECKING

import msgspec

from zkprov.engine.journal.event_kinds import Fixing, RunEnded, StepBegun, StepDone, StepFailed, Undoing
from zkprov.live.line import LiveLine
from zkprov.model.inventory.sources import ensemble_options
from zkprov.model.survey.clients import Clients, client_lines
from zkprov.operations.fleet.change import NOT_BEGUN, EnsembleResult, Planned
from zkprov.plan.plan import Plan, Refusal
from zkprov.reports.activities import RunActivity
from zkprov.reports.ci_account import MEANINGS
from zkprov.reports.text import console, labelled, table
from zkprov.reports.words import counted, step_label, wrapped

if TYPE_CHECKING:
    from zkprov.engine.journal.events import Event

NOT_BEGUN_WORD = "not begun"


class EndRow(msgspec.Struct, frozen=True):
    """One ensemble. `outcome`: done, nothing to do, planned, not begun, or what its exit code means. `exit_code` None: not begun.

    `run`: its run's id, for `zkprov history`. `plan`: what was approved, `refusal` why there is none.
    `clients`: their sessions after a finished change. `warnings`, `unchecked`: as in the result of its run.
    """

    ensemble: str
    outcome: str
    exit_code: int | None
    took_s: float
    run: str
    headline: str
    next: list[str]
    plan: Plan | None = None
    refusal: Refusal | None = None
    clients: Clients | None = None
    warnings: tuple[str, ...] = ()
    unchecked: tuple[str, ...] = ()


class FleetChangeDocument(msgspec.Struct, frozen=True):
    """A change of many ensembles, in the order in which they ended, those that were not begun last. `command`: restart, backup create, …"""

    command: str
    inventory: str
    exit_code: int
    took_s: float
    ensembles: list[EndRow]
    next: list[str] = []
    left_out: list[str] = []
    format: int = 1


def rows_of(
    names: Sequence[str],
    ends: Sequence[EnsembleResult],
    planned: Mapping[str, Planned],
    inventory: str,
    *,
    dry: bool = False,
) -> list[EndRow]:
    """`ends`: the results of the ensembles that were begun. `dry`: whether only plans were asked for."""
    rows = []
    begun = {end.ensemble for end in ends}
    for end in (*ends, *(EnsembleResult(n, NOT_BEGUN) for n in names if n not in begun)):
        of = planned.get(end.ensemble, Planned(end.ensemble, 0))
        headline = end.headline or of.headline
        following = end.next or of.next
        code: int | None = end.code
        if end.code == NOT_BEGUN:
            code = of.code if dry else None
            word = (
                ("planned" if of.plan else "nothing to do" if not of.code else _word(of.code))
                if dry
                else NOT_BEGUN_WORD
            )
        else:
            word = "nothing to do" if not end.code and headline == "nothing to do" else _word(end.code)
        commands = [_of_one(text, end.ensemble, inventory) for text in following] if code else []
        ending = (end.ensemble, word, code, end.took_s, end.run, headline, commands)
        rows.append(EndRow(*ending, of.plan, of.refusal, end.clients, end.warnings, end.unchecked))
    return rows


def _word(code: int) -> str:
    return MEANINGS.get(code, "failed")


def _of_one(command: str, ensemble: str, inventory: str) -> str:
    """The command for one ensemble of the inventory. Text that is not a command of zkprov stays as it is."""
    if not command.startswith("zkprov ") or " -E " in command:
        return command
    verb, _, what = command.partition("  ")
    return f"{verb} {ensemble_options(inventory, ensemble)}" + (f"  {what.strip()}" if what else "")


def show_planned(
    planned: Sequence[Planned], canaries: Set[str], left: Set[str], not_begun: Sequence[str], inventory: str
) -> None:
    """Print every plan, then the order.

    `left`: hosts that are in no ensemble. `not_begun`: ensembles that will not be begun,
    because another one has no plan.
    """
    from zkprov.reports.plan import show_plan
    from zkprov.reports.text import show_refusal

    out = console()
    for one in planned:
        if one.plan is not None:
            show_plan(one.plan)
            out.print()
        elif one.refusal is not None:
            console(err=True).print(f"{one.ensemble}:", style="bold")
            following = tuple((_of_one(c, one.ensemble, inventory), what) for c, what in one.refusal.next)
            show_refusal(msgspec.structs.replace(one.refusal, next=following))
    rows = []
    for number, one in enumerate(planned, 1):
        what = f"{one.headline}" if not one.code else f"no plan (exit {one.code}): {one.headline}"
        turn = "canary ensemble" if one.ensemble in canaries else ""
        if one.ensemble in not_begun:
            turn = "not started"
        rows.append([number, one.ensemble, turn, what])
    table(out, ["#", "ensemble", "order", "change"], rows)
    if left:
        out.print(f"note  hosts in no ensemble, not changed: {', '.join(sorted(left)[:8])}")


def show_ends(document: FleetChangeDocument) -> None:
    out = console()
    out.print()
    rows = []
    for row in document.ensembles:
        code = "-" if row.exit_code is None else row.exit_code
        took = f"{row.took_s:.1f} s" if row.took_s else "-"
        why = "" if row.outcome in ("done", "nothing to do", NOT_BEGUN_WORD) else row.headline
        rows.append([row.ensemble, row.outcome, code, took, row.run or "-", why])
    counts = Counter(row.outcome for row in document.ensembles)
    summary = ", ".join(f"{count} {outcome}" for outcome, count in counts.items())
    out.print(f"{document.command} of {counted(len(document.ensembles), 'ensemble')}: {summary}", style="bold")
    table(out, ["ensemble", "outcome", "exit", "time", "run", "why"], rows, right=(2, 3))
    finished = [(row.ensemble, row.clients) for row in document.ensembles if row.clients]
    labelled(out, [(name, text) for name, clients in finished for _, text in client_lines(clients)])
    labelled(out, [("warning", f"{row.ensemble}: {text}") for row in document.ensembles for text in row.warnings])
    labelled(out, [("unknown", f"{row.ensemble}: {text}") for row in document.ensembles for text in row.unchecked])
    steps = [f"{row.ensemble}: {row.next[0]}" for row in document.ensembles if row.next]
    labelled(out, [("next", step) for step in (*steps[:8], *document.next)])


class FleetProgress(LiveLine):
    """Shows the events of many runs, and below them a row for each ensemble that is being changed."""

    def __init__(self) -> None:
        super().__init__()
        self._out = console(err=True)
        self._runs: dict[str, RunActivity] = {}
        self._hosts: dict[str, str] = {}

    def running(self, ensembles: Collection[str]) -> None:
        """Sets the ensembles whose processes run. A process may work for a while before its first event."""
        now = time.monotonic()
        self._runs = {name: self._runs.get(name) or RunActivity("working", now) for name in ensembles}
        self._show_runs()

    def __call__(self, ensemble: str, event: Event) -> None:
        if ensemble in self._runs:
            self._runs[ensemble].take(event, time.monotonic())
            self._show_runs()
        host = self._hosts.get(ensemble, "")
        match event.body:
            case StepBegun() as begun:
                self._hosts[ensemble] = begun.host
            case StepDone() as done:
                step = step_label(done.step, host)
                self._line(f"{ensemble}  {event.step:>2} {step:<14} {done.took_s!s:>6} s  {done.said}")
            case StepFailed() as failed:
                step = step_label(failed.step, host if failed.host is msgspec.UNSET else failed.host)
                self._line(f"{ensemble}  {event.step:>2} {step:<14}   FAILED  {failed.why}")
            case Undoing(what=what):
                self._line(f"{ensemble}     undone: {what}")
            case Fixing(what=what):
                self._line(f"{ensemble}     {what}")
            case RunEnded(headline=headline):
                self._line(f"{ensemble}  {headline}")

    def _show_runs(self) -> None:
        self.show(*(run.activity.within(name) for name, run in self._runs.items()))

    def _line(self, text: str) -> None:
        for line in wrapped(text, self._out.width, "", " " * 6):
            self._out.print(line, soft_wrap=True)
