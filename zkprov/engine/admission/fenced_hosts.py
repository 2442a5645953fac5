"""Refuses a plan while another run has the fence of one of its hosts."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Protocol

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.engine.admission.left_fences import continuation_without_plan, holder_after_release, remedy_of_unknown_run
from zkprov.engine.admission.open_run import find_open_run, open_run_error
from zkprov.engine.handler import Handler
from zkprov.engine.run.active_run import RunContext
from zkprov.model.errors import BusyError, ZkprovError
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.plan.plan import Plan
from zkprov.system.tasks import at_once


class _Runner(RunContext, Protocol):
    handlers: Mapping[str, Handler]


def check_no_other_fence(runner: _Runner, plan: Plan) -> None:
    """Raises `BusyError` if another run has a host of the plan. The fence of a run that has ended is removed."""
    holders = at_once(runner.ensemble.tasks, partial(_read_fence_holder, runner, plan), plan.hosts)
    for name, holder in zip(plan.hosts, holders, strict=True):
        if holder is not None and holder != plan.id:
            raise _fenced_host_error(runner, name, holder)


def _read_fence_holder(runner: _Runner, plan: Plan, name: str) -> str | None:
    """The id of the run that has the fence of this host; None if there is none."""
    ensemble = runner.ensemble
    try:
        return holder_after_release(ensemble.host(name), ensemble.surveys.last, runner.journal, runner.handlers)
    except ZkprovError:
        if plan.may_be_silent(name):
            return None
        raise


def _fenced_host_error(runner: _Runner, name: str, holder: str) -> BusyError:
    """The error for a host that has the fence of run `holder`."""
    if continuation := continuation_without_plan(holder, runner.handlers):
        return BusyError(f"run {holder} is unfinished", place=name, remedy=continuation)

    survey = runner.ensemble.survey()  # the run may have begun after the last survey
    open_run = find_open_run(survey, runner.journal, runner.ensemble.inventory.ensemble, runner.handlers)
    if open_run is None and ledger_of(survey) is not None:
        problem = f"run {holder} blocks this host, but the ensemble has no unfinished run"
        return BusyError(problem, place=name, remedy=remedy_of_unknown_run(holder, name))
    if open_run is None or open_run.run != holder:
        open_run = OpenRun(holder, step=0)
    return open_run_error(open_run, name)
