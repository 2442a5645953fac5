"""The replacement of a dead host waits for nothing that protects nothing, and still notices all that matters."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.simulation.edges import host_releases
from tests.simulation.edges.host import SimulatedNewServer
from tests.simulation.edges.servers import SimulatedServers
from tests.simulation.edges.tasks import SequentialTasks
from tests.simulation.support.scene import Scene
from zkprov.model.survey.facts import FactOutcome
from zkprov.remote.problem import Problem

REPLACE = "replace zk2 zk4"


@pytest.fixture
def scene():
    return Scene("healthy 3", "spare zk4", "power off zk2", "wait 20s")


@pytest.fixture
def not_awaited(monkeypatch):
    """For each full survey, the hosts that it does not wait for."""
    seen = []
    survey = SimulatedServers.survey

    def noting(servers, questions, timeout_s):
        if questions.discover:
            assert "zk2" in [target.name for target in questions.targets]
            seen.append([target.name for target in questions.targets if target.is_dead])
        return survey(servers, questions, timeout_s)

    monkeypatch.setattr(SimulatedServers, "survey", noting)
    return seen


def installs_and_reconfigs(scene):
    acts = [point.split()[1] for point in scene.stage.points if point.startswith("after ")]
    return [act for act in acts if act in ("install", "reconfig")]


def test_no_wait_follows_the_removal_of_a_dead_member(scene):
    kinds = [step.kind for step in scene.play("zkprov plan replace-node zk2 zk4").plan.steps]
    assert kinds == ["backup", "remove", "retire", "start", "admit", "promote", "settle"]


def test_the_new_host_is_installed_once_and_before_the_removal_ends(scene):
    assert scene.play(REPLACE).exit_code == 0
    assert installs_and_reconfigs(scene) == ["install", "reconfig", "reconfig", "reconfig"]


def test_an_installation_with_own_tasks_keeps_its_place(scene, monkeypatch):
    monkeypatch.setattr(SimulatedNewServer, "can_install_early", lambda _: False)
    assert scene.play(REPLACE).exit_code == 0
    assert installs_and_reconfigs(scene) == ["reconfig", "install", "reconfig", "reconfig"]


@pytest.fixture
def no_java(monkeypatch):
    def fail(*_):
        raise Problem("unhealthy", "no Java")

    monkeypatch.setattr(host_releases, "install", fail)


def test_an_installation_that_fails_during_the_removal_fails_the_start(scene, monkeypatch, no_java):
    begun = []
    monkeypatch.setattr(SequentialTasks, "start", lambda _, work, *__, **___: begun.append(work))
    outcome = scene.play(f"{REPLACE} --no-backup", at={"before reconfig": lambda: begun[-1]()})  # noqa: PLW0108
    assert "step 3 of 6: zk4: no Java" in outcome.result.headline
    assert "zkprov add-node zk4" in [suggestion.text for suggestion in outcome.suggestions]
    assert not scene.fenced and not scene.has_unfinished_run


def test_an_installation_that_fails_during_the_backup_leaves_the_old_member(scene, no_java):
    result = scene.play(REPLACE).result
    assert "zk4: no Java" in result.headline
    assert scene.summary.endswith("members {1,2,3}")
    assert any(line.startswith("zk4 may keep software") for line in result.evidence)
    assert not scene.fenced and not scene.has_unfinished_run


@pytest.mark.parametrize("point", ["at before install zk4", "before step 3"])
def test_resume_checks_an_installed_host_as_if_it_were_untouched(scene, point):
    scene.play(REPLACE, f"{point}: kill", "wait 15s")
    foreign = f"{scene['zk4'].host.data_log_dir}/initialize"
    scene["zk4"].files[foreign] = ""
    assert "(R5)" in scene.play("resume").result.headline
    assert foreign in scene["zk4"].files


def test_resume_checks_an_installed_host_that_was_out_of_reach_at_first(scene):
    scene.play(REPLACE, "at before install zk4: kill", "wait 15s")
    foreign = f"{scene['zk4'].host.data_log_dir}/initialize"
    scene["zk4"].files[foreign] = ""
    assert scene.play("power off zk4", "resume").exit_code == 7
    assert "(R5)" in scene.play("repair", "resume").result.headline
    assert foreign in scene["zk4"].files


def test_abort_ends_a_replacement_whose_new_host_stays_out_of_reach(scene):
    scene.play(REPLACE, "at before install zk4: kill", "wait 15s", "power off zk4", "resume", "abort")
    assert not scene.has_unfinished_run
    assert scene.summary.endswith("members {1,3}")


def test_a_dead_host_gets_the_whole_time_again_while_the_run_waits_anyway(scene, not_awaited):
    scene.play(f"{REPLACE} --settle 30s", at={"before install zk4": not_awaited.clear})
    assert not_awaited.count([]) == 1


def test_surveys_do_not_wait_for_a_dead_host_once_the_gates_have_passed(scene, not_awaited):
    scene.play(REPLACE, at={"before install zk4": not_awaited.clear})
    assert not_awaited[:5] == [["zk2"]] * 5


def test_the_survey_under_the_lock_does_not_wait_for_a_dead_host_again(scene, not_awaited):
    scene.play("zkprov plan replace-node zk2 zk4")
    for_plan = len(not_awaited)
    not_awaited.clear()
    scene.play(REPLACE)
    assert not_awaited[for_plan - 1 : for_plan + 1] == [[], ["zk2"]]


def test_surveys_wait_for_a_host_whose_answer_a_gate_needs(not_awaited):
    Scene("healthy 5").play("restart --only zk1", "before step 1: power off zk2")
    assert len(not_awaited) > 5 and not any(not_awaited)


@pytest.mark.parametrize(("lost", "count"), [("zk2", "zk_synced_followers"), ("zk4", "zk_synced_observers")])
def test_surveys_wait_for_the_networks_refusal_if_only_that_shows_that_a_member_is_down(monkeypatch, lost, count):
    survey = SimulatedServers.survey

    def changed(facts, is_awaited):
        if facts.srvr.is_lost and is_awaited:
            return replace(facts, srvr=replace(facts.srvr, outcome=FactOutcome.REFUSED, has_no_route=True))
        values = facts.mntr.value and {key: value for key, value in facts.mntr.value.items() if key != count}
        return replace(facts, mntr=replace(facts.mntr, value=values))

    def without_route(servers, questions, timeout_s):
        taken = survey(servers, questions, timeout_s)
        is_awaited = not any(target.is_dead for target in questions.targets)
        return replace(taken, servers=tuple(changed(facts, is_awaited) for facts in taken.servers))

    monkeypatch.setattr(SimulatedServers, "survey", without_route)
    scene = Scene("healthy 3 observers 1", f"power off {lost}", "wait 20s")
    assert scene.play(f"remove {lost}").exit_code == 0


def test_a_dead_host_that_returns_is_stopped(scene):
    assert scene.play(REPLACE, "before step 3: repair; wait 40s").exit_code == 0
    assert "stop zk2" in scene.acts


@pytest.fixture
def connections(monkeypatch):
    """The endpoints of each client that zkprov opens."""
    seen = []
    connect = SimulatedServers.connect

    def noting(servers, endpoints, *others):
        seen.append({at.host for at in endpoints})
        return connect(servers, endpoints, *others)

    monkeypatch.setattr(SimulatedServers, "connect", noting)
    return seen


def test_no_client_tries_a_dead_member(scene, connections):
    scene.play(REPLACE)
    assert connections == [{scene[name].host.address for name in ("zk1", "zk3")}]


def test_the_plan_and_the_run_of_a_restart_share_one_client(connections):
    assert Scene("healthy 3").play("restart").exit_code == 0
    assert len(connections) == 1
