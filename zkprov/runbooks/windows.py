"""Maintenance windows: a time zone, a recurrence (RFC 5545) and a length, without the
dates on which changes are frozen.

Pure. All results are in UTC.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from datetime import UTC, date, datetime, time, timedelta
from itertools import islice, pairwise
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
_RANGES = {
    "BYMONTH": range(1, 13),
    "BYMONTHDAY": range(-31, 32),
    "BYWEEKNO": range(-53, 54),
    "BYYEARDAY": range(-366, 367),
}
_NOT_ONE_RULE = "it must be one RRULE, like FREQ=WEEKLY;BYDAY=SA"
_CHECKED_FOR_OVERLAP = 2000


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
    rule_text = window.recurrence.removeprefix("RRULE:")
    parts = _checked_parts(rule_text)
    zone = ZoneInfo(window.zone)
    start = window.start

    if parts["FREQ"] in STEADY and after is not None:
        period = timedelta(seconds=STEADY[parts["FREQ"]] * int(parts.get("INTERVAL", 1)))
        skipped = max(0, (after.replace(tzinfo=None) - start) // period - 1)
        start += skipped * period
        if "COUNT" in parts:
            remaining = int(parts["COUNT"]) - skipped
            if remaining <= 0:
                return rrule(HOURLY, dtstart=start.replace(tzinfo=zone), count=0)
            parts["COUNT"] = str(remaining)
            rule_text = ";".join(f"{name}={value}" for name, value in parts.items())

    rule = rrulestr(rule_text, dtstart=start.replace(tzinfo=zone))
    if not isinstance(rule, rrule):
        raise ValueError(_NOT_ONE_RULE)
    return rule


def _checked_parts(rule_text: str) -> dict[str, str]:
    """The parts of an RRULE by name. Raises `ValueError` for a rule that zkprov does not allow."""
    parts = {}
    for part in rule_text.upper().split(";"):
        name, _, value = part.partition("=")
        if name in parts:
            raise ValueError(f"{name} appears twice; separate several values by commas")
        parts[name] = value

    if not re.fullmatch(r"[A-Z0-9=;,+\-]+", rule_text, re.IGNORECASE) or "FREQ" not in parts:
        raise ValueError(_NOT_ONE_RULE)
    if int(parts.get("INTERVAL", 1)) < 1:
        raise ValueError("INTERVAL must be 1 or more")
    filters = {name for name in parts if name.startswith("BY")}
    if parts["FREQ"] in STEADY and filters:
        raise ValueError(f"FREQ={parts['FREQ']} allows only INTERVAL, COUNT and UNTIL")
    if parts["FREQ"] in ("DAILY", "WEEKLY") and filters - BY_DAY:
        raise ValueError(f"{min(filters - BY_DAY)} needs FREQ=MONTHLY or YEARLY")
    _check_numbers(parts)
    _check_weekdays(parts)
    return parts


def _check_numbers(parts: Mapping[str, str]) -> None:
    """Raises `ValueError` for a month, week or day that does not exist. dateutil would ignore it."""
    for name in sorted(_RANGES.keys() & parts.keys()):
        for number in map(int, parts[name].split(",")):
            if number == 0 or number not in _RANGES[name]:
                raise ValueError(f"{name} cannot be {number}")


def _check_weekdays(parts: Mapping[str, str]) -> None:
    """Raises `ValueError` for a numbered weekday, such as 2SA, that dateutil would not read as it is meant."""
    days = (parts.get("BYDAY") or parts.get("BYWEEKDAY", "")).split(",")
    numbered = [day for day in days if day and not day.isalpha()]
    if not numbered:
        return
    if parts["FREQ"] not in ("MONTHLY", "YEARLY"):
        raise ValueError(f"BYDAY={numbered[0]} needs FREQ=MONTHLY or YEARLY; for every second week, use INTERVAL=2")
    if numbered != days:
        raise ValueError("BYDAY needs a number for all of its days, or for none")
    most = 5 if parts["FREQ"] == "MONTHLY" or "BYMONTH" in parts else 53
    for day in numbered:
        if abs(int(day[:-2])) > most:
            raise ValueError(f"BYDAY cannot be {day}")


def begins(window: Window, after: datetime) -> Iterator[datetime]:
    """When the window opens, from `after` on, in order and without repetitions, up to `HORIZON`."""
    zone = ZoneInfo(window.zone)
    # Start a day earlier. A rule uses local times, and when clocks change, their order is not that of the instants.
    earliest = after.astimezone(zone) - timedelta(days=1)
    latest = after + HORIZON
    rule = rule_of(window, earliest)
    local_times = [window.start.replace(tzinfo=zone)] if rule is None else rule.xafter(earliest, inc=True)

    last: datetime | None = None
    for local in local_times:
        instant = local.astimezone(UTC)
        if instant > latest:
            return
        if instant >= after and (last is None or instant > last):
            last = instant
            yield instant


def open_from(window: Window, freezes: tuple[Freeze, ...], now: datetime) -> Iterator[OpenWindow]:
    """The periods that are open now or later, in order, without the frozen dates."""
    length = timedelta(seconds=window.length_s)
    frozen_periods = [_frozen(freeze, window.zone) for freeze in freezes]
    for begin in begins(window, now - length):
        periods = {OpenWindow(begin, begin + length)}
        for first, last in frozen_periods:
            periods = {rest for period in periods for rest in _outside(period, first, last)}
        for period in sorted(periods, key=lambda period: (period.opens, period.closes)):
            if period.closes > now:
                yield period


def _outside(period: OpenWindow, first: datetime, last: datetime) -> list[OpenWindow]:
    """What remains of `period` before `first` and after `last`."""
    before = OpenWindow(period.opens, min(period.closes, first))
    after = OpenWindow(max(period.opens, last), period.closes)
    return [rest for rest in (before, after) if rest.opens < rest.closes]


def frozen_at(freezes: tuple[Freeze, ...], zone: str, now: datetime) -> Freeze | None:
    """The freeze that applies now, if there is one."""
    for freeze in freezes:
        first, last = _frozen(freeze, zone)
        if first <= now < last:
            return freeze
    return None


def overlap(window: Window) -> tuple[datetime, datetime] | None:
    """When the first two windows open that overlap, among the first 2,000; None if there are none."""
    length = timedelta(seconds=window.length_s)
    first = window.start.replace(tzinfo=ZoneInfo(window.zone)).astimezone(UTC)
    for earlier, later in islice(pairwise(begins(window, first)), _CHECKED_FOR_OVERLAP):
        if later < earlier + length:
            return earlier, later
    return None


def _frozen(freeze: Freeze, zone: str) -> tuple[datetime, datetime]:
    """When the freeze begins and ends."""
    midnight = time(tzinfo=ZoneInfo(zone))
    begin = datetime.combine(freeze.first, midnight)
    end = datetime.combine(freeze.last + timedelta(days=1), midnight)
    return begin.astimezone(UTC), end.astimezone(UTC)
