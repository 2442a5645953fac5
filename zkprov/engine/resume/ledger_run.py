"""Decides whether an unfinished run in the ledger may be continued. If any client could have written it, a person decides."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.cluster.topology import topology_of
from zkprov.engine.handler import handler_of
from zkprov.engine.resume.run_origin import as_recorded, same_change, why_unconfirmed
from zkprov.ensemble.ledger.store import RUN, Ledger, RunDocument
from zkprov.model.errors import BadInput, BusyError
from zkprov.model.text.shell import shell_command
from zkprov.plan.bounds import Bounds, misplaced_server, out_of_bounds

if TYPE_CHECKING:
    from zkprov.engine.handler import Handler
    from zkprov.engine.journal.store import Journal
    from zkprov.ensemble.ensemble import Ensemble


def already_unfinished(run: RunDocument) -> BusyError:
    what = f"run {run.run} by {run.who} is unfinished (step {run.head})"
    return BusyError(what, place="/zkprov/run", remedy="zkprov resume\nzkprov abort    ends it instead")


class Acceptance:
    """Compares a run of the ledger with this machine's journal and inventory."""

    def __init__(self, ensemble: Ensemble, journal: Journal, handlers: Mapping[str, Handler]) -> None:
        self._ensemble = ensemble
        self._journal = journal
        self._handlers = handlers
        self.confirm: Callable[[RunDocument, str], bool] | None = None
        """Asks a person whether to continue a run, and shows why; None without a terminal."""
        self._confirmed: RunDocument | None = None

    def is_known(self, found: RunDocument, ledger: Ledger) -> bool:
        """Whether this machine's journal has the run, or only an identity with rights can have written it."""
        return self._journal.get_run(found.run) is not None or ledger.is_protected(self._ensemble.identities)

    def blocked_by(self, found: RunDocument, ledger: Ledger) -> BusyError:
        """The error for a run that began without a quorum, and now finds the unfinished run `found` in the ledger.

        The command names `found`, because `abort` alone would end the other one.
        """
        is_known = self.is_known(found, ledger)
        abort = shell_command("zkprov abort {}" if is_known else "zkprov abort --ledger-only {}", found.run)
        remedy = f"{abort}    ends that run first"
        return BusyError(already_unfinished(found).problem, place=RUN, remedy=remedy)

    def accept(self, found: RunDocument, ledger: Ledger, only: str) -> RunDocument:
        """The run as it may be continued. Raises `BusyError` if it is not `only`, `BadInput` if nobody has confirmed it."""
        if only not in ("", found.run):
            raise already_unfinished(found)
        if ledger.is_protected(self._ensemble.identities):
            return self._within_bounds(found)
        recorded = self._journal.get_run(found.run)
        if (ours := as_recorded(found, recorded)) is not None:
            return ours
        self._within_bounds(found)
        confirmed = self._confirmed
        if confirmed is not None and confirmed.run == found.run and same_change(confirmed.plan, found.plan):
            return found
        why = why_unconfirmed(found, recorded)
        named = only == found.run and (recorded is None or same_change(recorded.plan, found.plan))
        if not named and (self.confirm is None or not self.confirm(found, why)):
            inventory = self._ensemble.inventory
            words = inventory.path, inventory.ensemble, found.run
            resume = shell_command("zkprov -i {:text} -E {:text} resume {}", *words)
            abort = shell_command("zkprov -i {:text} -E {:text} abort --ledger-only {}", *words)
            raise BadInput(
                f"run {found.run} by {found.who} {why}, and any client of the ensemble could have written it",
                place=RUN,
                remedy=f"if you know this run: {resume}; if not: {abort}",
            )
        self._confirmed = found
        return found

    def flaw(self, found: RunDocument) -> str:
        """Why no zkprov can have written this run; empty if one can."""
        if found.run != found.plan.id:
            return "its id differs from the id of its plan"
        handler = self._handlers.get(found.plan.kind)
        bounds = handler.bounds if handler is not None else Bounds()
        return out_of_bounds(found.plan, found.head, found.attempt, self._ensemble.inventory, bounds)

    def _within_bounds(self, found: RunDocument) -> RunDocument:
        if flaw := self.flaw(found):
            raise BadInput(
                f"zkprov did not write this run: {flaw}",
                place=RUN,
                remedy="zkprov abort  ends it without touching a host",
            )
        return found

    def restrict(self, found: RunDocument) -> RunDocument:
        """The run without text from the ledger for files on hosts. Raises `BadInput` if it does not fit the inventory or the members."""
        plan = found.plan
        survey = self._ensemble.last or self._ensemble.survey()
        flaw = misplaced_server(plan, topology_of(survey), self._ensemble.inventory)
        try:
            plan = handler_of(plan, self._handlers).without_forgeries(plan, survey, self._ensemble.inventory)
        except ValueError as error:
            flaw = flaw or str(error)
        if flaw:
            raise BadInput(
                f"this run does not fit the ensemble: {flaw}",
                place=RUN,
                remedy="zkprov status\nzkprov abort --ledger-only",
            )
        return msgspec.structs.replace(found, plan=plan)
