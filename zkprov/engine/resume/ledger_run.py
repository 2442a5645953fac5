"""Decides whether an unfinished run in the ledger may be continued. If any client could have written it, a person decides."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.topology.topology import topology_of
from zkprov.engine.handler import handler_of
from zkprov.engine.preconditions.open_run import names_another_run
from zkprov.engine.preconditions.write_access import check_not_paused
from zkprov.engine.resume.run_origin import journal_version_of, same_change, why_unconfirmed
from zkprov.ensemble.ledger.store import RUN, Ledger, RunDocument
from zkprov.model.errors import BadInput, BusyError
from zkprov.model.suggestion import RESUME, STATUS, Suggestion, Verb, only_if
from zkprov.plan.bounds import Bounds, misplaced_server, out_of_bounds
from zkprov.plan.run_state import OPEN_STATES

if TYPE_CHECKING:
    from zkprov.engine.handler import Handler
    from zkprov.engine.journal.store import Journal, Run
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.survey.facts import Survey


def unfinished_run_error(run: RunDocument) -> BusyError:
    """The error for a command that must wait until this run of the ledger has ended."""
    problem = f"run {run.run} by {run.who} is unfinished (step {run.head})"
    return BusyError(problem, place=RUN, remedy=(RESUME, Verb.ABORT.suggest(purpose="ends it instead")))


def check_may_change(ledger: Ledger) -> RunDocument | None:
    """Raises `BusyError` if changes are paused, or if a run is unfinished. Returns the last run in the ledger."""
    check_not_paused(ledger)
    last_run = ledger.read_run()
    if last_run is not None and last_run.state in OPEN_STATES:
        raise unfinished_run_error(last_run)
    return last_run


class Acceptance:
    """Compares a run of the ledger with this machine's journal and inventory."""

    def __init__(self, ensemble: Ensemble, journal: Journal, handlers: Mapping[str, Handler]) -> None:
        self._ensemble = ensemble
        self._journal = journal
        self._handlers = handlers
        self.confirm: Callable[[RunDocument, str], bool] | None = None
        """Asks a person whether to continue a run, and shows why; None without a terminal."""
        self._confirmed: RunDocument | None = None

    def is_known(self, document: RunDocument, ledger: Ledger) -> bool:
        """Whether this machine's journal has the run, or only an identity with rights can have written it."""
        return self._journal.get_run(document.run) is not None or self._is_protected(ledger)

    def _is_protected(self, ledger: Ledger) -> bool:
        return ledger.is_run_trusted(self._ensemble.credentials.identities)

    def blocked_by(self, document: RunDocument, ledger: Ledger) -> BusyError:
        """The error for a run that began without a quorum, and now finds this unfinished run in the ledger.

        The command has the id of the run in the ledger, because `abort` alone would end the other one.
        """
        if self.is_known(document, ledger):
            command = Verb.ABORT.command(document.run)
        else:
            command = Verb.ABORT.command(document.run, ledger_only=True)
        abort = Suggestion(command, "ends that run first")
        return BusyError(unfinished_run_error(document).problem, place=RUN, remedy=abort)

    def accept(self, document: RunDocument, ledger: Ledger, run_id: str, verb: Verb = Verb.RESUME) -> RunDocument:
        """The run as it may be continued. `verb`: the command that asks.

        Raises `BusyError` if `run_id` names another run, and `BadInput` if the run is forged, or needs a confirmation and gets none.
        """
        if names_another_run(run_id, document.run):
            raise unfinished_run_error(document)
        if self._is_protected(ledger):
            self._check_bounds(document)
            return document

        record = self._journal.get_run(document.run)
        if from_journal := journal_version_of(document, record):
            return from_journal
        self._check_bounds(document)
        if not self._was_confirmed(document):
            self._ask_for_confirmation(document, record, run_id, verb)
            self._confirmed = document
        return document

    def _was_confirmed(self, document: RunDocument) -> bool:
        confirmed = self._confirmed
        return confirmed is not None and confirmed.run == document.run and same_change(confirmed.plan, document.plan)

    def _ask_for_confirmation(self, document: RunDocument, record: Run | None, run_id: str, verb: Verb) -> None:
        """Raises `BadInput` unless the operator has named the run, or confirms it now."""
        fits_journal = record is None or same_change(record.plan, document.plan)
        if run_id == document.run and fits_journal:
            return
        why = why_unconfirmed(document, record)
        if self.confirm is not None and self.confirm(document, why):
            return

        abort = Verb.ABORT.command(document.run, ledger_only=True)
        raise BadInput(
            f"run {document.run} by {document.who} {why}, and any client of the ensemble could have written it",
            place=RUN,
            remedy=(*only_if("you know this run", verb.command(document.run)), *only_if("not", abort)),
        )

    def why_invalid(self, document: RunDocument) -> str:
        """Why this run is forged or damaged: what it has that zkprov never writes. Empty if it is valid."""
        if document.run != document.plan.id:
            return "its id differs from the id of its plan"
        handler = self._handlers.get(document.plan.kind)
        bounds = handler.bounds if handler is not None else Bounds()
        return out_of_bounds(document.plan, document.head, document.attempt, self._ensemble.inventory, bounds)

    def _check_bounds(self, document: RunDocument) -> None:
        if flaw := self.why_invalid(document):
            abort = Verb.ABORT.suggest(purpose="ends it without touching a host")
            raise BadInput(f"zkprov did not write this run: {flaw}", place=RUN, remedy=abort)

    def without_forgeries(self, document: RunDocument, survey: Survey) -> RunDocument:
        """The run without those texts from the ledger that would be written to files on hosts.

        Raises `BadInput` if the run does not fit the inventory or the members.
        """
        plan = document.plan
        flaw = misplaced_server(plan, topology_of(survey), self._ensemble.inventory)
        try:
            plan = handler_of(plan, self._handlers).without_forgeries(plan, survey, self._ensemble.inventory)
        except ValueError as error:
            flaw = flaw or str(error)
        if flaw:
            raise BadInput(
                f"this run does not fit the ensemble: {flaw}",
                place=RUN,
                remedy=(STATUS, Verb.ABORT.suggest(ledger_only=True)),
            )
        return msgspec.structs.replace(document, plan=plan)
