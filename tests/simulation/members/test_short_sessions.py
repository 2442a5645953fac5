"""Jobs open and close sessions during a removal. They know all servers, so they must not stop it."""

from __future__ import annotations

from random import Random

import pytest

from tests.simulation.explore.checked_play import play_checked

ALL = "zk1, zk2, zk3, zk4"


def removal_beside(*triggers, leader="zk3"):
    lines = ["healthy 4", f"leader {leader}", f"client app knows {ALL} count=5", "remove zk1"]
    return play_checked([*lines, *(f"after {at_s:.1f}s: client {action}" for at_s, action in sorted(triggers))]).text


def test_a_successor_that_has_ended_too_stops_nothing():
    starts = [(at_s, f"job knows {ALL}") for at_s in (3.0, 4.5, 5.9)]
    assert removal_beside(*starts, (8.0, "job ends")).startswith("done")


def test_a_session_that_expires_just_after_a_try_stops_nothing():
    long = [(at_s, f"long knows {ALL} timeout=40s") for at_s in (4.5, 5.1, 5.6, 6.3)]
    assert removal_beside(*long, (6.1, f"short knows {ALL} timeout=6s"), (6.9, "short ends")).startswith("done")


@pytest.mark.parametrize("seed", range(20))
def test_jobs_that_come_and_go_stop_nothing(seed):
    random = Random(seed)
    triggers = []
    for job in range(random.randint(2, 5)):
        at_s = random.uniform(2, 12)
        start = f"job{job} knows {ALL} timeout={random.choice([4, 6, 18, 40])}s"
        for action in [start] * random.randint(1, 3) + [f"job{job} ends"]:
            triggers.append((at_s, action))
            at_s += random.uniform(0.2, 2.5)
    assert removal_beside(*triggers, leader=random.choice(["zk1", "zk3"])).startswith("done")
