"""A plan is made from one observation, and from the answers of all hosts that are alive in it."""

from __future__ import annotations

import pytest

from tests.simulation.edges.servers import SimulatedServers
from tests.simulation.support.scene import Scene
from zkprov.model.exit_codes import ExitCode
from zkprov.operations import capacity

OLDER = ("healthy 3", "release 3.8.6")
WITH_SPARE = ("healthy 3", "spare zk4")
NOT_ADOPTED = ("healthy 3", "release 3.8.0", "own unit zk1, zk2, zk3")


@pytest.mark.parametrize(
    ("setup", "command"),
    [
        (WITH_SPARE, "add-node zk4"),
        (WITH_SPARE, "add-node --all-missing"),
        (WITH_SPARE, "replace-node zk1 zk4"),
        (WITH_SPARE, "sync"),
        (WITH_SPARE, "restart"),
        ((*WITH_SPARE, "new setting"), "restart --config"),
        (("healthy 5",), "remove-node zk1"),
        (("healthy 5",), "set-role zk1 observer"),
        (OLDER, "upgrade --to 3.9.5"),
        (NOT_ADOPTED, "adopt"),
    ],
)
def test_a_healthy_ensemble_is_surveyed_once(monkeypatch, setup, command):
    scene = Scene(*setup, "slow answers 1s", checked=False)
    take = SimulatedServers.survey
    taken = []

    def survey(servers, questions, timeout_s):
        taken.append(questions)
        return take(servers, questions, timeout_s)

    monkeypatch.setattr(SimulatedServers, "survey", survey)
    assert scene.play(f"zkprov {command} --dry-run").plan, scene.last.text
    assert sum(questions.discover for questions in taken) == 1


@pytest.mark.parametrize(
    ("edit", "command"), [((), "upgrade --to 3.9.5"), (("edit all release=3.9.5",), "sync")], ids=["upgrade", "sync"]
)
def test_a_change_of_release_waits_for_a_starting_member(edit, command):
    scene = Scene(*OLDER, *edit, "bounce zk1")
    assert scene.play(f"zkprov {command} --dry-run").plan, scene.last.text


def test_sync_does_not_create_an_ensemble_that_missed_the_first_surveys():
    lost = [f"withhold survey of zk1, zk2, zk3, zk4 lost #{time}" for time in (1, 2, 3)]
    scene = Scene(*WITH_SPARE, *lost, checked=False)
    plan = scene.play("zkprov sync --dry-run").plan
    assert plan, scene.last.text
    assert [joiner.host for joiner in plan.joiners] == ["zk4"]


ADOPTED = (*NOT_ADOPTED, "zkprov adopt --soak 1s")
WITH_LEDGER = (*WITH_SPARE, "restart zk1")
PLANS = {
    "adopt": NOT_ADOPTED,
    "adopt --revert": ADOPTED,
    "leave": ADOPTED,
    "restart": WITH_LEDGER,
    "restart zk1": WITH_LEDGER,
    "restart zk3 --reboot": WITH_LEDGER,
    "add-node zk4": WITH_LEDGER,
    "add-node --all-missing": WITH_LEDGER,
    "replace-node zk1 zk4": WITH_LEDGER,
    "sync": WITH_LEDGER,
    "remove-node zk1": ("healthy 5",),
    "set-role zk1 observer": ("healthy 5",),
    "downgrade --to 3.8.6 --reason bug": ("healthy 3",),
}


@pytest.mark.parametrize("command", PLANS)
def test_a_first_survey_without_answers_changes_no_plan(command):
    scene = Scene(*PLANS[command], checked=False)
    usual = scene.play(f"zkprov {command} --dry-run").plan
    assert usual, scene.last.text
    for way in ("lost", "late"):
        outcome = scene.play(f"withhold survey of all {way} #1", f"zkprov {command} --dry-run")
        assert scene.world.answers.missed
        assert outcome.exit_code == ExitCode.DONE, outcome.text
        assert (outcome.plan.steps, outcome.plan.notes) == (usual.steps, usual.notes)
        scene.play("mend")


HOST_QUESTIONS = [
    (WITH_SPARE, "add-node zk4", "jvm of zk1"),
    (WITH_SPARE, "add-node zk4", "jvm of zk4"),
    (WITH_SPARE, "add-node zk4", "capacity of zk4"),
    ((*WITH_SPARE, "new setting"), "restart --config", "installed of zk1"),
    (NOT_ADOPTED, "adopt", "program of zk1"),
    (OLDER, "upgrade --to 3.9.5", "program of zk1"),
    (("healthy 3",), "restart zk1 --reboot", "program of zk1"),
    (("healthy 3", "restart zk1"), "leave", "program of zk1"),
]


@pytest.fixture
def _large_data(monkeypatch):
    """The heap is checked only for large data."""
    monkeypatch.setattr(capacity, "is_small", lambda _: False)


@pytest.mark.usefixtures("_large_data")
@pytest.mark.parametrize(("setup", "command", "question"), HOST_QUESTIONS)
def test_a_host_is_asked_again(setup, command, question):
    scene = Scene(*setup, checked=False)
    usual = scene.play(f"zkprov {command} --dry-run").plan
    plan = scene.play(f"withhold {question} lost #1", f"zkprov {command} --dry-run").plan
    assert plan, scene.last.text
    assert (plan.steps, plan.notes) == (usual.steps, usual.notes)
    asked, _, host = question.partition(" of ")
    assert scene.world.answers.asked[asked, host] > 1


@pytest.mark.guard
@pytest.mark.usefixtures("_large_data")
@pytest.mark.parametrize(("setup", "command", "question"), HOST_QUESTIONS)
def test_no_plan_is_made_without_the_answer_of_a_living_host(setup, command, question):
    scene = Scene(*setup, f"withhold {question} lost", checked=False)
    outcome = scene.play(f"zkprov {command} --dry-run")
    assert outcome.exit_code == ExitCode.NOT_HEALTHY, outcome.text
    assert question.split()[-1] in outcome.text
    assert "no answer" in outcome.text


def test_a_dead_member_is_replaced_without_its_answers():
    scene = Scene(*WITH_SPARE, "power off zk1", "wait 30s")
    assert scene.play("zkprov replace-node zk1 zk4 --dry-run").plan, scene.last.text


def test_leave_needs_the_disk_of_a_fenced_former_server():
    scene = Scene(*WITH_SPARE, "add zk4", "wait 16m", "remove zk1", "withhold disk of zk1 failing", checked=False)
    outcome = scene.play("zkprov leave --dry-run")
    assert outcome.exit_code == ExitCode.NOT_HEALTHY
    assert "zk1: it is fenced, and its disk was not read" in outcome.text
