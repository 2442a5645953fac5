"""The simulation reaches nothing outside its process, and a seed repeats it exactly.

Each sample runs in a process of its own, because an audit hook cannot be removed, and caches hide first uses.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from tests.simulation.explore.checked_play import play_checked

pytestmark = [pytest.mark.slow, pytest.mark.programs]

SAMPLE = (
    "healthy 3|spare zk4|replace zk1 zk4|at after reconfig: kill; crash zk2|follow all|status|zkprov history",
    "healthy 3|restart|at after stop zk1: interrupt|abort",
    "empty 3|zkprov bootstrap",
    "healthy 3|spare zk4, zk5, zk6, zk7|outage zk4, zk5, zk6, zk7|zkprov heal --keep zk1",
)
OUTSIDE = (
    "socket.",
    "subprocess.",
    "os.exec",
    "os.fork",
    "os.posix_spawn",
    "os.spawn",
    "os.system",
    "_thread.start",
    "time.sleep",
)
"""How the names of Python's audit events begin that the simulation must not cause."""
HARMLESS = {"socket.gethostname"}
"""It only reads the name of this machine, which is part of the operator's name."""


def play_sample() -> dict[str, object]:
    outside: set[str] = set()

    def audit(event: str, _: object) -> None:
        if event.startswith(OUTSIDE) and event not in HARMLESS:
            outside.add(event)

    sys.addaudithook(audit)
    played = [play_checked(scenario.split("|")) for scenario in SAMPLE]
    events = [event for one in played for outcome in one.player.stage.outcomes for event in outcome.events]
    return {"outside": sorted(outside), "texts": [one.text for one in played], "events": msgspec.to_builtins(events)}


def sample_with(hash_seed: int) -> dict[str, object]:
    """`hash_seed` decides the order of sets."""
    command = [sys.executable, "-m", "tests.simulation.self_tests.test_isolation"]
    variables = {**os.environ, "PYTHONHASHSEED": str(hash_seed)}
    ended = subprocess.run(command, cwd=Path(__file__).parents[3], env=variables, stdout=subprocess.PIPE, check=True)
    return json.loads(ended.stdout)


@pytest.fixture(scope="module")
def sample():
    return sample_with(hash_seed=1)


def test_uses_no_socket_program_or_thread(sample):
    assert sample["outside"] == []


def test_a_seed_gives_the_same_events_in_another_process(sample):
    assert any(event["kind"] == "step.done" for event in sample["events"])
    assert sample_with(hash_seed=2) == sample


if __name__ == "__main__":
    print(json.dumps(play_sample()))
