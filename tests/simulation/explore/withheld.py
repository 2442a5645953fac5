"""Plays commands again and again, each time without other answers. `permissions.py` judges the results.

Each case is played without each question that its command asks. The seed draws the machine, the way, and whether one
answer or each is withheld. Each case is also played without whole hosts, and with a first survey that has no answers.

The cases run on hosts, containers and pods. `check --manifest` is not simulated.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from random import Random

from tests.simulation.explore.findings import Findings, last_line
from tests.simulation.explore.permissions import Decision, check_withheld, decide, excuses_for
from tests.simulation.explore.withheld_cases import Case, Lines
from tests.simulation.language.script import Command, parse
from tests.simulation.language.simulated_stage import SimulatedStage
from tests.simulation.support.scene import Scene
from tests.simulation.world.withholding import GROUPS, QUESTIONS, Way

ALWAYS = ("survey of all lost #1", "host of all lost", "host of all late")
ALWAYS_OF_SUSPECT = ("host of {} lost", "everything of {} lost")
SETTLED_S = 120.0
"""A case is left out if its result changes by itself within this time, because a lost answer makes a command wait."""

Asked = Mapping[tuple[str, str], int]


def play_withheld(some: Iterable[Case], seed: int, *, is_complete: bool = False) -> Findings:
    """`is_complete`: whether to play each machine, way and time, instead of drawing them."""
    findings = Findings()
    for case in some:
        stage = _stage_after(case.before).copy()
        usual = decide(stage, _command_of(case))
        if not _is_worth_playing(case, usual):
            continue
        asked = stage.world.answers.asked
        random = Random(f"{seed} {case}")
        for withheld in dict.fromkeys(_all(asked) if is_complete else _drawn(asked, _suspects(case, asked), random)):
            play_case(case, withheld, usual, findings)
    return findings


def play_case(case: Case, withheld: str, usual: Decision, findings: Findings) -> None:
    """`withheld`: the words after `withhold`."""
    line = f"withhold {withheld}"
    command = _command_of(case)
    before = _stage_after(case.before)
    stage = before.copy()
    findings.scenarios += 1
    try:
        stage.cause(*parse(("healthy 1", line)).actions)
        decision = decide(stage, command)
        excuses = excuses_for(command, before.world, stage.world.answers.missed)
        check_withheld(usual, decision, excuses, is_once=stage.world.answers.is_once)
    except Exception as wrong:
        findings.note((*case.before, line, *case.command), last_line(wrong))
    findings.changes += "after journal begin" in stage.points


@lru_cache(maxsize=16)
def _stage_after(lines: Lines) -> SimulatedStage:
    """Callers play on a copy."""
    stage = Scene(*lines).stage.copy()
    stage.world.answers.asked.clear()
    return stage


def _command_of(case: Case) -> Command:
    (command,) = parse(("healthy 1", *case.command)).actions
    return command


def _is_worth_playing(case: Case, usual: Decision) -> bool:
    command = _command_of(case)
    if case.sound and decide(_stage_after(case.sound).copy(), command) == usual:
        return False
    later = _stage_after(case.before).copy()
    later.wait(SETTLED_S)
    return decide(later, command).result == usual.result


def _suspects(case: Case, asked: Asked) -> list[str]:
    """The machines that the fault names, or else those that the whole scenario names, or else all."""
    machines = sorted({name for _, name in asked})
    for lines in (case.before[len(case.sound) :], case.command):
        if named := sorted(set(re.findall(r"zk\d+", " ".join(lines))).intersection(machines)):
            return named
    return machines


def _times_asked(asked: Asked, word: str) -> dict[str, int]:
    """Machine → how often it was asked that question, or the most frequent one of that group."""
    times: dict[str, int] = {}
    for (question, name), count in sorted(asked.items()):
        if question in QUESTIONS[word]:
            times[name] = max(count, times.get(name, 0))
    return times


def _all(asked: Asked) -> Iterator[str]:
    for word in QUESTIONS:
        times = _times_asked(asked, word)
        if times and word in GROUPS:
            times["all"] = max(times.values())
        for name, count in times.items():
            for way in Way:
                yield f"{word} of {name} {way}"
                yield from (f"{word} of {name} {way} #{time}" for time in range(1, count + 1))


def _drawn(asked: Asked, suspects: list[str], random: Random) -> Iterator[str]:
    if not asked:
        return
    yield from ALWAYS
    yield from (withheld.format(random.choice(suspects)) for withheld in ALWAYS_OF_SUSPECT)
    for word in QUESTIONS:
        if times := _times_asked(asked, word):
            # the answers of a suspect show its fault, so it is drawn as often as all others together
            name = random.choice([*times, *[name for name in suspects if name in times] * max(1, len(times) - 2)])
            time = random.choice(("", f" #{random.randint(1, times[name])}"))
            yield f"{word} of {name} {random.choice(tuple(Way))}{time}"
