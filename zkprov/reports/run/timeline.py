"""The timeline of a run: what is where on its time axis, in percent of the axis. Pure; `timeline.html.j2` draws it.

The page's tables have every figure. The timeline leaves out what is too narrow to be seen.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import partial
from itertools import groupby
from typing import NamedTuple

from zkprov.reports.run.document import Ending, Moment, Pause, RunReport, StepRow, Try
from zkprov.reports.run.reader import timestamp_of
from zkprov.reports.run.reboots import reboots_text
from zkprov.reports.run.time_axis import Axis
from zkprov.reports.words import step_label
from zkprov.reports.writes import milliseconds

MOST_ROWS = 40
"""Of steps. In a longer run, several steps share a row."""
MOST_PAUSES = 400
MOST_TICKS = 7
THIN = 0.15
"""Percent of the axis. A value that lasted for less is not drawn on its own."""
NARROWEST_TEXT = 1.0
"""Percent of the axis."""
PATTERNS = {Ending.FAILED: "Striped", Ending.CUT_OFF: "Hollow", Ending.IN_HAND: "Outlined"}
"""How the bar of a step that is not done differs from others, apart from its colour."""
ENDINGS = {"cut off": "interrupted", "in hand": "running"}
"""How a step or an attempt ended, in other words than in documents."""


def ending_text(ending: str) -> str:
    """An ending as people read it."""
    return ENDINGS.get(str(ending), str(ending))


class AxisPart(NamedTuple):
    """A part of the axis, and the text in it."""

    begin: float
    width: float
    text: str = ""


class Bar(NamedTuple):
    """One try at a step."""

    part: AxisPart
    tried: Try


class Row(NamedTuple):
    """One step, or several in a row that ended alike. `reboots`: when their hosts rebooted."""

    numbers: str
    name: str
    ending: Ending
    bars: list[Bar]
    reboots: list[AxisPart]


class Lane(NamedTuple):
    """A value over time: when it was seen, the room for its text, and when there was no survey.

    `changes`: its values in order; empty if there is only one.
    """

    name: str
    changes: str
    seen: list[AxisPart]
    rooms: list[AxisPart]
    unseen: list[AxisPart]


class Level(NamedTuple):
    """A length of write pauses, in percent of the chart's height."""

    height: float
    text: str


class Pauses(NamedTuple):
    """`placed`: each with its height. `unplaced`: only its step is known, not its moment. `longest`: of those that are placed."""

    placed: list[tuple[AxisPart, float]]
    unplaced: list[tuple[AxisPart, float]]
    levels: list[Level]
    longest: AxisPart | None


class Timeline(NamedTuple):
    """`ticks`: times of day. `gaps`: shortened parts; `gap_notes`: how long each was, and the room for that text."""

    ticks: list[AxisPart]
    gaps: list[AxisPart]
    gap_notes: list[AxisPart]
    steps: list[Row]
    lanes: list[Lane]
    pauses: Pauses
    legend: str
    description: str


def timeline(report: RunReport) -> Timeline:
    periods = [(attempt.began, attempt.ended) for attempt in report.attempts] or [(report.began, report.ended)]
    axis = Axis([(timestamp_of(began), timestamp_of(ended)) for began, ended in periods])
    ticks = axis.ticks(MOST_TICKS)
    return Timeline(
        ticks=[_part(axis, t.place, t.place, t.label) for t in ticks],
        gaps=[_part(axis, gap.begin, gap.end) for gap in axis.gaps],
        gap_notes=_gap_notes(axis),
        steps=_rows(report, axis),
        lanes=[_lane(name, partial(value, report), report, axis) for name, value in LANES.items()],
        pauses=_pauses(report, axis),
        legend=_legend(report),
        description=_description(report),
    )


def _legend(report: RunReport) -> str:
    endings = {tried.ending for step in report.steps for tried in step.tries}
    sentences = [f"{pattern}: {ending_text(ending)}." for ending, pattern in PATTERNS.items() if ending in endings]
    if report.reboots:
        sentences.append("Line within a bar: the host reboots.")
    return " ".join(sentences)


def _part(axis: Axis, begin: float, end: float, text: str = "") -> AxisPart:
    """From one place on the axis to another."""
    percent = 100 / axis.length
    return AxisPart(round(begin * percent, 3), round(max(0.0, end - begin) * percent, 3), text)


def _between(axis: Axis, began: str, ended: str) -> AxisPart:
    return _part(axis, axis.place(timestamp_of(began)), axis.place(timestamp_of(ended)))


def _gap_notes(axis: Axis) -> list[AxisPart]:
    """Around the middle of each gap, up to halfway to the next gap or to the end of the axis."""
    middles = [(gap.begin + gap.end) / 2 for gap in axis.gaps]
    notes: list[AxisPart] = []
    for gap, middle, before, after in zip(axis.gaps, middles, [None, *middles], [*middles[1:], None], strict=False):
        left = middle if before is None else (middle - before) / 2
        right = axis.length - middle if after is None else (after - middle) / 2
        half = min(left, right)
        notes.append(_part(axis, middle - half, middle + half, f"{gap.lasted} later"))
    return notes


# Steps --------------------------------------------------------------------------------------------------------------


def _rows(report: RunReport, axis: Axis) -> list[Row]:
    """Steps share rows if there are too many, but those that failed or are unfinished have their own."""
    steps_per_row = math.ceil(len(report.steps) / MOST_ROWS)
    rows: list[Row] = []
    for ending, group in groupby(report.steps, key=lambda step: step.ending):
        alike = list(group)
        if ending is Ending.DONE:
            size = steps_per_row
        elif ending is Ending.NOT_REACHED and steps_per_row > 1:
            size = len(alike)
        else:
            size = 1
        rows += [_row(alike[first : first + size], report, axis) for first in range(0, len(alike), size)]
    return rows


