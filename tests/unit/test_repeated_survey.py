"""Before an act a survey that became old is repeated: slow writes or slow answers do not undo a step, and a changed ensemble stops it."""

from __future__ import annotations

import threading
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from tests.unit.facts_made import FakeSurvey, healthy
from tests.unit.plans_made import plan
from zkprov.engine import step_tools
from zkprov.engine.events import Events
from zkprov.engine.gates import GateFailed, GateWaiter
from zkprov.model.facts import Survey
from zkprov.plan.plan import Options


class Scene:
    """An ensemble that takes `answer_s` to answer a survey, and `write_s` to record an intention, by a clock of its own."""

    def __init__(self, answer_s: float = 0.1, write_s: float = 0.1) -> None:
        self.time, self.surveys, self.answer_s, self.write_s = 0.0, 0, answer_s, write_s
        self.made: FakeSurvey = healthy(3)
        clock: Any = SimpleNamespace(monotonic=lambda: self.time, now=lambda: self.time, wait=lambda *_: False)
        world: Any = SimpleNamespace(survey=self.survey, size=None)
        stop = threading.Event()
        self.gates = GateWaiter(world, Options(), Events("4f1c00", clock.now, []), clock, stop)
        self.run: Any = SimpleNamespace(
            gates=self.gates, clock=clock, plan=plan(), record_intent=self.write, checkpoint=lambda: None,
            events=SimpleNamespace(emit=lambda *_, **__: None),
        )  # fmt: skip
        self.health = self.gates.wait_until_passed()

    def survey(self, names: object = None, *, clients: bool = True) -> Survey:
        self.surveys += 1
        began, self.time = self.time, self.time + self.answer_s
        found = self.made.survey
        late = [
            msgspec.structs.replace(s, srvr=msgspec.structs.replace(s.srvr, at=self.answer_s)) for s in found.servers
        ]
        return msgspec.structs.replace(found, began=began, took=self.answer_s, servers=tuple(late))

    def write(self, _: object) -> None:
        self.time += self.write_s

    def intended(self, deadline: float = 100.0) -> bool:
        return step_tools.still_fresh_after_intent(self.run, self.run.plan.steps[1], deadline, self.health)


def test_a_quick_ensemble_is_surveyed_once() -> None:
    scene = Scene()
    assert scene.intended() and scene.surveys == 1


@pytest.mark.parametrize(("answer_s", "write_s"), [(3.0, 0.1), (0.1, 9.0), (4.0, 4.0), (1.5, 2.0)])
def test_slow_answers_and_slow_writes_do_not_stop_a_step(answer_s: float, write_s: float) -> None:
    scene = Scene(answer_s, write_s)
    assert scene.intended() and scene.surveys == 2


def test_an_election_during_the_writes_stops_it() -> None:
    scene = Scene(write_s=5.0)
    scene.made = healthy(3, zxid=0x800000001)
    assert not scene.intended()
    with pytest.raises(GateFailed, match="the leader is zk3 in epoch 8, and was zk3 in epoch 7"):
        scene.intended(deadline=0.0)


def test_a_voter_that_failed_during_the_writes_stops_it() -> None:
    scene = Scene(write_s=5.0)
    scene.made = healthy(3).down(2)
    assert not scene.intended()


def test_a_survey_slower_than_the_sync_limit_is_no_ground_for_an_act() -> None:
    """ZooKeeper drops a follower that it has not heard from for 10 s."""
    scene = Scene(answer_s=11.0)
    assert not scene.intended()
    with pytest.raises(GateFailed, match="another survey took 11 s; the limit is 10 s"):
        scene.intended(deadline=0.0)
