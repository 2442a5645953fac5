"""Runs an `approve` step: it shows what would run, and waits for an answer from the terminal, the journal or the ledger."""

from __future__ import annotations

import os
import secrets
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import Protocol

from zkprov.model.approval import Approval, ApprovalRequest
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import Command, Verb
from zkprov.model.text.durations import duration_text
from zkprov.runbooks.approval_request import PlanSource, covered_steps, default_question, next_approval, request_lines
from zkprov.runbooks.commands import command_to_type
from zkprov.runbooks.document import Runbook, RunbookStep
from zkprov.runbooks.notification import Occasion
from zkprov.runbooks.notify import Notifications
from zkprov.runbooks.record import Outcome, Records, RunbookRecord, StepResult, WaitForWindow
from zkprov.runbooks.shared_request import OpenLedger, SharedRequest
from zkprov.runbooks.verbs import DEFAULT_APPROVAL_S, Approvers, StepVerb, seconds_of
from zkprov.runbooks.windows import OpenWindow
from zkprov.system.clock import Clock
from zkprov.terminal.line import working

POLL_S = 0.5
LEDGER_WAIT_S = 120.0
"""How long a decision waits for a ledger that may have an answer, but cannot be read."""


class AskingRun(Protocol):
    """What an approval needs of the run of its runbook. `RunbookRunner` describes each part."""

    book: Runbook
    verbs: dict[str, StepVerb]
    records: Records
    record: RunbookRecord
    who: str
    clock: Clock
    notifications: Notifications
    ask: Callable[[bool], bool | None] | None
    open_ledger: OpenLedger | None

    @property
    def say(self) -> Callable[[str], None]: ...

    def pause(self, wait_s: float) -> None: ...

    def note_request(self, number: int, request: ApprovalRequest) -> None: ...

    def note_shared(self, number: int, approvers: str) -> None: ...