def _row(steps: Sequence[StepRow], report: RunReport, axis: Axis) -> Row:
    first = steps[0]
    last = steps[-1]
    bars = [Bar(_between(axis, t.began, t.ended), t) for s in steps for t in s.tries]
    name = step_label(first.name, first.host)
    numbers = {s.number for s in steps}
    reboots = [_between(axis, r.began, r.ended or report.ended) for r in report.reboots if r.step in numbers]
    if len(steps) == 1:
        return Row(str(first.number), name, first.ending, bars, reboots)
    return Row(f"{first.number}–{last.number}", f"{name} …", first.ending, bars, reboots)


# Leader, epoch and config -------------------------------------------------------------------------------------------

UNKNOWN = "unknown"
LANES: dict[str, Callable[[RunReport, Moment], str]] = {
    "leader": lambda report, m: report.name_of(m.leader),
    "epoch": lambda _, m: UNKNOWN if m.epoch is None else str(m.epoch),
    "config": lambda _, m: m.config or UNKNOWN,
}


class _Sighting(NamedTuple):
    """From where to where on the axis a value was seen."""

    begin: float
    until: float
    text: str


def _lane(name: str, value: Callable[[Moment], str], report: RunReport, axis: Axis) -> Lane:
    sightings = _sightings(value, report, axis)
    # the room of a value ends where the next one begins
    ends = [*(sighting.begin for sighting in sightings[1:]), axis.length]
    seen = []
    rooms = []
    unseen = []
    for sighting, end in zip(sightings, ends, strict=False):
        seen.append(_part(axis, sighting.begin, sighting.until, sighting.text))
        room = _part(axis, sighting.begin, end, sighting.text)
        if room.width >= NARROWEST_TEXT:
            rooms.append(room)
        if end > sighting.until:
            unseen.append(_part(axis, sighting.until, end))

    values = [text for text, _ in groupby(map(value, report.moments))]
    return Lane(name=name, changes=_changes(values), seen=seen, rooms=rooms, unseen=unseen)


def _sightings(value: Callable[[Moment], str], report: RunReport, axis: Axis) -> list[_Sighting]:
    sightings: list[_Sighting] = []
    moments = report.moments
    thin = axis.length * THIN / 100
    for number, moment in enumerate(moments):
        # without surveys, it is unknown when a value was last seen: it is valid until the next one
        next_time = moments[number + 1].time if number + 1 < len(moments) else report.ended
        begin = axis.place(timestamp_of(moment.time))
        until = axis.place(timestamp_of(moment.until if report.moments_told else next_time))
        text = value(moment)

        last = sightings[-1] if sightings else None
        if last and (last.text == text or begin - last.begin < thin):
            sightings[-1] = _Sighting(last.begin, until, text)
        else:
            sightings.append(_Sighting(begin, until, text))
    return sightings


def _changes(values: Sequence[str]) -> str:
    shown = values if len(values) < 4 else (values[0], "…", values[-1])
    return " → ".join(shown) if len(values) > 1 else ""


# Write pauses -------------------------------------------------------------------------------------------------------


def _pauses(report: RunReport, axis: Axis) -> Pauses:
    longest = sorted(report.pauses, key=lambda pause: -pause.lasted_s)[:MOST_PAUSES]
    placed = [(_pause(pause, axis), pause.lasted_s) for pause in longest]

    steps_with_pauses = {pause.step for pause in report.pauses}
    tries = [tried for step in report.steps for tried in step.tries if tried.step not in steps_with_pauses]
    unplaced = [
        (_between(axis, tried.began, tried.ended), tried.pause_s) for tried in tries if tried.pause_s is not None
    ]

    lengths_s = [pause_s for _, pause_s in (*placed, *unplaced)]
    highest_s = max(lengths_s, default=0.0) or 0.001
    return Pauses(
        placed=[(part, _height(pause_s, highest_s)) for part, pause_s in placed],
        unplaced=[(part, _height(pause_s, highest_s)) for part, pause_s in unplaced],
        levels=_levels(highest_s) if lengths_s else [],
        longest=placed[0][0] if placed else None,
    )


def _pause(pause: Pause, axis: Axis) -> AxisPart:
    began = timestamp_of(pause.began)
    return _part(axis, axis.place(began), axis.place(began + pause.lasted_s), milliseconds(pause.lasted_s))


def _height(pause_s: float, highest_s: float) -> float:
    """The longest pause takes 80 percent, so that there is room for a round length above it."""
    return round(80 * (pause_s / highest_s), 2)


def _levels(highest_s: float) -> list[Level]:
    """A round length, 1, 2 or 5 times a power of ten, and twice that length."""
    most = highest_s * 0.625
    power = 10.0 ** math.floor(math.log10(most))
    half = next((n * power for n in (5, 2) if n * power <= most), power)
    unit, factor = ("s", 1) if highest_s >= 1.6 else ("ms", 1000)
    return [Level(_height(s, highest_s), f"{s * factor:g} {unit}") for s in (half, 2 * half)]


def _description(report: RunReport) -> str:
    """What the timeline shows, for screen readers."""
    parts = [f"{report.done} of {len(report.steps)} steps are done, over {report.took_s:.1f} seconds."]
    if report.moments:
        leaders = [leader for leader, _ in groupby(m.leader for m in report.moments)][:12]
        parts.append(f"Leader: {', then '.join(map(report.name_of, leaders))}.")
    if report.reboots:
        parts.append(f"Rebooted: {reboots_text(report.reboots[:12])}.")
    if report.pause_s is not None:
        parts.append(f"The longest write pause is {milliseconds(report.pause_s)}.")
    return " ".join([*parts, "The tables below have every figure."])
