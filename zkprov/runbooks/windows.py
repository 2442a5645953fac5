"""Maintenance windows: a time zone, a recurrence (RFC 5545) and a length, without the
dates on which changes are frozen.

Pure. All results are in UTC.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import UTC, date, datetime, time, timedelta
from zoneinfo import ZoneInfo

import msgspec
from dateutil.rrule import HOURLY, rrule, rrulestr

HORIZON = timedelta(days=5 * 366)
"""A window that does not open within this time counts as one that never opens."""
STEADY = {"HOURLY": 3600, "MINUTELY": 60, "SECONDLY": 1}
"""Frequencies with a fixed number of seconds between two windows. They allow no BY… parts:
DAILY with BYHOUR says the same.
"""
BY_DAY = frozenset({"BYMONTH", "BYDAY", "BYHOUR", "BYMINUTE", "BYSECOND"})
"""The BY… parts that DAILY and WEEKLY allow. With others, a rule may match no day, and would be
searched day by day up to the year 9999.
"""


class Freeze(msgspec.Struct, frozen=True):
    """No changes are allowed from the beginning of `first` to the end of `last`, in the window's zone."""

    first: date
    last: date
    reason: str = ""


class Window(msgspec.Struct, frozen=True):
    """A maintenance window.

    `start`: the local time at which the first one begins, without a zone. `recurrence`:
    an RRULE, or empty for a single window. `length_s`: elapsed time in seconds, so a
    change of clock does not alter it.

    If a change of clock skips a local time, it is read with the offset before the change. If a
    local time comes twice, the first one counts (RFC 5545, 3.3.5).
    """

    zone: str
    start: datetime
    length_s: float
    recurrence: str = ""


class OpenWindow(msgspec.Struct, frozen=True):
    """A period in which changes are allowed."""

    opens: datetime
    closes: datetime

    @property
    def length_s(self) -> float:
        return (self.closes - self.opens).total_seconds()


def rule_of(window: Window, after: datetime | None = None) -> rrule | None:
    """The recurrence; None if there is none.

    Raises `ValueError` for an invalid RRULE, or one that would be searched forever.

    `after`: earlier times are not needed. A rule of hours or less then starts near it, because a
    rule is computed from its start.
    """
    if not window.recurrence:
        return None
    said = window.recurrence.removeprefix("RRULE:")
    parts = dict(part.partition("=")[::2] for part in said.upper().split(";"))
    if not re.fullmatch(r"[A-Z0-9=;,+\-]+", said, re.IGNORECASE) or "FREQ" not in parts:
        raise ValueError("it must be one RRULE, like FREQ=WEEKLY;BYDAY=SA")
    if int(parts.get("INTERVAL", 1)) < 1:
        raise ValueError("INTERVAL must be 1 or more")
    start = window.start
    step_s = STEADY.get(parts["FREQ"])
    by = {k for k in parts if k.startswith("BY")}
    if step_s is not None and by:
        raise ValueError(f"FREQ={parts['FREQ']} allows only INTERVAL, COUNT and UNTIL")
    if parts["FREQ"] in ("DAILY", "WEEKLY") and by - BY_DAY:
        raise ValueError(f"{min(by - BY_DAY)} needs FREQ=MONTHLY or YEARLY")
    if step_s is not None and after is not None:
        every = timedelta(seconds=step_s * max(1, int(parts.get("INTERVAL", 1))))
        passed = max(0, (after.replace(tzinfo=None) - start) // every - 1)
        start += passed * every
        if "COUNT" in parts:
            parts["COUNT"] = str(int(parts["COUNT"]) - passed)
            if int(parts["COUNT"]) <= 0:
                return rrule(HOURLY, dtstart=start.replace(tzinfo=ZoneInfo(window.zone)), count=0)
            said = ";".join(f"{k}={v}" for k, v in parts.items())
    made = rrulestr(said, dtstart=start.replace(tzinfo=ZoneInfo(window.zone)))
    if not isinstance(made, rrule):
        raise ValueError("it must be one RRULE, like FREQ=WEEKLY;BYDAY=SA")
    return made


def begins(window: Window, after: datetime) -> Iterator[datetime]:
    """When the window opens, from `after` on, in order and without repetitions, up to `HORIZON`."""
    zone = ZoneInfo(window.zone)
    # Start a day earlier. A rule uses local times, and when clocks change, their order is not that of the instants.
    earliest = after.astimezone(zone) - timedelta(days=1)
    latest = after + HORIZON
    rule = rule_of(window, earliest)
    first = window.start.replace(tzinfo=zone)
    last: datetime | None = None
    found = iter([first]) if rule is None else rule.xafter(earliest, inc=True)
    for local in found:
        instant = local.astimezone(UTC)
        if instant > latest:
            return
        if instant >= after and (last is None or instant > last):
            last = instant
            yield instant


def open_from(window: Window, freezes: tuple[Freeze, ...], now: datetime) -> Iterator[OpenWindow]:
    """The periods that are open now or later, in order, without the frozen dates."""
    length = timedelta(seconds=window.length_s)
    frozen = [_frozen(f, window.zone) for f in freezes]
    for begin in begins(window, now - length):
        pieces = [(begin, begin + length)]
        for first, last in frozen:
            pieces = [
                piece
                for opens, closes in pieces
                for piece in ((opens, min(closes, first)), (max(opens, last), closes))
                if piece[0] < piece[1]
            ]
        yield from (OpenWindow(opens, closes) for opens, closes in sorted(set(pieces)) if closes > now)


def frozen_at(freezes: tuple[Freeze, ...], zone: str, now: datetime) -> Freeze | None:
    """The freeze that applies now, if there is one."""
    for freeze in freezes:
        first, last = _frozen(freeze, zone)
        if first <= now < last:
            return freeze
    return None


def overlap(window: Window) -> tuple[datetime, datetime] | None:
    """The first two begins whose windows overlap, among the first 2,000; None if there are none."""
    length = timedelta(seconds=window.length_s)
    last: datetime | None = None
    for number, begin in enumerate(begins(window, window.start.replace(tzinfo=ZoneInfo(window.zone)).astimezone(UTC))):
        if last is not None and begin < last + length:
            return last, begin
        last = begin
        if number >= 2000:
            return None
    return None


def _frozen(freeze: Freeze, zone: str) -> tuple[datetime, datetime]:
    days = (freeze.first, freeze.last + timedelta(days=1))
    midnight = time(tzinfo=ZoneInfo(zone))
    first, last = (datetime.combine(day, midnight).astimezone(UTC) for day in days)
    return first, last
