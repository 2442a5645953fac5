"""What a run does about a promotion that waits to be committed. `scenarios/resume.txt` has the usual course.

These states last for milliseconds, so the surveys are scripted: zk4 is promoted while zk1 looks for a leader.
"""

from __future__ import annotations

import pytest

from tests.simulation.support.parts import Parts, ScriptedServers
from tests.simulation.support.scene import Scene
from tests.simulation.world.build import ENSEMBLE
from tests.support.plans import plan
from tests.support.surveys import VERSION, FakeSurvey, disk_of, ensemble, members
from tests.unit.engine.step_helpers.test_uncommitted_reconfig import AFTER, BEFORE, STUCK, waiting
from zkprov.engine.step_helpers.uncommitted_reconfig import unblock_if_reconfig_is_stuck
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError
from zkprov.model.survey.facts import Survey
from zkprov.plan.plan import Joiner
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

COMMITTED = ensemble(AFTER, 2).survey


class StuckServers(ScriptedServers):
    """`opens`: the answer to each attempt to open a session, except for the attempt with the number `opens_at`."""

    opens: bool | None = False
    opens_at = attempts = 0

    def opens_session(self, *_: object) -> bool | None:
        self.attempts += 1
        return self.attempts == self.opens_at or self.opens


class Promotion(Parts):
    """The surveys show `made` in that order. If the joiner's restart `helps`, the promotion is committed after it."""

    def __init__(self, *made: FakeSurvey, helps: bool = True, scene: Scene | None = None) -> None:
        super().__init__(scene or Scene("healthy 3 observers 1"), servers=StuckServers)
        self.scene["zk4"].fence = "4f1c00", 0
        self.servers.script = [each.survey for each in made]
        if helps:
            self.at("after start zk4", self._commit)

    def _commit(self) -> None:
        self.servers.script, self.servers.opens = [COMMITTED], True

    def commit_pending(self, after: Members = AFTER) -> Survey:
        step = Step(3, StepKind.PROMOTE, 4, "zk4", BEFORE, after, 1, ())
        return unblock_if_reconfig_is_stuck(
            self.run(plan(steps=(step,), joiners=(Joiner("zk4", AFTER.get(4)),))), step, self.servers.script[0]
        )


def test_a_run_restarts_only_its_joiner():
    promotion = Promotion(STUCK)
    assert promotion.commit_pending() == COMMITTED
    assert [promotion.acts_on(f"zk{number}") for number in (1, 2, 3, 4)] == [[], [], [], ["fence", "stop", "start"]]
    restart, success = promotion.said("mend")
    assert "restart zk4, so that the members elect" in restart
    assert success.startswith("zk2 leads and commits")


def test_no_server_is_restarted_while_the_leader_opens_sessions():
    """Between the proposal and the last acknowledgement, the surveys look the same for a moment."""
    promotion = Promotion(STUCK)
    promotion.servers.opens_at = 1
    assert promotion.commit_pending() == STUCK.survey
    assert promotion.acts_on("zk4") == promotion.said("mend") == []


def test_a_commit_between_the_last_survey_and_the_stop_is_seen():
    promotion = Promotion(STUCK)
    done = waiting(1, 2, 3).survey

    def commit() -> None:
        promotion.servers.script, promotion.servers.opens = [done], True

    promotion.at("after fence zk4", commit)
    assert promotion.commit_pending() == done
    assert promotion.acts_on("zk4") == ["fence"]
    assert promotion.said("mend") == []


def test_a_session_that_fails_for_another_reason_causes_no_restart():
    promotion = Promotion(STUCK)
    promotion.servers.opens = None
    with pytest.raises(NotHealthyError):
        promotion.commit_pending()
    assert promotion.acts_on("zk4") == []


def test_a_voter_that_comes_and_goes_is_awaited():
    away = STUCK.down(1, disk=True)
    last = waiting(1, 2, 3)
    promotion = Promotion(*([away] * 10 + [STUCK] * 10) * 5, last)
    assert promotion.commit_pending() == last.survey
    assert promotion.acts_on("zk4") == []


@pytest.mark.guard
def test_a_leader_whose_zxid_rises_is_awaited():
    promotion = Promotion(*(STUCK.reading(3, zxid=0x700000500 + count) for count in range(220)))
    with pytest.raises(NotHealthyError):
        promotion.commit_pending()
    assert promotion.acts_on("zk4") == []


@pytest.mark.guard
def test_the_change_of_another_client_is_left_to_the_operator():
    promotion = Promotion(STUCK)
    with pytest.raises(NotHealthyError, match=r"waits to be committed.*; run 4f1c00 did not ask for it") as caught:
        promotion.commit_pending(after=members((1, 2, 3, 5), version=VERSION + 9))
    assert promotion.acts_on("zk4") == []
    assert "zkprov status" in caught.value.remedy
    assert promotion.elapsed_s < 10, "the run does not wait for its time limit"


@pytest.mark.guard
def test_no_joiner_is_restarted_unless_one_quorum_is_proved():
    promotion = Promotion(STUCK.having(4, disk=disk_of(4, members((4,), version=VERSION + 1))))
    with pytest.raises(NotHealthyError, match="a second quorum may be possible"):
        promotion.commit_pending()
    assert promotion.acts_on("zk4") == []


@pytest.mark.guard
@pytest.mark.parametrize(("fence", "why"), [(("aaaaaa", 0), "aaaaaa is unfinished"), (None, "no fence of run 4f1c00")])
def test_a_host_without_the_fence_of_the_run_is_left_alone(fence, why):
    """The journal of another machine may have a run as begun that ended long ago."""
    promotion = Promotion(STUCK)
    promotion.scene["zk4"].fence = fence
    with pytest.raises(BusyError, match=why):
        promotion.commit_pending()
    assert promotion.acts_on("zk4") == []


@pytest.mark.guard
def test_a_restart_that_does_not_help_is_reported():
    promotion = Promotion(STUCK, helps=False)
    with pytest.raises(NotHealthyError, match="no leader commits writes after the restart"):
        promotion.commit_pending()
    assert promotion.acts_on("zk4") == ["fence", "stop", "start"]


def test_a_signal_ends_the_wait():
    promotion = Promotion(STUCK)
    promotion.process.stop.set()
    with pytest.raises(InterruptedRun):
        promotion.commit_pending()
    assert promotion.acts_on("zk4") == []


def test_the_joiner_of_a_running_run_is_not_restarted_by_another_process():
    living = Promotion(STUCK)
    living.runner.begin(
        plan("4f1c00", ENSEMBLE, steps=(Step(1, StepKind.PROMOTE, 4, "zk4", BEFORE, AFTER, 1, ()),)), 1, 0
    )
    other = Promotion(STUCK, scene=living.scene)
    with pytest.raises(BusyError, match="is in progress"):
        other.runner.resume()
    assert other.acts_on("zk4") == []
