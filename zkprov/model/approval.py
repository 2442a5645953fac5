"""A runbook's request for approval, and an operator's answer. The journal and the ledger store both."""

from __future__ import annotations

from typing import Annotated

import msgspec

LATEST_TIME = 1e11
"""In seconds since 1970. A client could write a time into the ledger that cannot be printed."""


class CoveredStep(msgspec.Struct, frozen=True):
    """A step of a runbook that an approval lets run.

    `lines`: what the approver is told about it, such as its plan
    `digest`: of the substance of the plan that is shown; empty if none is shown
    `after`: names the earlier change on which its plan depends. Once that change has run, any plan is approved.
    """

    name: str
    verb: str
    lines: tuple[str, ...] = ()
    digest: str = ""
    after: str = ""


class ApprovalRequest(msgspec.Struct, frozen=True):
    """What an `approve` step shows to the approver. It has no secret.

    `id`: random, and new whenever the step asks again
    `until`: the time limit for the answer, in seconds since 1970
    `again`: why the step asks again; empty the first time
    `next_approval`: the `approve` step that follows `steps`; empty if there is none
    """

    id: str
    run: str
    runbook: str
    ensemble: str
    step: str
    who: str
    question: str
    until: Annotated[float, msgspec.Meta(ge=0, le=LATEST_TIME)]
    steps: tuple[CoveredStep, ...] = ()
    again: str = ""
    next_approval: str = ""


class Approval(msgspec.Struct, frozen=True):
    """An operator's answer to a step that waits for approval.

    `yes`: false if the operator refused
    `request`: the id of the request that it answers; empty if it was given before the step asked
    """

    run: str
    step: str
    who: str
    at: float
    yes: bool
    reason: str = ""
    request: str = ""

    @property
    def verdict(self) -> str:
        return "approved" if self.yes else "refused"

    def is_for(self, request: ApprovalRequest) -> bool:
        """Whether it answers the request. An answer from before the step asked counts only for its first request."""
        return self.request == request.id or not (self.request or request.again)
