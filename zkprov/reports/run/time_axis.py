"""The time axis of a run: its attempts in order, with long breaks between them shortened. Pure."""

from __future__ import annotations

import bisect
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import NamedTuple

from zkprov.model.text.durations import duration_text

STEPS_S = (0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600, 43200, 86400, 604800)
"""Possible distances between two ticks."""
BREAK = 0.25
"""A break is shortened if it is longer than this part of the total active time."""
SHORT = 0.05
"""Length of a shortened break, as a part of the total active time."""


class Gap(NamedTuple):
    """A shortened break: its begin and end on the axis, and how long it really was, in words."""

    begin: float
    end: float
    lasted: str


class Tick(NamedTuple):
    place: float
    label: str


class Axis:
    """A place on the axis is a number of seconds of active time. `spans`: when the run was active, in seconds since 1970."""

    def __init__(self, spans: Sequence[tuple[float, float]]) -> None:
        active = max(sum(max(0.0, end - begin) for begin, end in spans), 0.1)
        self._spans = _merge_spans(spans, longest_break_s=active * BREAK) or [(0.0, 0.1)]
        self._begins = [begin for begin, _ in self._spans]
        self._places: list[float] = []
        self.gaps: list[Gap] = []
        place = 0.0
        before = self._spans[0][0]
        for begin, end in self._spans:
            if self._places:
                width = active * SHORT
                self.gaps.append(Gap(place, place + width, duration_text(round(begin - before, 1))))
                place += width
            self._places.append(place)
            place += end - begin
            before = end
        self.length = max(place, 0.1)

    def place(self, time: float) -> float:
        """The place of a moment, given in seconds since 1970. A moment in a break is at the begin of that break."""
        number = max(0, bisect.bisect_right(self._begins, time) - 1)
        begin, end = self._spans[number]
        return self._places[number] + min(max(0.0, time - begin), end - begin)

    def ticks(self, most: int = 9) -> list[Tick]:
        """Ticks at round times of day in UTC, at most about `most`."""
        step = next((step for step in STEPS_S if self.length / step <= most), STEPS_S[-1])
        least_distance = self.length / (2 * most)
        ticks: list[Tick] = []
        for tick in self._ticks_every(step):
            if not ticks or tick.place - ticks[-1].place >= least_distance:
                ticks.append(tick)
        return ticks or [Tick(0.0, _of_day(self._spans[0][0], 1))]

    def _ticks_every(self, step: float) -> Iterator[Tick]:
        """A tick at each multiple of `step` at which the run was active."""
        for (begin, end), place in zip(self._spans, self._places, strict=True):
            number = int(begin // step)
            if begin % step > 0:
                number += 1
            while number * step <= end:
                yield Tick(place + number * step - begin, _of_day(number * step, step))
                number += 1


def _merge_spans(spans: Sequence[tuple[float, float]], longest_break_s: float) -> list[tuple[float, float]]:
    """The spans in order. Those with only a short break between them become one."""
    merged: list[tuple[float, float]] = []
    for begin, end in sorted(spans):
        if merged and begin - merged[-1][1] <= longest_break_s:
            last_begin, last_end = merged[-1]
            merged[-1] = (last_begin, max(last_end, end))
        else:
            merged.append((begin, max(end, begin)))
    return merged


def _of_day(time: float, step: float) -> str:
    moment = datetime.fromtimestamp(round(time, 3), UTC)
    if step >= 86400:
        return moment.strftime("%m-%d")
    text = moment.strftime("%H:%M" if step >= 60 else "%H:%M:%S")
    return f"{text}.{moment.microsecond // 100_000}" if step < 1 else text
