"""Durations as people write them, and durations and times as zkprov writes them."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from functools import lru_cache

LONGEST_S = 30 * 86400.0
EXAMPLES = "500ms, 30s, 15m, 1h30m or 7d"
_UNIT_NAMES = {
    0.001: "ms msec millisecond milliseconds",
    1.0: "s sec secs second seconds",
    60.0: "m min mins minute minutes",
    3600.0: "h hr hrs hour hours",
    86400.0: "d day days",
    604800.0: "w week weeks",
}
_UNITS_S = {name: seconds for seconds, names in _UNIT_NAMES.items() for name in names.split()}
_PART = re.compile(r"\s*\+?((?:\d{1,20}(?:\.\d{0,20})?|\.\d{1,20})(?:e[+-]?\d{1,2})?)\s*([a-z]+)")


class OutOfRange(ValueError):
    """A duration or a date is well formed, but too small or too large. The message has the limits."""


def duration_s(text: str) -> float:
    """Convert a duration to seconds. A number alone means seconds.

    Raises ValueError for other text, and for more than 30 days.
    """
    try:
        seconds = float(text)
    except ValueError:
        seconds = with_units_s(text)
    if not 0 <= seconds <= LONGEST_S:
        raise OutOfRange(f"not between 0 s and 30 days: {text}")
    return seconds


def with_units_s(text: str) -> float:
    """Convert numbers with units, such as `90s`, `1h30m` or `15 min`, to seconds. Raises ValueError for other text."""
    written = text.strip().lower()
    seconds = 0.0
    position = 0
    while position < len(written) or position == 0:
        part = _PART.match(written, position)
        if part is None or part[2] not in _UNITS_S:
            raise ValueError(f"not a duration: {text}")
        seconds += float(part[1]) * _UNITS_S[part[2]]
        position = part.end()
    return seconds


def duration_text(seconds: float) -> str:
    """Format seconds as `0.25 s`, `45 s`, `3 min`, `3 min 05 s` or `2 h 10 min`.

    No whole second is left out, so that a measured time does not look equal to the limit that it exceeds.
    """
    if 0 < seconds < 10:
        return f"{round(seconds, 3):.2g} s"
    whole = round(seconds)
    if whole < 120:
        return f"{whole} s"
    minutes, rest_s = divmod(whole, 60)
    if minutes < 120:
        text = f"{minutes} min"
    else:
        hours, rest_min = divmod(minutes, 60)
        text = f"{hours} h {rest_min:02} min" if rest_min else f"{hours} h"
    return f"{text} {rest_s:02} s" if rest_s else text


def in_whole_minutes(seconds: float) -> float:
    """Rounds a long estimate, or a wait that is running out, whose seconds would only be noise."""
    return seconds if seconds < 120 else round(seconds / 60) * 60


@lru_cache(maxsize=256)
def utc(ms: int) -> str:
    """A time in milliseconds since 1970, such as `2026-12-21 15:25:35 UTC`."""
    try:
        return f"{datetime.fromtimestamp(ms / 1000, UTC):%Y-%m-%d %H:%M:%S} UTC"
    except (OverflowError, OSError, ValueError):
        return f"{ms} ms"
