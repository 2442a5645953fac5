"""Reads what this machine's journal knows about the runs that `status` has to show."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

import click

from zkprov.checks.newcomers import ledger_of
from zkprov.cli.run_command import open_journal
from zkprov.model.errors import ZkprovError
from zkprov.reports.run_advice import RunsHere, fence_holders

if TYPE_CHECKING:
    from zkprov.engine.journal import Journal
    from zkprov.model.facts import Survey


def runs_here(ctx: click.Context, survey: Survey) -> RunsHere:
    """Nothing if the journal cannot be used, or if the ensemble shows no sign of a run.

    Without a member that serves, the ledger cannot show such a sign.
    """
    ledger = ledger_of(survey)
    has_open_run = ledger is not None and ledger.open_run is not None
    if has_open_run or fence_holders(survey) or not any(facts.serving for facts in survey.servers):
        with contextlib.suppress(ZkprovError), open_journal(ctx) as journal:
            return _read(journal, survey)
    return RunsHere()


def _read(journal: Journal, survey: Survey) -> RunsHere:
    from zkprov.engine.open_run import begins_without_quorum, find_open_run
    from zkprov.engine.resume.repair import can_repair, unneeded_members
    from zkprov.operations.registry import HANDLERS

    run = find_open_run(survey, journal, survey.ensemble, HANDLERS)
    if run is None:
        return RunsHere(fences=_remedies_of_fences(journal, survey))
    found = journal.step_in_hand(survey.ensemble)
    if found is None or found[0].id != run.run:
        return RunsHere(run)
    record, step = found
    if begins_without_quorum(record.kind, HANDLERS):
        return RunsHere(run, repairs=True, unneeded=record.plan.base.ids | record.plan.final.ids)
    return RunsHere(run, can_repair(record.plan, step, survey), unneeded_members(record.plan, step))


def _remedies_of_fences(journal: Journal, survey: Survey) -> dict[str, str]:
    from zkprov.engine.left_fences import last_attempt_of_ended, remedy_of_unknown_run, remedy_without_plan
    from zkprov.operations.registry import HANDLERS

    remedies = {}
    for name, holder in fence_holders(survey).items():
        if remedy := remedy_without_plan(holder, HANDLERS):
            remedies[name] = f"{remedy}: run {holder} is unfinished"
        elif last_attempt_of_ended(holder, survey, journal, HANDLERS) is None:
            remedies[name] = remedy_of_unknown_run(holder, name)
        elif ledger_of(survey) is not None:
            remedies[name] = f"zkprov abort  cleans up on {name}, where run {holder} has left its fence"
    return remedies
