"""A survey without any answer, as on a busy machine, never makes a plan leave out a member or a check."""

from __future__ import annotations

import itertools

import pytest
from msgspec.structs import asdict, replace

from tests.simulation.edges.servers import SimulatedServers
from tests.simulation.scene import Scene
from zkprov.model.exit_codes import ExitCode
from zkprov.model.survey.facts import Fact, FactOutcome, ServerFacts

ADOPTED = ("healthy 3", "own unit zk1, zk2, zk3", "zkprov adopt --soak 1s")
WITH_SPARE = ("healthy 3", "spare zk4", "restart zk1")
CASES = {
    "adopt --revert": ADOPTED,
    "adopt": ADOPTED[:2],
    "leave": ADOPTED,
    "restart": WITH_SPARE,
    "restart zk1": WITH_SPARE,
    "restart zk3 --reboot": WITH_SPARE,
    "add-node zk4": WITH_SPARE,
    "add-node --all-missing": WITH_SPARE,
    "remove-node zk1": ("healthy 5",),
    "replace-node zk1 zk4": WITH_SPARE,
    "set-role zk1 observer": ("healthy 5",),
    "downgrade --to 3.8.6 --reason bug": ("healthy 3",),
    "sync": WITH_SPARE,
}


def without_answers(facts: ServerFacts) -> ServerFacts:
    answers = {name: fact for name, fact in asdict(facts).items() if isinstance(fact, Fact)}
    late = {name: Fact(fact.source, FactOutcome.TIMEOUT, detail="no answer in 3.0 s") for name, fact in answers.items()}
    return replace(facts, **late)


def empty_first_survey(monkeypatch) -> None:
    take = SimulatedServers.survey
    numbers = itertools.count()

    def survey(*arguments):
        taken = take(*arguments)
        return taken if next(numbers) else replace(taken, servers=tuple(map(without_answers, taken.servers)))

    monkeypatch.setattr(SimulatedServers, "survey", survey)


@pytest.mark.parametrize("command", CASES)
def test_a_command_plans_as_usual_or_not_at_all(monkeypatch, command):
    scene = Scene(*CASES[command], checked=False)
    usual = scene.play(f"zkprov {command} --dry-run").plan
    assert usual, scene.last.text

    empty_first_survey(monkeypatch)
    outcome = scene.play(f"zkprov {command} --dry-run")
    if outcome.exit_code not in (ExitCode.NOT_HEALTHY, ExitCode.UNSAFE):
        assert outcome.plan, outcome.text
        assert (outcome.plan.steps, outcome.plan.notes) == (usual.steps, usual.notes)


def test_leave_checks_the_next_start_of_every_member(monkeypatch):
    scene = Scene(*ADOPTED, checked=False)
    scene["zk2"].disabled = True
    empty_first_survey(monkeypatch)
    assert "zk2 is disabled" in scene.play("zkprov leave --dry-run").text