class Approvals:
    """The `approve` steps in one run of a runbook."""

    def __init__(self, runner: AskingRun, plans: PlanSource) -> None:
        self._runner = runner
        self._plans = plans

    def get(self, number: int, window: OpenWindow | None) -> StepResult | WaitForWindow:
        """Ask for the approval of step `number`. A run that continues shows the same request again."""
        runner = self._runner
        step = runner.book.steps[number]
        request = runner.record.steps[number].request or self._new_request(number)
        runner.note_request(number, request)

        with self._shared(step, request) as shared:
            answer = self._stored_answer(request, shared, at_once=True)
            if answer is None:
                self._ask(request, shared)
                # a live line would overwrite the answer while it is typed
                with (
                    nullcontext()
                    if runner.ask
                    else working(f"{step.name}: waiting for approval", self._left_s(request))
                ):
                    answer = self._await_answer(request, shared, window)
            if answer is None and self._left_s(request):
                return WaitForWindow(f"{step.name} still waits for approval")

            is_refused = answer is not None and not answer.yes
            if shared is not None and self._may_hide_answer(shared) and not is_refused:
                answer = self._await_ledger(request, shared, answer)
            if answer is not None:
                # before the request leaves the ledger, so that a killed run does not lose the answer
                runner.records.keep_decision(answer)
            if shared is not None:
                shared.withdraw()
        if answer is None:
            return StepResult.failed(ExitCode.NOT_HEALTHY, self._why_unanswered(step, shared))
        return _result_of(answer)

    def withdraw_requests(self, record: RunbookRecord) -> None:
        """Delete the open request of a run that is given up from the ledger."""
        runner = self._runner
        request = record.open_request
        if request is not None and runner.open_ledger is not None:
            with SharedRequest(request, runner.open_ledger, runner.clock, trusts_any_client=False) as shared:
                shared.withdraw()

    def _new_request(self, number: int) -> ApprovalRequest:
        runner = self._runner
        book = runner.book
        step = book.steps[number]
        recorded = runner.record.steps[number]
        covered = covered_steps(book, runner.verbs, runner.record, number, self._plans)
        following = next_approval(book, runner.record, number)
        return ApprovalRequest(
            id=secrets.token_hex(6),
            run=runner.record.id,
            runbook=book.name,
            ensemble=runner.record.ensemble,
            step=step.name,
            who=runner.record.who,
            question=str(step.values.get("message", "")) or default_question(book, runner.verbs, covered),
            until=(recorded.began or runner.clock.now()) + _within_s(step),
            steps=covered,
            again=recorded.said,
            next_approval="" if following is None else book.steps[following].name,
        )

    def _shared(self, step: RunbookStep, request: ApprovalRequest) -> AbstractContextManager[SharedRequest | None]:
        runner = self._runner
        approvers = _approvers_of(step)
        if runner.open_ledger is None or approvers == Approvers.THIS_MACHINE:
            return nullcontext()
        trusts_any_client = approvers == Approvers.ANY_CLIENT
        return SharedRequest(request, runner.open_ledger, runner.clock, trusts_any_client=trusts_any_client)

    def _left_s(self, request: ApprovalRequest) -> float:
        """By the wall clock, because the time limit outlasts the process."""
        return max(0.0, request.until - self._runner.clock.now())

    def _ask(self, request: ApprovalRequest, shared: SharedRequest | None) -> None:
        """Print the request and the commands that answer it, and send both to the runbook's receiver."""
        runner = self._runner
        runner.say(f"   waits up to {duration_text(self._left_s(request))} for approval: {request.question}")
        for line in request_lines(request):
            runner.say(f"   {line}")

        commands = [self._local_command(request), self._local_command(request, refuse=True)]
        if shared is not None:
            self._say_where_to_answer(request, shared)
            if not shared.problem:
                commands += [_remote_command(request), _remote_command(request, refuse=True)]
        at_terminal = "type y or n, or " if runner.ask is not None else ""
        runner.say(f"   {at_terminal}run this here (--refuse rejects the step):")
        runner.say(f"   {commands[0]}")

        if runner.book.notify is not None:
            headline = f"runbook {request.runbook} on {request.ensemble}: {request.step} waits for approval"
            runner.notifications.notify(
                runner.book.notify,
                runner.record,
                Occasion.APPROVAL,
                headline=f"{headline}: {request.question}",
                following=list(map(str, commands)),
            )

    def _say_where_to_answer(self, request: ApprovalRequest, shared: SharedRequest) -> None:
        say = self._runner.say
        if shared.problem:
            say("   it cannot be approved from another machine:")
            say(f"     {shared.problem}")
        else:
            say("   on any machine with the inventory, run this:")
            say(f"   {_remote_command(request)}")

    def _local_command(self, request: ApprovalRequest, *, refuse: bool = False) -> Command:
        file = os.path.abspath(self._runner.book.place)  # noqa: PTH100 — Path does not take `..` out
        step = [] if request.step.startswith("-") else [request.step]  # it would be read as an option
        approve = Verb.RUNBOOK_APPROVE.command(file, *step, refuse=refuse, run=request.run, request=request.id)
        return command_to_type(approve, self._runner.records.journal.path)

    def _await_answer(
        self, request: ApprovalRequest, shared: SharedRequest | None, window: OpenWindow | None
    ) -> Approval | None:
        """None if there is no answer within the time limit, or before the window closes."""
        runner = self._runner
        is_first = True
        while True:
            left_s = self._left_s(request)
            is_last = not left_s or (window is not None and runner.clock.now() >= window.closes.timestamp())
            was_shared = shared is not None and not shared.problem
            answer = self._stored_answer(request, shared, at_once=is_last and not is_first)
            if shared is not None and was_shared == bool(shared.problem):
                self._say_where_to_answer(request, shared)
            if answer is None and (typed := self._typed_answer(request, is_first=is_first)):
                answer = self._first_answer(typed, request, shared)
            if answer is not None or is_last:
                return answer
            is_first = False
            runner.pause(min(left_s, POLL_S))

    def _first_answer(self, typed: Approval, request: ApprovalRequest, shared: SharedRequest | None) -> Approval:
        """The typed answer, unless another one has come since the last look."""
        first = self._stored_answer(request, None, at_once=True)
        if first is None and shared is not None:
            first = shared.offer(typed)
        if first is None or first is typed:
            return typed
        self._runner.say(f"   your answer does not count: the request was already {first.verdict} by {first.who}")
        return first

    def _may_hide_answer(self, shared: SharedRequest) -> bool:
        """Whether the present request has reached the ledger, which cannot be read now."""
        record = self._runner.record
        return bool(shared.problem and record.steps[record.position].shared_with)

    def _await_ledger(self, request: ApprovalRequest, shared: SharedRequest, local: Approval | None) -> Approval | None:
        """The answer that counts, once the ledger was read or `LEDGER_WAIT_S` has passed.

        `local`: the approval that was given on this machine, if there is one
        """
        runner = self._runner
        runner.say(f"   the ledger may have an answer, but cannot be read; trying for {duration_text(LEDGER_WAIT_S)}:")
        runner.say(f"     {shared.problem}")
        deadline = runner.clock.monotonic() + LEDGER_WAIT_S
        remote = None
        while shared.problem and runner.clock.monotonic() < deadline:
            runner.pause(POLL_S)
            remote = shared.answer(at_once=runner.clock.monotonic() >= deadline)
        if shared.problem and local is not None:
            runner.say(f"   the approval by {local.who} counts; a refusal in the ledger is not seen")
        return _decisive([local, remote], request)

    def _why_unanswered(self, step: RunbookStep, shared: SharedRequest | None) -> str:
        within = duration_text(_within_s(step))
        if shared is None or not shared.problem:
            return f"not approved within {within}"
        if self._may_hide_answer(shared):
            return f"no answer is known after {within}, because the ledger could not be read: {shared.problem}"
        return f"not approved within {within}; the ledger was not used: {shared.problem}"

    def _stored_answer(
        self, request: ApprovalRequest, shared: SharedRequest | None, *, at_once: bool
    ) -> Approval | None:
        """The answer in the journal or in the ledger. If they differ, the refusal counts."""
        local = self._runner.records.approval(request.run, request.step)
        if local is not None and not local.is_for(request):
            local = None
        remote = None
        if shared is not None:
            remote = shared.answer(at_once=at_once or local is not None)
            self._note_if_shared(shared)
        return _decisive([local, remote], request)

    def _note_if_shared(self, shared: SharedRequest) -> None:
        runner = self._runner
        number = runner.record.position
        if not shared.problem and not runner.record.steps[number].shared_with:
            runner.note_shared(number, _approvers_of(runner.book.steps[number]))

    def _typed_answer(self, request: ApprovalRequest, *, is_first: bool) -> Approval | None:
        runner = self._runner
        typed_yes = runner.ask(is_first) if runner.ask is not None else None
        now = runner.clock.now()
        if typed_yes is None or now > request.until:
            return None
        return Approval(
            run=request.run,
            step=request.step,
            who=runner.who,
            at=now,
            yes=typed_yes,
            reason="at the terminal",
            request=request.id,
        )


def _within_s(step: RunbookStep) -> float:
    return seconds_of(step.values.get("within"), default=DEFAULT_APPROVAL_S)


def _approvers_of(step: RunbookStep) -> str:
    return str(step.values.get("from", Approvers.OPERATORS))


def _decisive(answers: Sequence[Approval | None], request: ApprovalRequest) -> Approval | None:
    """Of the answers that came in time, a refusal; otherwise the first in the list."""
    in_time = [answer for answer in answers if answer is not None and answer.at <= request.until]
    return min(in_time, key=lambda answer: answer.yes, default=None)


def _remote_command(request: ApprovalRequest, *, refuse: bool = False) -> Command:
    """It has no `-i`, because the inventory has another path on another machine."""
    return Verb.RUNBOOK_APPROVE.command(refuse=refuse, request=request.id, E=request.ensemble)


def _result_of(approval: Approval) -> StepResult:
    message = f"by {approval.who}"
    if approval.reason:
        message += f": {approval.reason}"
    if approval.yes:
        return StepResult(Outcome.DONE, exit_code=0, message=message, approved_by=approval.who)
    return StepResult.failed(ExitCode.UNSAFE, f"refused {message}")
