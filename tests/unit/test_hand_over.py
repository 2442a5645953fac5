"""A leader that is to be stopped, and an answer that got lost: it is stopped only where the others are still seen to stand without it.

A reconfig whose answer is lost at this moment cannot be had from real servers at will, so it is handed in.
"""

from __future__ import annotations

import threading
from collections.abc import Set
from types import SimpleNamespace
from typing import Any

import pytest

from tests.unit.facts_made import FakeSurvey, healthy, members
from zkprov.checks.health import Health, check_health
from zkprov.checks.verdict import Purpose, first_stop
from zkprov.engine.gates import GateFailed
from zkprov.ensemble import reconfig
from zkprov.ensemble.clock import SYSTEM_CLOCK
from zkprov.ensemble.tasks import THREADS
from zkprov.operations.restart import handover


class Gates:
    """What the others show. `fresh`: whether the last survey still counts."""

    def __init__(self, made: FakeSurvey, fresh: bool) -> None:
        self._made, self.leaving, self.fresh = made, frozenset[int](), fresh
        self.first_stop = first_stop

    def patience_s(self, usual_s: float) -> float:
        return usual_s

    def health(self) -> Health:
        return check_health(self._made.health().topology.survey, Purpose.CHANGE, excused=self.leaving)

    survey_again = health

    def pause(self, wait_s: float) -> None:
        pass


def hand_over(
    made: FakeSurvey,
    monkeypatch: pytest.MonkeyPatch,
    *,
    fresh: bool = False,
    running: Set[str] = frozenset(),
    ended: bool = False,
    slow: bool = False,
) -> list[str]:
    """What was done to the leader, server 3 of three. `running`: the others that answer at all after the lost answer. `ended`: its host
    has stopped it by then. `slow`: that host was ready so late that the survey no longer counts.
    """
    live, done, now = members([1, 2, 3]), list[str](), iter(range(1000))
    lost = reconfig.Outcome(reconfig.Answer.UNKNOWN, "no answer yet")
    gates = Gates(made, not slow)

    def join(*_: object, **__: object) -> reconfig.Outcome:
        done.append("asked")
        gates.fresh = fresh
        return lost

    monkeypatch.setattr(reconfig, "join", join)
    monkeypatch.setattr(handover, "_give_vote_back", lambda *_: lost)
    step: Any = SimpleNamespace(server=3, host="zk3")
    host: Any = SimpleNamespace(stop_observer=lambda *_: ended, stop=lambda _: done.append("stopped"))
    run: Any = SimpleNamespace(
        gates=gates,
        ensemble=SimpleNamespace(
            tasks=THREADS,
            inventory=SimpleNamespace(host=lambda name: name),
            quick_looks=lambda names: [SimpleNamespace(name=n, up=n in running) for n in names],
        ),
        events=SimpleNamespace(emit=lambda *_, **__: None),
        client=None,
        stop=threading.Event(),
        clock=SimpleNamespace(monotonic=lambda: float(next(now)), wait=SYSTEM_CLOCK.wait),
        plan=SimpleNamespace(options=SimpleNamespace(overrides=())),
    )
    server = live.get(3)
    assert server is not None
    try:
        handover.hand_over(run, host, step, live, server, healthy(3).health())
    except GateFailed:
        done.append("refused")
    return done


def test_the_others_are_looked_at_again(monkeypatch: pytest.MonkeyPatch) -> None:
    assert hand_over(healthy(3), monkeypatch) == ["asked", "stopped"]
    assert hand_over(healthy(3).down(2), monkeypatch) == ["asked", "refused"]


def test_a_leader_that_its_host_has_stopped_had_handed_over(monkeypatch: pytest.MonkeyPatch) -> None:
    assert hand_over(healthy(3).down(2), monkeypatch, ended=True) == ["asked"]


def test_a_member_that_dies_while_the_leader_s_host_gets_ready(monkeypatch: pytest.MonkeyPatch) -> None:
    assert hand_over(healthy(3), monkeypatch, slow=True) == ["asked", "stopped"]
    assert hand_over(healthy(3).down(2), monkeypatch, slow=True) == ["refused"]


def test_a_fresh_survey_is_enough_while_the_others_run(monkeypatch: pytest.MonkeyPatch) -> None:
    """They elect a leader then, so no survey would be healthy, and clients would wait for it."""
    electing = healthy(3).down(1).down(2)
    assert hand_over(electing, monkeypatch, fresh=True, running={"zk1", "zk2"}) == ["asked", "stopped"]
    assert hand_over(electing, monkeypatch, fresh=True, running={"zk1"}) == ["asked", "refused"]
    assert hand_over(electing, monkeypatch, fresh=False, running={"zk1", "zk2"}) == ["asked", "refused"]
