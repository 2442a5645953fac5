"""The commands that `withheld.py` plays, each with the lines of a scenario that come before it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import product
from pathlib import Path
from typing import NamedTuple

from tests.cases.cases import read
from tests.simulation.explore import agreement
from tests.simulation.explore.changes import CHANGES
from tests.simulation.explore.checked_play import RUN
from tests.simulation.language.script import Command, Fault, FollowAll, Show, When, parse

Lines = tuple[str, ...]


class Case(NamedTuple):
    """`command`: its line, and those of its triggers.

    `sound`: `before` without its fault. The case is left out if the fault makes no difference to the command.
    """

    before: Lines
    command: Lines
    sound: Lines = ()


HOSTS = ("healthy 3", "spare zk4", "release 3.8.6")
FIVE_HOSTS = ("healthy 5", "release 3.8.6")
CONTAINERS = ("healthy 3", "spare zk4", "in containers")
PODS = ("static 3", "in pods")

VERDICTS = ("status", "zkprov check", "zkprov prove")
STOPS = ("zkprov ok-to-stop zk1 -o json", "zkprov ok-to-stop zk3 -o json", "restart --only zk1", "restart --only zk3")
REMOVALS = ("zkprov ok-to-remove zk1 -o json", "zkprov ok-to-remove zk5 -o json", "remove zk1", "remove zk5")
OTHER_CHANGES = ("add zk4", "zkprov upgrade --to 3.9.5 --dry-run")

LATENT = ("lose myid", "lose java", "outdate config", "reject quorum port")
ON_HOSTS = (
    *(f"{fault} zk1" for fault in (*agreement.FAULTS, *LATENT)),
    *(f"{fault} zk3" for fault in ("close quorum port", "freeze", "diverge", "lose java")),
    "slow disk zk2 1s",
    "clock ahead zk4 1h",
    "old list zk1",
)
FAULTS = {
    HOSTS: (ON_HOSTS, (*VERDICTS[1:], *STOPS, *OTHER_CHANGES)),
    FIVE_HOSTS: (("crash zk2, zk3", "reject quorum port zk2", "lose myid zk2", "slow disk zk2, zk3 1s"), REMOVALS),
    ("healthy 3 observers 1",): (("lose java zk4", "outdate config zk4"), ("zkprov check", "restart")),
    ("static 3",): (("lose myid zk1", "outdate config zk1", "wipe zk1"), (*VERDICTS, *STOPS[:3], "zkprov adopt")),
    CONTAINERS: (
        ("compose all volumes=new", "compose zk1 volumes=new", "compose zk1 tag=3.8.6", "lose myid zk1"),
        (*VERDICTS, *STOPS[:3], "restart --dry-run", "add zk4"),
    ),
    PODS: (("template members=2", "template members=1", "template heap=2g", "crash zk2"), (*VERDICTS, *STOPS[:3])),
}
"""An ensemble → its faults, and the commands that are played after each of them."""

ADOPTED = ("healthy 3", "release 3.8.0", "own unit zk1, zk2, zk3", "zkprov adopt --soak 1s")
FURTHER = {
    (*HOSTS, "slow disk zk1 0.002s"): (*VERDICTS, *STOPS, "add zk4", "add --all-missing --dry-run"),
    FIVE_HOSTS: REMOVALS[::2],
    ("healthy 3", "in containers"): (*VERDICTS, *STOPS[::2], "restart --dry-run"),
    PODS: (*VERDICTS, *STOPS[::2], "restart --dry-run"),
    ADOPTED: ("zkprov leave --dry-run", "zkprov adopt --dry-run"),
    (*ADOPTED, "lose java zk2"): ("zkprov leave", "zkprov adopt --revert"),
    ("healthy 3", "edit zk1 heap=2g"): ("sync --dry-run", "restart --config --dry-run"),
    (*HOSTS, "edit zk4 jvm_flags=-Djava.security.auth.login.config=/etc/jaas.conf"): ("add zk4",),
    (*HOSTS, "edit zk4 settings.secureClientPort=2281 settings.ssl.keyStore.location=/etc/zk.p12"): ("add zk4",),
}

SCENARIO_FILES = Path(__file__).parents[1] / "scenarios"
OBJECTIONS = (
    "refused",
    "not healthy",
    "out of date",
    "busy",
    "degraded",
    "unsafe",
    "unknown",
    "stopped at",
    "failed at",
)
"""How the line of a command that refuses begins."""


def cases() -> list[Case]:
    return [*_after_faults(), *_further(), *_in_scenario_files()]


def _after_faults() -> Iterator[Case]:
    for setup, (faults, commands) in FAULTS.items():
        for fault, command in product(faults, commands):
            yield Case((*setup, fault, "wait 30s"), (command,), sound=setup)


def _further() -> Iterator[Case]:
    """Sound ensembles, the states in which a rare question is asked, and the plan of each kind of change."""
    for before, commands in FURTHER.items():
        yield from (Case(before, (command,)) for command in commands)
    yield from (Case(change.before, (f"{change.command} --dry-run",)) for change in CHANGES)


def _in_scenario_files() -> list[Case]:
    """The shortest scenario for each command and each way in which it refuses."""
    found: dict[tuple[object, ...], list[Case]] = {}
    for file in sorted(SCENARIO_FILES.glob("*.txt")):
        for written in read(file.read_text()):
            for case, line in _commands_in(written.command, written.printed.splitlines()):
                script = parse((*case.before, *case.command))
                if line.startswith(OBJECTIONS) and _is_repeatable(command := script.actions[-1]):
                    cause = line.partition(";")[0].rpartition(" at step ")[2].lstrip("0123456789")
                    found.setdefault((command.words[0], cause, script.setup.in_containers), []).append(case)
    return [min(alike, key=lambda case: len(case.before)) for alike in found.values()]


def _commands_in(lines: Lines, printed: Sequence[str]) -> Iterator[tuple[Case, str]]:
    """Each command with the line that it prints. It ends where answers are withheld, or two commands run at once."""
    if not lines or parse(lines).setup.without_rule:
        return
    actions = parse(lines).actions
    counts = [len(parse(("healthy 1", *lines[:end])).actions) for end in range(len(lines) + 1)]
    results = iter(printed)
    for number, action in enumerate(actions, 1):
        nested = [inner for trigger in getattr(action, "triggers", ()) for inner in trigger.actions]
        if any(isinstance(inner, Command) for inner in nested) or getattr(action, "withholding", None):
            return
        if isinstance(action, Command | FollowAll | Show):
            first = counts.index(number) - 1
            yield Case(lines[:first], lines[first : first + counts.count(number)]), next(results, "")


def _is_repeatable(action: object) -> bool:
    """Whether it is a command with fixed words, whose faults happen at a step, however long the steps take."""
    if not isinstance(action, Command) or not action.words or RUN in action.words:
        return False
    are_at_steps = all(trigger.when in (When.BEFORE_STEP, When.AFTER_STEP) for trigger in action.triggers)
    happenings = [happening for trigger in action.triggers for happening in trigger.actions]
    # `slow answers` delays answers itself, beyond the time limit of a step
    return are_at_steps and all(isinstance(x, Fault) and x.verb != "slow answers" for x in happenings)
