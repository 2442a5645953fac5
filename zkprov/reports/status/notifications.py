"""What the notifications of a watch say to people, and the notification that tests a receiver."""

from __future__ import annotations

import msgspec

from zkprov.checks.overall import Condition, Severity
from zkprov.engine.journal.events import rfc3339
from zkprov.model.suggestion import Completion, Suggestion, with_their_conditions
from zkprov.model.text.printable import printable
from zkprov.notify.message import Level, Message, NotificationText
from zkprov.notify.origin import Origin
from zkprov.reports.status.changes import Notification
from zkprov.stored.advice import json_with_advice

LEVELS = {
    Severity.OK: Level.SUCCESS,
    Severity.WARNING: Level.WARNING,
    Severity.UNKNOWN: Level.WARNING,
    Severity.CRITICAL: Level.FAILURE,
}
PROBLEMS = (str(Condition.UNSAFE), str(Severity.CRITICAL), str(Severity.UNKNOWN), str(Severity.WARNING))
MOST_EVIDENCE = 10
MOST_SUGGESTIONS = 5


def watch_message(notification: Notification, complete: Completion, origin: Origin) -> Message:
    """`complete`: makes a suggested command work for the reader."""
    status = notification.status
    verdict = status.ensemble.overall.word
    title = f"ZooKeeper {notification.ensemble} is {verdict.upper()}: {notification.headline}"
    before = f" (before: {notification.was})" if notification.was else ""
    lines = [f"{status.time}: {verdict}{before}, quorum {notification.quorum}"]
    evidence = [line for incident in status.incidents for line in (incident.sentence, *incident.evidence)]
    lines += list(dict.fromkeys([*evidence, *status.cause_lines]))[:MOST_EVIDENCE]
    shown = with_their_conditions(status.next)[:MOST_SUGGESTIONS]
    for suggestion in complete(step for group in shown for step in group):
        lines += _suggestion_lines(suggestion)

    is_clear = notification.severity is Severity.OK
    problem = Condition.UNSAFE if notification.verdict == Condition.UNSAFE else notification.severity
    summary = NotificationText(
        printable(f"{title} [{origin.label}]"),
        tuple(map(printable, lines)),
        LEVELS[notification.severity],
        subject=f"ensemble {notification.ensemble}",
        opens="" if is_clear else str(problem),
        closes=PROBLEMS if is_clear else (),
        origin=origin.identity,
    )
    return Message(json_with_advice(notification) + b"\n", summary)


def _suggestion_lines(suggestion: Suggestion) -> list[str]:
    """A command gets a line of its own, so that it can be copied."""
    if not suggestion.command:
        return ["next:", suggestion.purpose]
    return [f"next: {suggestion.purpose}".strip(), suggestion.text]


def trial_message(who: str, now: float) -> Message:
    """The notification of `zkprov notify test`. `now`: seconds since 1970."""
    headline = f"zkprov: test notification from {who}"
    body = {"why": "test", "format": 1, "time": rfc3339(now), "headline": headline}
    lines = (f"{rfc3339(now)}: this receiver works. No action is needed.",)
    # each test is a new problem, so that it pages although an earlier one is still open
    summary = NotificationText(printable(headline), lines, Level.INFO, subject="test", opens=f"test-{now:.0f}")
    return Message(msgspec.json.encode(body) + b"\n", summary)
