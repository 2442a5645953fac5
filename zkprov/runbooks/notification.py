"""What a runbook's notification says, to programs and to people."""

from __future__ import annotations

import msgspec

from zkprov.model.text.printable import printable
from zkprov.runbooks.record import RunbookRecord, State
from zkprov.system.notify.message import Level, Message, Summary

LONGEST_TITLE = 200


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
    what = f"runbook {record.runbook} on {record.ensemble}: {record.state}"
    return f"{what}: {record.why}" if record.why else what


def message_of(body: bytes) -> Message:
    """The message for an encoded `RunbookNotification`, also for one that another release has stored."""
    try:
        notification = msgspec.json.decode(body, type=RunbookNotification)
    except msgspec.MsgspecError:
        return Message(body, Summary("a notification of a runbook", opens="notify"))
    return Message(body, _summary(notification))


def _summary(notification: RunbookNotification) -> Summary:
    record = notification.runbook
    headline = printable(notification.headline or default_headline(record))
    lines = [headline] if len(headline) > LONGEST_TITLE else []
    lines.append(f"run {record.id} by {record.who}, {notification.time}".removesuffix(", "))
    if record.steps and notification.why != "blocked":
        step = record.steps[record.shown_position - 1]
        lines.append(f"step {record.shown_position} of {len(record.steps)}: {step.name}")
    if notification.why == "approval":
        lines += [f"{made.name}: {made.said}" for made in record.steps if made.verb == "plan" and made.said]
    if notification.next:
        lines += ["next:", *notification.next]
    level, opens, closes = _urgency(notification)
    subject = f"runbook {record.runbook} {record.ensemble} {record.inventory}"
    return Summary(headline[:LONGEST_TITLE], tuple(map(printable, lines)), level, subject, opens, closes)


def _urgency(notification: RunbookNotification) -> tuple[Level, str, tuple[str, ...]]:
    """The level, the problem that begins, and the problems that are over."""
    match notification.why:
        case "approval":
            return Level.WARNING, "approval", ("blocked",)
        case "blocked":
            return Level.FAILURE, "blocked", ()
        case "ended" if notification.runbook.state is State.DONE:
            return Level.SUCCESS, "", ("failed", "blocked", "approval")
        case "ended":
            return Level.FAILURE, "failed", ("blocked", "approval")
    return Level.INFO, "notify", ()
