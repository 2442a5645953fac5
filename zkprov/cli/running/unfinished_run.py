"""Reports an unfinished run before a command shows its plan or asks a question."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

import click

from zkprov.cli.common.options import LOCK_TIMEOUT
from zkprov.cli.running.run_command import open_journal
from zkprov.model.errors import BusyError, ZkprovError
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.survey.ledger_entries import OpenRun
    from zkprov.plan.plan import Plan


def open_run_of(ctx: click.Context, ensemble: Ensemble) -> OpenRun | None:
    """The unfinished run, by the last survey and this machine's journal. None also if the journal cannot be used."""
    from zkprov.engine.admission.open_run import find_open_run
    from zkprov.operations.registry import HANDLERS

    with contextlib.suppress(ZkprovError), open_journal(ctx) as journal:
        return find_open_run(ensemble.last, journal, ensemble.inventory.ensemble, HANDLERS)
    return None


def check_journal(ctx: click.Context, ensemble: Ensemble, *, own_runs: bool = True) -> None:
    """Raises `BusyError` if this machine has an unfinished recovery, restore, or (`own_runs`) run without a quorum."""
    from zkprov.engine.admission.open_run import find_open_run, find_own_run, unfinished
    from zkprov.model.repair.recovery import UNFINISHED
    from zkprov.operations.recover.steps import unfinished_recovery
    from zkprov.operations.registry import HANDLERS

    name = ensemble.inventory.ensemble
    is_recovering = False
    begun = None
    found = None
    # a journal that cannot be used is reported when a run needs it
    with contextlib.suppress(ZkprovError), open_journal(ctx) as journal:
        is_recovering = bool(journal.documents(UNFINISHED, name))
        if own_runs and find_own_run(journal, name, HANDLERS):
            found = find_open_run(None, journal, name, HANDLERS)
        begun = unfinished_recovery(journal, name)
    if is_recovering:
        noun, command = (begun.recovery.noun, begun.recovery.command) if begun else ("recovery", "zkprov recover")
        ways = (
            f"{command}    continues it, unless the ensemble has changed",
            "zkprov abort    ends it, if it has moved no data",
        )
        raise BusyError(f"its {noun} is unfinished", place=name, remedy="\n".join(ways))
    if found is not None:
        raise unfinished(found)


def check_no_open_run(ctx: click.Context, ensemble: Ensemble, plan: Plan | None, *, runs: bool) -> None:
    """Raises `BusyError` if an unfinished run forbids the change. Prints a note about a run that does not.

    `plan`: None if there is nothing to do
    `runs`: whether the command would run the plan, and not only show it
    """
    from zkprov.checks.cluster.newcomers import ledger_of
    from zkprov.engine.admission.open_run import begins_without_quorum, unfinished
    from zkprov.ensemble.ledger.store import LOCK
    from zkprov.ensemble.lock import busy_with
    from zkprov.ensemble.write.endpoints import endpoints_of
    from zkprov.operations.registry import HANDLERS

    if open_run_of(ctx, ensemble) is None:
        return
    # the run may have ended during the last survey, or since
    survey = ensemble.survey(clients=False)
    found = open_run_of(ctx, ensemble)
    if found is None:
        return
    ledger = ledger_of(survey)
    if plan is not None and begins_without_quorum(plan.kind, HANDLERS):
        # that run may be unable to end before this repair, so only its fences count
        if _has_fenced(ctx, ensemble, found, plan):
            raise unfinished(found)
        say(f"note: {found}; resume or abort it afterwards", err=True)
    elif ledger is None and endpoints_of(survey):
        # only the journal has it, perhaps from another ensemble of the same name
        say(f"note: {found}, according to this machine's journal", err=True)
    elif ledger is None or not found.running:
        raise unfinished(found)
    elif runs and not ctx.meta.get(LOCK_TIMEOUT):
        raise busy_with(ledger.lock_holder, LOCK)
    else:
        say(f"note: {found}, and is running now", err=True)


def _has_fenced(ctx: click.Context, ensemble: Ensemble, run: OpenRun, plan: Plan) -> bool:
    """Whether `run` keeps the plan from one of its hosts."""
    from zkprov.engine.admission.open_run import idle_run_on
    from zkprov.operations.registry import HANDLERS
    from zkprov.plan.plan import START

    for name in plan.hosts:
        # the run reports a host or a journal that cannot be read
        with contextlib.suppress(ZkprovError), open_journal(ctx) as journal:
            may_start = plan.kind == START and idle_run_on(journal, run.run, name, HANDLERS)
            if not may_start and ensemble.host(name).fenced_by() == run.run:
                return True
    return False
