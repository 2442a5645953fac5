"""`ok-to-stop` and `ok-to-remove` say no while a run is active, except to that run's hooks."""

from __future__ import annotations

import json

import pytest

from tests.simulation.explore.changes import CHANGES, Change
from tests.simulation.language.script import Operator
from tests.simulation.support.command import run
from tests.simulation.support.journal import JournalFile
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.process import Process
from tests.simulation.support.scene import Scene
from tests.support.surveys import healthy
from zkprov.checks.changes.during_run import with_runs
from zkprov.checks.stop.rule import quorum_allows_stop
from zkprov.model.survey.facts import FactOutcome

QUESTIONS = ("ok-to-stop 2", "ok-to-remove 2")
FIRST_STEP = "event step.begun"
IN_PODS = Change("restart-pods", ("static 3", "in pods"), "restart", ())
BEGIN_WITHOUT_LOCK = ("start", "convert", "repair", "heal", "sync-create")


def ask_during(scene: Scene, command: str, question: str, operator: Operator = Operator.ELSEWHERE) -> CommandOutcome:
    answers = []
    journal = scene.stage.journals[operator]
    scene.play(command, at={FIRST_STEP: lambda: answers.append(run(Process(scene.world), journal, question))})
    return answers[0]


@pytest.mark.parametrize("change", [*CHANGES, IN_PODS], ids=lambda change: change.name)
def test_each_kind_of_run_makes_the_answer_busy(change: Change) -> None:
    """Only the journal of its own machine knows a run that has no lock."""
    has_lock = not change.name.startswith(BEGIN_WITHOUT_LOCK)
    operator = Operator.ELSEWHERE if has_lock else Operator.HERE
    answer = ask_during(Scene(*change.before, checked=False), change.command, "ok-to-stop zk1", operator)
    assert answer.exit_code == 5, answer.text


@pytest.mark.parametrize("question", QUESTIONS)
@pytest.mark.parametrize("options", ["", "--connect 192.0.2.1:2181"])
def test_the_answer_names_the_run(question: str, options: str) -> None:
    scene = Scene("healthy 5")
    answer = ask_during(scene, "restart", f"{question} {options} -o json")
    document = json.loads(answer.text)
    assert (answer.exit_code, document["ok"]) == (5, False)
    assert document["reasons"][0]["what"] == f"run {scene.recorded_runs[0].id} is changing the ensemble"
    assert scene.play(f"zkprov {question}").exit_code == 0


@pytest.mark.parametrize("question", QUESTIONS)
def test_only_the_hooks_of_that_run_get_a_yes(question: str, monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 5")
    scene.world.hooks = {"before-restart"}
    exit_codes = []

    def ask_as_hook() -> None:
        for run_id in (scene.recorded_runs[0].id, "other", ""):
            monkeypatch.setenv("ZKPROV_RUN", run_id)
            exit_codes.append(run(Process(scene.world), scene.stage.journals[Operator.HERE], question).exit_code)

    scene.play("restart", at={"before hook before-restart zk1": ask_as_hook})
    assert exit_codes == [0, 5, 5]


@pytest.mark.parametrize("question", QUESTIONS)
@pytest.mark.parametrize("operator", ["", "elsewhere"])
@pytest.mark.parametrize("end", ["kill", "interrupt"])
def test_an_unfinished_run_is_only_mentioned(question: str, operator: str, end: str) -> None:
    scene = Scene("healthy 5", "restart", f"after step 1: {end}", "wait 30s")
    answer = scene.play(f"{operator} zkprov {question}")
    assert answer.exit_code == 0 and f"note  run {scene.recorded_runs[0].id} by " in answer.text, answer.text


@pytest.mark.parametrize("question", QUESTIONS)
@pytest.mark.parametrize("setup", ["healthy 5", "adopted 5"])
def test_a_pause_is_mentioned(question: str, setup: str) -> None:
    answer = Scene(setup, "zkprov pause --reason audit").play(f"zkprov {question}")
    assert answer.exit_code == 0 and "changes are paused: audit" in answer.text, answer.text


def test_a_ledger_that_gives_no_answer_is_no_yes() -> None:
    scene = Scene("healthy 3", "withhold ledger of zk1, zk2, zk3 lost")
    assert run(Process(scene.world), JournalFile(), "ok-to-stop zk1").exit_code == 4


@pytest.mark.parametrize(("outcome", "is_noted"), [(FactOutcome.DENIED, True), (FactOutcome.ABSENT, False)])
def test_a_ledger_that_may_not_be_read_is_mentioned(outcome: FactOutcome, is_noted: bool) -> None:
    made = healthy(3)
    for server_id in (1, 2, 3):
        made = made.having(server_id, ledger=outcome)
    health = made.health()
    answer = with_runs(quorum_allows_stop(health, ["zk1"]), health.topology, open_run=None, own_run=None)
    assert any("whether a run is active" in note for note in answer.notes) == is_noted


@pytest.mark.parametrize("question", ["ok-to-stop zk3", "ok-to-remove zk3"])
def test_another_machine_sees_a_restore_that_prepares_the_hosts(question):
    scene = Scene(
        "healthy 4", "zkprov backup create", "zkprov backup restore BACKUP", "at after prepare-install zk1: kill"
    )
    busy = scene.play(f"elsewhere zkprov {question}")
    assert busy.exit_code == 5 and "run restore-zk1" in busy.text
    assert any(command.startswith("abort restore-zk1") for command in scene.play("elsewhere status").commands)
    assert scene.play("abort", f"elsewhere zkprov {question}").exit_code == 0
