"""What a runbook's notification says, to programs and to people."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple

import msgspec

from zkprov.model.text.printable import printable
from zkprov.notify.message import Level, Message, NotificationText
from zkprov.notify.origin import Origin, this_machine
from zkprov.runbooks.approval_request import request_lines
from zkprov.runbooks.record import RunbookRecord, State

LONGEST_TITLE = 200
MOST_REQUEST_LINES = 60


class Occasion(StrEnum):
    """The values of `RunbookNotification.why` that this release sends."""

    NOTIFY = "notify"
    ENDED = "ended"
    APPROVAL = "approval"
    BLOCKED = "blocked"


class _Urgency(NamedTuple):
    """`opens`: the problem that begins. `closes`: the problems that are over."""

    level: Level
    opens: str = ""
    closes: tuple[str, ...] = ()


class RunbookNotification(msgspec.Struct, frozen=True):
    """The document that is sent.

    `why`: `notify` (a step with that verb), `ended` (the run ended), `approval` (a step waits for approval) or
    `blocked` (a timer cannot run the runbook). `time`: when that was, RFC 3339. `headline`, `next`: text for operators.
    """

    why: str
    runbook: RunbookRecord
    format: int = 1
    time: str = ""
    headline: str = ""
    next: tuple[str, ...] = ()


def default_headline(record: RunbookRecord) -> str:
    headline = f"runbook {record.runbook} on {record.ensemble}: {record.state}"
    if record.state is State.DONE and (failed := _failed_steps(record)):
        return f"{headline}, but these steps failed: {', '.join(failed)}"
    return f"{headline}: {record.why}" if record.why else headline


def _failed_steps(record: RunbookRecord) -> list[str]:
    return [step.name for step in record.steps if step.outcome == "failed"]


def message_of(body: bytes) -> Message:
    """The message for an encoded `RunbookNotification`, also for one that another release has stored."""
    try:
        notification = msgspec.json.decode(body, type=RunbookNotification)
    except msgspec.MsgspecError:
        return Message(body, NotificationText("a notification of a runbook", opens="notify"))
    return Message(body, _summary(notification, this_machine().with_inventory(notification.runbook.inventory)))


def _summary(notification: RunbookNotification, origin: Origin) -> NotificationText:
    record = notification.runbook
    headline = printable(notification.headline or default_headline(record))
    lines = [headline] if len(headline) > LONGEST_TITLE else []
    lines += _details(notification)
    urgency = _urgency(notification)
    return NotificationText(
        title=f"{headline[:LONGEST_TITLE]} [{printable(origin.label)}]",
        lines=tuple(map(printable, lines)),
        level=urgency.level,
        subject=f"runbook {record.runbook} {record.ensemble} {record.inventory}",
        opens=urgency.opens,
        closes=urgency.closes,
        origin=origin.identity,
    )


def _details(notification: RunbookNotification) -> list[str]:
    record = notification.runbook
    origin = f"run {record.id} by {record.who}"
    lines = [f"{origin}, {notification.time}" if notification.time else origin]
    if record.steps and notification.why != Occasion.BLOCKED:
        step = record.steps[record.shown_position - 1]
        lines.append(f"step {record.shown_position} of {len(record.steps)}: {step.name}")
    if notification.why == Occasion.APPROVAL:
        lines += [f"{step.name}: {step.said}" for step in record.steps if step.verb == "plan" and step.said]
    if notification.next:
        lines += ["next:", *notification.next]
    # after the commands, because a service cuts a long text off
    if notification.why == Occasion.APPROVAL and record.open_request is not None:
        lines += _shortened(request_lines(record.open_request))
    return lines


def _shortened(lines: list[str]) -> list[str]:
    if len(lines) <= MOST_REQUEST_LINES:
        return lines
    left_out = len(lines) - MOST_REQUEST_LINES
    return [*lines[:MOST_REQUEST_LINES], f"… and {left_out} more; add --dry-run to the command to see all lines"]


def _urgency(notification: RunbookNotification) -> _Urgency:
    match notification.why:
        case Occasion.APPROVAL:
            return _Urgency(Level.WARNING, opens="approval", closes=("blocked",))
        case Occasion.BLOCKED:
            return _Urgency(Level.FAILURE, opens="blocked")
        case Occasion.ENDED if notification.runbook.state is State.DONE:
            level = Level.WARNING if _failed_steps(notification.runbook) else Level.SUCCESS
            return _Urgency(level, closes=("failed", "blocked", "approval"))
        case Occasion.ENDED:
            return _Urgency(Level.FAILURE, opens="failed", closes=("blocked", "approval"))
    return _Urgency(Level.INFO, opens="notify")
