"""Answers a runbook's request for approval: in this machine's journal if it has the run, otherwise in the ledger."""

from __future__ import annotations

import sys
import time
from collections.abc import Sequence
from typing import NamedTuple

from zkprov.cli.common.confirm import agrees
from zkprov.cli.common.output import warn
from zkprov.cli.common.suggested import with_typed_target
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.approvals import ApprovalEntry
from zkprov.ensemble.write.write_session import open_ledger
from zkprov.model.approval import Approval, ApprovalRequest
from zkprov.model.errors import BadInput, BusyError, StaleError
from zkprov.model.suggestion import Suggestion, Verb
from zkprov.reports.terminal import say
from zkprov.runbooks.approval_request import request_heading, request_lines
from zkprov.runbooks.commands import command_to_type
from zkprov.runbooks.record import Records, RunbookRecord, StepRecord
from zkprov.runbooks.shared_request import OpenLedger, SharedRequest
from zkprov.runbooks.verbs import Approvers
from zkprov.system.clock import SystemClock


class ApprovalChoice(NamedTuple):
    """What the operator wants to answer. `dry_run`: only show the request."""

    who: str
    yes: bool
    reason: str
    dry_run: bool

    def to(self, run: str, step: str, request_id: str) -> Approval:
        return Approval(run, step, self.who, time.time(), self.yes, self.reason, request_id)


class Wanted(NamedTuple):
    """Which request the operator has named. An empty field fits every request."""

    request: str = ""
    run: str = ""
    runbook: str = ""
    step: str = ""

    def fits(self, request: ApprovalRequest) -> bool:
        values = (request.id, request.run, request.runbook, request.step)
        return all(wanted in ("", value) for wanted, value in zip(self, values, strict=True))


def answer_in_journal(
    records: Records, record: RunbookRecord, wanted: Wanted, answer: ApprovalChoice, open_access: OpenLedger
) -> None:
    """Show the request, and answer it. If the request is in the ledger, the answer is written there too.

    Raises `BadInput` if the step does not wait or has an answer, and `StaleError` for an old request.
    """
    status = Suggestion(command_to_type(Verb.RUNBOOK_STATUS.command(), records.journal.path))
    step = wanted.step or record.steps[record.shown_position - 1].name
    first = records.approval(record.id, step)
    if not record.awaits_approval(step):
        problem = f"no run {record.id} waits for {step!r}"
        if first is not None:
            problem += f"; it was already {first.verdict} by {first.who}"
        raise BadInput(problem, place=str(records.journal.path), remedy=status)
    request = record.step(step).request
    _check_can_answer(record.step(step), wanted, status)

    if request is not None:
        _print_request(request)
    else:
        say(f"{step} has not asked yet, so there is no plan to show")
    if first is not None and request is not None and not first.is_for(request):
        first = None
    if answer.dry_run:
        if first is not None:
            say(_already_answered(first))
        return

    approval = answer.to(record.id, step, request.id if request else "")
    first = first or _store(approval, records, record.step(step), open_access)
    if first != approval:
        raise BadInput(f"{_already_answered(first)}; the first answer counts", remedy=status)
    plans = "".join(f", {one.name}: {one.said}" for one in record.steps if one.plan and one.verb == "plan")
    say(f"{record.runbook}: {step} {approval.verdict} (run {record.id}{plans})")


def _check_can_answer(step: StepRecord, wanted: Wanted, status: Suggestion) -> None:
    """Raises an error if the step's request is another one, has expired, or is being replaced.

    `status`: the command that shows the run
    """
    request = step.request
    if wanted.request and (request is None or request.id != wanted.request):
        problem = f"{wanted.request} is not the present request of {step.name}, which may have asked again"
        raise StaleError(problem, remedy=status.with_purpose("shows the present request"))

    if request is not None and time.time() > request.until:
        raise BadInput(
            f"request {request.id} has expired", remedy="run the runbook until it fails, and then with --retry"
        )
    if request is None and step.said:
        raise BusyError(f"{step.name} will ask again, because a plan has changed", remedy=status)


