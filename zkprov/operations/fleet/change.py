"""Changes many ensembles. Each has its own zkprov process, which plans, and later runs the approved plan."""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections.abc import Callable, Collection, Sequence
from pathlib import Path

import msgspec

from zkprov.engine.child_process import GIVE_UP_S, Child, end_all
from zkprov.engine.journal.events import Event
from zkprov.model.errors import BadInput
from zkprov.model.survey.clients import Clients
from zkprov.operations.fleet.plan import FleetOptions, may_begin
from zkprov.plan.plan import Plan, Refusal

EVERY_S = 0.05
NOT_BEGUN = -1


class Planned(msgspec.Struct, frozen=True):
    """The plan for one ensemble. `code`: 0 if there is a `plan`, saved in `file`, or nothing to do."""

    ensemble: str
    code: int
    plan: Plan | None = None
    file: str = ""
    refusal: Refusal | None = None
    headline: str = ""
    next: tuple[str, ...] = ()


class EnsembleResult(msgspec.Struct, frozen=True):
    """The result for one ensemble. `code`: the exit code; −1 if it was not started. `run`: the id of its run, if there was one."""

    ensemble: str
    code: int
    took_s: float = 0.0
    run: str = ""
    headline: str = ""
    next: tuple[str, ...] = ()
    clients: Clients | None = None
    warnings: tuple[str, ...] = ()
    unchecked: tuple[str, ...] = ()


class Fleet(contextlib.AbstractContextManager["Fleet"]):
    """The zkprov processes of one change. They write to the private `folder`. Use it with `with`."""

    def __init__(self, folder: Path, stop: threading.Event) -> None:
        self._folder = folder
        self._stop = stop
        self._children: list[Child] = []
        self.until: float | None = None
        """When nobody is begun any more; seconds since 1970."""
        self.on_event: Callable[[str, Event], None] = lambda _ensemble, _event: None
        self.on_running: Callable[[Collection[str]], None] = lambda _ensembles: None
        """Is called repeatedly with the ensembles whose processes run."""

    def __exit__(self, *_: object) -> None:
        end_all([child for child in self._children if child.code is None])

    def _start(self, name: str, arguments: Sequence[str]) -> Child:
        child = Child(arguments, self._folder / f"{len(self._children)}", name)
        self._children.append(child)
        return child

    def plans(self, names: Sequence[str], arguments: Callable[[str, Path], list[str]]) -> dict[str, Planned]:
        """Plan for each ensemble, some at once. Raises `BadInput` as soon as one process reports wrong usage.

        `arguments`: makes the command line from the ensemble and the file for its plan
        """
        waiting = list(names)
        running = dict[str, Child]()
        files = {name: self._folder / f"plan-{number}.json" for number, name in enumerate(names)}
        planned: dict[str, Planned] = {}
        while waiting or running:
            while waiting and len(running) < max(2, os.cpu_count() or 1):
                name = waiting.pop(0)
                running[name] = self._start(name, arguments(name, files[name]))
            time.sleep(EVERY_S)
            for name, child in [(n, c) for n, c in running.items() if c.code is not None]:
                del running[name]
                planned[name] = _plan_result(name, child, files[name])
                if child.code == 2:
                    what = planned[name].headline.removeprefix("error: ")
                    remedy = "; ".join(planned[name].next) or "leave it out with --limit; nothing was changed"
                    raise BadInput(what, place=name, remedy=remedy)
        return {name: planned[name] for name in names}

    def carry_out(
        self,
        canaries: Sequence[str],
        others: Sequence[str],
        options: FleetOptions,
        arguments: Callable[[str, Path], list[str]],
        planned: dict[str, Planned] | None = None,
    ) -> list[EnsembleResult]:
        """Run the change on all ensembles that may be started. Returns their results in the order in which they ended.

        `arguments`: makes the command line from the ensemble and the file for its events
        `planned`: an ensemble without a plan ends with the exit code of its planning, when it is its turn
        """
        ends: list[EnsembleResult] = []
        running: dict[str, Child] = {}
        told_at = 0.0
        while True:
            ended = {end.ensemble: end.code for end in ends}
            if self._stop.is_set() and not told_at:
                told_at = time.monotonic()
                for child in running.values():
                    child.stop()
            if told_at and time.monotonic() > told_at + GIVE_UP_S:
                for child in running.values():
                    child.kill()
            late = self.until is not None and time.time() >= self.until
            begin = () if told_at or late else may_begin(canaries, others, ended, running.keys(), options)
            for name in begin:
                of = planned[name] if planned is not None else None
                if of is not None and (of.code or of.plan is None):
                    ends.append(EnsembleResult(name, of.code, headline=of.headline, next=of.next))
                else:
                    events = self._folder / f"{len(self._children)}" / "events"
                    try:
                        running[name] = self._start(name, arguments(name, events))
                    except BadInput as error:
                        ends.append(EnsembleResult(name, 1, headline=str(error), next=(error.remedy,)))
            self.on_running(tuple(running))
            if not running and not begin:
                return ends
            if running:
                time.sleep(EVERY_S)
            for name, child in list(running.items()):
                over = child.code is not None
                for event in child.events():
                    self.on_event(name, event)
                if over:
                    del running[name]
                    ends.append(_result_of(name, child))


def _plan_result(name: str, child: Child, file: Path) -> Planned:
    said = child.said()
    code = child.code or 0
    if said.refusal is not None or code:
        headline, following = _why_failed(child)
        return Planned(name, code, refusal=said.refusal, headline=headline, next=following)
    if said.plan is None or not said.plan.steps:
        return Planned(name, 0, headline="nothing to do")
    return Planned(name, 0, said.plan, str(file), headline=f"{len(said.plan.steps)} steps")


def _result_of(name: str, child: Child) -> EnsembleResult:
    said = child.said()
    code = child.code or 0
    took = round(child.took_s, 1)
    if child.killed_by:
        what = f"ended by signal {child.killed_by}; its run is unfinished"
        return EnsembleResult(name, 7, took, headline=what, next=("zkprov resume",))
    if (result := said.result) is not None:
        return EnsembleResult(
            name,
            code,
            took,
            result.run,
            result.headline,
            result.next,
            result.clients,
            result.warnings,
            result.unchecked,
        )
    headline, following = _why_failed(child) if said.refusal is not None or code else ("done", ())
    return EnsembleResult(name, code, took, headline=headline, next=following)


def _why_failed(child: Child) -> tuple[str, tuple[str, ...]]:
    refusal = child.said().refusal
    if refusal is None:
        return child.complaint()
    return str(refusal), tuple(command or what for command, what in refusal.next)
