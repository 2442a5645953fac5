"""What is looked at once more between the gates and an act, and in which order: rules, fence, kill switch, the age of the look.

A pause that is asked for between two writes, or a file that comes up between two looks, cannot be timed on real servers.
"""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from tests.unit.engine.test_step_tools import THREE, Host, engine
from tests.unit.facts_made import NOW_MS, OTHERS, FakeSurvey, disk_of, healthy, host, members
from tests.unit.facts_made import server as known
from zkprov.checks.health import Health
from zkprov.checks.newcomers import SEASON_S
from zkprov.checks.verdict import GateResult, Purpose, Verdict
from zkprov.engine.gates import GateFailed
from zkprov.ensemble import reconfig
from zkprov.model.disk_facts import Disk
from zkprov.model.errors import InterruptedRun
from zkprov.model.facts import Conf, Digests
from zkprov.model.server import Role
from zkprov.operations.add_node import steps as add_steps
from zkprov.plan.step import Step, StepKind

# -- the age of the look


@pytest.mark.parametrize(("fresh", "surveys"), [(True, 1), (False, 2)])
def test_a_start_surveys_again_if_its_survey_became_old_at_the_fence(
    fresh: bool, surveys: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    run, taken = engine(Host(None, active=False), THREE), list[int]()

    def passed(**_: Any) -> Any:
        taken.append(1)
        return SimpleNamespace(topology=SimpleNamespace(live=THREE, members=()))

    def prove(*_: Any) -> None:
        raise InterruptedRun("enough")

    run.gates.wait_until_passed, run.gates.fresh = passed, fresh
    monkeypatch.setattr(add_steps, "_still_empty", lambda *_: None)
    monkeypatch.setattr(add_steps, "take_from_members", lambda *_: None)
    monkeypatch.setattr(add_steps, "check_one_quorum", prove)
    with pytest.raises(InterruptedRun, match="enough"):
        add_steps.start_joiner(run, run.plan.steps[0])
    assert len(taken) == surveys


# -- the kill switch is read after the fence


@pytest.mark.parametrize("number", [1, 2, 3])
def test_a_pause_that_came_while_the_fence_waited_is_seen(number: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Whoever has written `/zkprov/paused` and sees no later write of the run knows that no act follows."""
    target = Host(None, active=False)
    run = engine(target, THREE)
    step = msgspec.structs.replace(run.plan.steps[number - 1], before=THREE)
    paused = [False]

    def fence(_: int) -> None:
        paused[0] = True

    def checkpoint() -> None:
        if paused[0]:
            raise InterruptedRun("paused: maintenance")

    monkeypatch.setattr(add_steps, "release_of", lambda _: "")
    run.fence, run.record_intent, run.checkpoint = fence, lambda s: fence(s.number), checkpoint
    run.ledger.now_ms = lambda: NOW_MS
    monkeypatch.setattr(add_steps, "_still_empty", lambda *_: None)
    monkeypatch.setattr(add_steps, "take_from_members", lambda *_: None)
    monkeypatch.setattr(add_steps, "_rules", lambda *_: None)
    monkeypatch.setattr(add_steps, "check_one_quorum", lambda *_: None)
    monkeypatch.setattr(reconfig, "join", lambda *_, **__: pytest.fail("asked for a reconfig"))
    for act in ("install", "configure", "enable", "start"):
        monkeypatch.setattr(Host, act, lambda *_: pytest.fail("touched the host"), raising=False)
    with pytest.raises(InterruptedRun, match="maintenance"):
        if step.kind is StepKind.START:
            add_steps.start_joiner(run, step)
        else:
            add_steps.change_role(run, step, Role.OBSERVER if step.kind is StepKind.ADMIT else Role.PARTICIPANT)
    assert target.done == []


# -- R5 once more, at the start


@pytest.mark.parametrize(
    "came",
    [
        Disk(None, {}, None, None, initialize=True),
        disk_of(4, members((1, 2, 3, 4)), active=False),
        disk_of(4, members((4,)), has_data=False, active=False),
    ],
    ids=["initialize", "data", "list"],
)
def test_a_file_that_came_since_the_plan_was_made_stops_the_start(came: Disk) -> None:
    made = healthy(3).ledger((1, 2, 3)).spare("zk4")
    run = engine(Host(None, active=False), THREE)
    run.ensemble.inventory_host = lambda _: host(4)
    add_steps._still_empty(run, made.health(Purpose.CHANGE), run.plan.steps[0])
    with pytest.raises(GateFailed, match="R5") as refused:
        add_steps._still_empty(run, made.having("zk4", disk=came).health(Purpose.CHANGE), run.plan.steps[0])
    gate = refused.value.gate
    assert gate.verdict is Verdict.FAIL and "zk4" in gate.summary


# -- R2: a shorter seasoning time needs equal digests at each promotion, not only where it was planned


def promote(made: FakeSurvey, *, season_s: float, lab: bool = False) -> GateResult | None:
    """What stops the promotion of 4, an observer of `made`."""
    run = engine(Host(None), THREE)
    run.promoted_at = {}
    run.plan = msgspec.structs.replace(run.plan, options=msgspec.structs.replace(run.plan.options, season_s=season_s))
    run.ensemble.inventory = SimpleNamespace(lab=lab)
    health: Health = made.health(Purpose.CHANGE)
    try:
        add_steps._rules(run, health, made.live, made.live.with_server(known(4)), known(4), NOW_MS)
    except GateFailed as failed:
        return failed.gate
    return None


OBSERVED = healthy(3, observers=(4,)).ledger((1, 2, 3))
UNTOLD = OBSERVED.having(2, hash=None).having(3, hash=None).having(4, hash=None)


def test_the_time_of_old_needs_no_digests() -> None:
    assert promote(OBSERVED, season_s=SEASON_S) is None
    assert promote(UNTOLD, season_s=SEASON_S) is None


def test_a_shorter_time_does() -> None:
    assert promote(OBSERVED, season_s=60) is None
    stopped = promote(UNTOLD, season_s=60)
    assert stopped and stopped.gate == "digests" and "needs equal digests" in stopped.summary
    assert promote(UNTOLD, season_s=60, lab=True) is None


def test_digests_that_differ_stop_both() -> None:
    """The gate itself fails then; that the rule does too is what is seen here."""
    differing = OBSERVED.having(4, hash=Digests({0x7000004A1 - 33: 0xBAD}), new_mismatches=1)
    stopped = promote(differing, season_s=60)
    assert stopped and stopped.verdict is Verdict.FAIL


def test_a_time_shorter_than_the_members_limits_allow_stops_it() -> None:
    """The plan was made when they ran with others."""
    slow = OBSERVED.having(1, conf=Conf({"serverId": "1", "initLimit": "600", "tickTime": "2000"}, OBSERVED.live))
    stopped = promote(slow, season_s=SEASON_S)
    assert stopped and "900 s is shorter than" in stopped.summary and "2400 s" in stopped.summary


def test_another_ensembles_ledger_is_none_of_ours() -> None:
    """Without a ledger nobody's age is known."""
    unwritten = healthy(3, observers=(4,), identity=OTHERS)
    stopped = promote(unwritten, season_s=SEASON_S)
    assert stopped and (stopped.gate, stopped.verdict) == ("R2 newcomers", Verdict.UNKNOWN)


def test_steps_are_what_they_are_taken_for() -> None:
    """The cases above name steps by their number."""
    kinds: list[Step] = list(engine(Host(None), THREE).plan.steps)
    assert [s.kind for s in kinds[:3]] == [StepKind.START, StepKind.ADMIT, StepKind.PROMOTE]
