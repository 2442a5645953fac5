"""Chains of commands from two machines, while the ensemble has newcomers.

An ensemble grows. Then comes each second change, with each way to disturb and to end it. The seed draws the machine of
each command, the moment of a kill, and the last commands.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import permutations, product
from random import Random

from tests.simulation.explore.checked_play import RUN
from tests.simulation.explore.every_point import Scenario

SETUP = ("healthy 3", "spare zk4, zk5, zk6, zk7, zk8")
GROWTHS = (("zk4", "zk5"), ("zk4", "zk5", "zk6"))
LEADER = "zk3"
LEAVE = "zkprov leave"
LATER = ("add zk8", "remove zk2", "replace zk2 zk8", "zkprov set-role zk2 observer", "zkprov adopt --soak 1s", LEAVE)
MOMENTS = (*(f"after step {number}" for number in (1, 2, 3, 4)), "at after reconfig", "at after reconfig #2")


def chains(seed: int) -> list[Scenario]:
    middles = [(growth, middle) for growth in GROWTHS for middle in _middles(growth[-1], Random(f"{seed} {growth}"))]
    return [_chain(*parts, Random(f"{seed} {number}")) for number, parts in enumerate(middles)]


def _chain(growth: tuple[str, ...], middle: Scenario, random: Random) -> Scenario:
    lines = (f"add {' '.join(growth)}", *middle)
    return (*SETUP, *(_on_any_machine(line, random) for line in lines))


def _middles(newcomer: str, random: Random) -> Iterator[Scenario]:
    """The lines after the growth. A client that knows only a leaving server stops its removal."""
    kinds = ("zk1", LEADER, newcomer)
    removals = [(f"remove {' '.join(names)}", names) for size in (1, 2) for names in permutations(kinds, size)]
    removals += [(f"replace {name} zk7", (name,)) for name in kinds]
    others = [(f"zkprov set-role {name} observer", (name,)) for name in kinds]
    others += [("add zk7", ("zk7",)), (f"restart {LEADER}", (LEADER,)), (LEAVE, ("zk1",))]

    for command, names in (*removals, *others):
        for later in LATER if command == LEAVE else [random.choice(LATER)]:
            yield command, later
        is_removal = (command, names) in removals
        for crashed, ending in product(("", *names), ("abort", "resume")):
            afterwards = (*([f"crash {crashed}"] if crashed else []), "wait 30s", f"{ending} {RUN}")
            killed = (command, f"{random.choice(MOMENTS)}: kill", *afterwards, random.choice(LATER))
            stopped = (f"client app knows {names[-1]}", command, *afterwards)
            yield from [killed, stopped] if is_removal and ending == "abort" else [killed]


def _on_any_machine(line: str, random: Random) -> str:
    is_command = line.startswith(("add", "remove", "replace", "restart", "abort", "resume", "zkprov"))
    return f"elsewhere {line}" if is_command and random.random() < 0.5 else line