def _store(approval: Approval, records: Records, step: StepRecord, open_access: OpenLedger) -> Approval:
    """Store the answer, unless the ledger or the journal has one. Returns the first answer."""
    request = step.request
    if request is not None and step.shared_with:
        trusts_any_client = step.shared_with == Approvers.ANY_CLIENT
        with SharedRequest(request, open_access, SystemClock(), trusts_any_client=trusts_any_client) as shared:
            first = shared.offer(approval)
        if first is not None:
            # the journal keeps it for a time when the ledger cannot be read
            records.approve(first)
            return first
        if shared.problem:
            warn(f"the ledger could not be used, so an earlier answer there is not seen: {shared.problem}")

    first = records.approve(approval)
    if request is not None and not first.is_for(request):
        records.keep_decision(approval)
        return approval
    return first


def _already_answered(first: Approval) -> str:
    return f"{first.step} was already {first.verdict} by {first.who}"


def answer_in_ledger(ensemble: Ensemble, wanted: Wanted, answer: ApprovalChoice) -> None:
    """Show the request, and answer it. Unless the operator has named it by its id, zkprov asks first."""
    with open_ledger(ensemble) as ledger:
        approvals = ledger.approvals
        entries = [entry for entry in approvals.find(wanted.request) if wanted.fits(entry.request)]
        waiting = [entry for entry in entries if entry.answer is None and time.time() < entry.request.until]
        if not waiting and answer.dry_run:
            say(_why_none_waits(entries, wanted, ensemble.inventory.ensemble))
            return
        if not waiting:
            raise _none_waits_error(entries, wanted, ensemble.inventory.ensemble)

        for entry in waiting:
            _print_request(entry.request)
            if approvals.is_open(entry):
                warn("any client of the ensemble could have written this request")
        if not wanted.request:
            _check_can_choose(waiting, answer)
        if answer.dry_run:
            for entry in waiting:
                say(f"next   {_command(entry, answer).command}")
            return

        [entry] = waiting
        request = entry.request
        if not wanted.request and not agrees("Approve?" if answer.yes else "Refuse?"):
            say("nothing was answered", err=True)
            return
        approval = answer.to(request.run, request.step, request.id)
        approvals.answer(entry, approval)
    say(f"{request.runbook}: {request.step} {approval.verdict} (run {request.run})")


def _print_request(request: ApprovalRequest) -> None:
    for line in (*request_heading(request), *request_lines(request)):
        say(line)


def _check_can_choose(waiting: Sequence[ApprovalEntry], answer: ApprovalChoice) -> None:
    """Raises `BadInput` if the operator must name the request, because zkprov cannot ask about it."""
    if answer.dry_run or (len(waiting) == 1 and sys.stdin.isatty()):
        return
    why = "several requests wait" if len(waiting) > 1 else "zkprov cannot ask without a terminal"
    raise BadInput(f"nothing was answered, because {why}", remedy=[_command(entry, answer) for entry in waiting])


def _command(entry: ApprovalEntry, answer: ApprovalChoice) -> Suggestion:
    approve = Verb.RUNBOOK_APPROVE.command(
        refuse=not answer.yes, reason=answer.reason or None, request=entry.request.id
    )
    return Suggestion(with_typed_target(approve))


def _why_none_waits(entries: Sequence[ApprovalEntry], wanted: Wanted, ensemble: str) -> str:
    """`entries`: the requests that fit, but are answered or expired."""
    for entry in entries:
        if entry.answer is not None:
            return f"request {entry.request.id} was already {entry.answer.verdict} by {entry.answer.who}"
    if entries:
        return f"request {entries[0].request.id} has expired"
    if wanted.request:
        return f"request {wanted.request} does not wait on {ensemble}; it may have been answered or replaced"
    if wanted.runbook:
        return f"no run of {wanted.runbook} on {ensemble} waits for {wanted.step!r}"
    return f"the ledger of {ensemble} has no request for approval"


def _none_waits_error(entries: Sequence[ApprovalEntry], wanted: Wanted, ensemble: str) -> BadInput:
    remedy = [Verb.RUNBOOK_STATUS.suggest(purpose="on the machine of the runbook")]
    if wanted != Wanted():
        remedy.insert(
            0, Suggestion(with_typed_target(Verb.RUNBOOK_APPROVE.command(dry_run=True)), "shows all requests")
        )
    return BadInput(_why_none_waits(entries, wanted, ensemble), remedy=remedy)
