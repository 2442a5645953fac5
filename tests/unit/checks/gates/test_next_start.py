"""A member that runs, but would not start again: a weakness in a status, and a refusal of every stop."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import FakeSurvey, disk_of, healthy, members
from tests.unit.operations.restart.test_plan import restart
from tests.unit.operations.upgrade.test_plan import on, upgrade
from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.ok_to import complete_stop
from zkprov.checks.health import Condition, check_health
from zkprov.checks.stop.rule import quorum_allows_stop
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.cli.inspect.prove import prove_survey
from zkprov.model.config.starting import StartProblem
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import FactOutcome
from zkprov.plan.plan import Plan

EVERYWHERE = StartProblem("zoo.cfg:6", "tickTime must not be 0")
IN_39 = StartProblem("zoo.cfg:7", "syncEnabled must be true or false, not 'no'", Release(3, 9, 0))


def having(made: FakeSurvey, server_id: int, *problems: StartProblem) -> FakeSurvey:
    return made.having(server_id, disk=disk_of(server_id, members([1, 2, 3]), start_problems=problems))


def test_the_ensemble_is_degraded() -> None:
    health = having(healthy(3), 2, EVERYWHERE).health()
    gate = health.gate("next start")
    assert health.condition is Condition.DEGRADED
    assert gate.verdict is Verdict.FAIL
    told = "zk2: would not start again: zoo.cfg:6: tickTime must not be 0"
    assert [str(w) for w in gate.evidence] == [told]
    assert prove_survey(health.topology.survey).notes == (told,)


def test_prove_is_unknown_if_the_members_on_a_disk_are_unreadable() -> None:
    problem = "zoo.cfg:8: 'server.3=zk3:2888:3888 ' ends with blanks"
    disk = disk_of(2, members([1, 2, 3]))
    assert prove_survey(healthy(3).having(2, disk=disk).survey).verdict == "safe"

    broken = msgspec.structs.replace(disk, settings={"dataDir": "/d"}, start_config=None, problems=(problem,))
    proof = prove_survey(healthy(3).having(2, disk=broken).survey)
    assert (proof.verdict, proof.fetch) == ("unknown", (problem,))


def test_ok_to_stop_says_no_and_like_a_restart_accepts_no_such_risk() -> None:
    health = having(healthy(3), 2, EVERYWHERE).health()
    (reason,) = complete_stop(quorum_allows_stop(health, ["zk2"]), health).reasons
    assert reason.evidence == ("zk2: would not start again: zoo.cfg:6: tickTime must not be 0",)
    assert not complete_stop(quorum_allows_stop(health, ["zk2"]), health, ["next-start"]).ok


def test_no_change_is_made_while_a_member_would_not_start_again() -> None:
    made = having(healthy(3), 2, EVERYWHERE)
    assert check_health(made.health().topology.survey, Purpose.CHANGE).gate("next start").verdict is Verdict.FAIL
    refusal = restart(made, 1)
    assert isinstance(refusal, Blocker)
    assert refusal.headline == "check `next start` failed."


def test_a_member_that_is_down_is_not_started_in_vain() -> None:
    refusal = restart(having(healthy(3).down(2, disk=True), 2, EVERYWHERE), 2)
    assert isinstance(refusal, Blocker)
    assert refusal.evidence == ("zk2: ZooKeeper would not start: zoo.cfg:6: tickTime must not be 0",)
    assert refusal.next[0].purpose.startswith("correct the lines")


@pytest.mark.parametrize(("problems", "planned"), [((), True), ((IN_39,), False)])
def test_no_upgrade_to_a_release_that_refuses_the_files(problems: tuple[StartProblem, ...], planned: bool) -> None:
    made = having(on(healthy(3), "3.8.6", 1, 2, 3), 2, *problems)
    assert made.health().gate("next start").verdict is Verdict.PASS
    plan = upgrade(made, "3.9.5")
    assert isinstance(plan, Plan) is planned
    if isinstance(plan, Blocker):
        assert plan.evidence == ("zk2: 3.9.5: zoo.cfg:7: syncEnabled must be true or false, not 'no'",)


@pytest.mark.parametrize(("outcome", "stops"), [(FactOutcome.NOT_ASKED, False), (FactOutcome.DENIED, True)])
def test_files_that_were_not_read_are_unknown(outcome, stops) -> None:
    gate = healthy(3).having(2, disk=outcome).health().gate("next start")
    assert gate.verdict is Verdict.UNKNOWN and "zk2" in gate.summary and gate.stops is stops


def test_the_history_of_a_leader_that_accepts_no_clients_needs_a_witness() -> None:
    alone = healthy(1)
    srvr = msgspec.structs.replace(alone.servers[0].srvr, source="monitor@10.0.0.1:8080")
    gate = alone.having(1, srvr=srvr, identity=FactOutcome.TRUNCATED).health(Purpose.CHANGE).gate("same history")
    assert gate.verdict is Verdict.UNKNOWN and gate.stops
