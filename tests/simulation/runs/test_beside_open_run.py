"""What the commands say beside an unfinished run, and whether their advice works in the order in which it is printed."""

from __future__ import annotations

import pytest

from tests.simulation.explore import truth
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.scene import Scene
from tests.simulation.world.server_files import propose_config
from tests.support.advice import pasted_words
from zkprov.cli import CHANGES as COMMANDS_WITH_PLANS
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import Verb

CHANGES = (
    "add-node zk4",
    "add-node zk1",
    "add-node --all-missing",
    "adopt",
    "bootstrap",
    "downgrade --to 3.8.6 --reason x",
    "heal",
    "leave",
    "plan add-node zk4",
    "recover",
    "remove-node zk1",
    "remove-node zk5",
    "replace-node zk1 zk4",
    "replace-node zk5 zk4",
    "replace-node zk1 --same-host",
    "restart",
    "restart --config",
    "restart zk5",
    "set-address zk1",
    "set-role zk1 participant",
    "set-role zk5 observer",
    "sync",
    "upgrade --to 3.9.5",
)
INTERRUPTED = {
    "addition": "healthy 3|spare zk4, zk5|add zk4|after step 2: kill",
    "removal": "healthy 5|remove zk5|after step 2: kill",
    "restart": "healthy 3|spare zk4, zk5|restart|at after restart zk1: kill",
}


def test_the_table_has_every_change():
    assert {line.split()[0] for line in CHANGES} >= {*COMMANDS_WITH_PLANS, "bootstrap"}


@pytest.mark.parametrize("operator", ["", "elsewhere "])
@pytest.mark.parametrize("run", INTERRUPTED)
def test_every_change_names_the_unfinished_run_and_nothing_else(run, operator):
    scene = Scene(*INTERRUPTED[run].split("|"), "wait 20s")
    first_line = f"error: run {truth.open_run(scene.world)} by root@vm is unfinished"
    for change in CHANGES:
        outcome = scene.play(f"{operator}zkprov {change}")
        found = outcome.exit_code, outcome.text.splitlines()[0], outcome.commands
        assert found == (ExitCode.BUSY, first_line, ("resume", "abort")), change


@pytest.mark.parametrize("change", ["add zk4", "remove zk5", "zkprov set-role zk1 participant"])
def test_a_change_is_busy_while_another_run_is_at_work(change):
    scene = Scene("healthy 3", "spare zk4, zk5", "add zk4", f"after step 2: {change}")
    assert [outcome.exit_code for outcome in scene.stage.outcomes] == [ExitCode.BUSY, ExitCode.DONE]


@pytest.mark.parametrize("fault", ["read only zk4", "power off zk4", "no ssh zk4"])
@pytest.mark.parametrize("moment", ["at after configure zk4", "after step 1", "after step 2"])
def test_abort_ends_a_run_whose_joiner_has_a_broken_host(moment, fault):
    scene = Scene("healthy 3", "spare zk4, zk5", "add zk4", f"{moment}: {fault}; kill", "wait 20s")
    assert scene.play("abort").exit_code == ExitCode.DONE
    assert not truth.open_run(scene.world)
    assert scene.play("crash zk1", "wait 5s", "restart zk1").exit_code == ExitCode.DONE


def paste_in_order(scene: Scene, outcome: CommandOutcome) -> list[str]:
    """Runs the commands that precede the first manual step or alternative. Each must succeed."""
    pasted = []
    for suggestion in outcome.suggestions:
        if suggestion.verb is None or "NEW" in pasted_words(suggestion):
            break
        result = scene.play(suggestion.text)
        assert result.exit_code == ExitCode.DONE, result.text
        pasted.append(" ".join(pasted_words(suggestion)))
    return pasted


START = "restart --only zk2"
RESTARTING = "healthy 3|leader zk1|restart|before step 5: crash zk2"
ADDING = "healthy 3|spare zk4|add zk4|after step 2: kill|crash zk2|wait 20s"


@pytest.mark.parametrize(
    ("lines", "commands"),
    [
        (RESTARTING, ["abort", START, "restart --only zk1"]),
        (f"{RESTARTING}|resume", ["abort", START, "restart --only zk1"]),
        (f"{RESTARTING}|status", ["abort", START]),
        (f"{RESTARTING}|{START}", ["abort", START]),
        (f"{RESTARTING}|abort", [START]),
        (f"{ADDING}|resume", ["abort", START]),
        (f"{ADDING}|add zk4", ["abort", START]),
        (f"{ADDING}|abort|status", [START]),
        ("healthy 3|spare zk4|add zk4|after step 2: crash zk2", [START, "add-node zk4"]),
        ("healthy 3|spare zk4|add zk4|after step 2: crash zk2|status", [START]),
        ("healthy 3|spare zk4|crash zk2|wait 5s|add zk4", [START, "add-node zk4"]),
        ("healthy 3|crash zk2|wait 5s|restart zk1", [START]),
    ],
)
def test_a_dead_member_gets_its_command(lines, commands):
    scene = Scene(*lines.split("|"))
    assert paste_in_order(scene, scene.last) == commands
    assert scene.play("zkprov check").exit_code == ExitCode.DONE


@pytest.mark.parametrize("fault", ["crash zk2", "power off zk2"])
def test_a_dead_server_that_the_run_was_removing_needs_no_successor(fault):
    scene = Scene("healthy 5", "remove zk2", f"before step 1: {fault}; kill", "wait 1m")
    assert scene.play("abort").commands[-1] == "remove-node zk2"
    assert scene.play("remove zk2").exit_code == ExitCode.DONE


MOVE = "adopted 3|spare zk4, zk5, zk6|absent zk1, zk2, zk3|sync"
SHRINKING = "healthy 7|zkprov remove-node zk1 zk2 zk3 zk4"


@pytest.mark.parametrize("faults", ["crash zk2", "crash zk3", "crash zk2|crash zk3"])
@pytest.mark.parametrize(("run", "step"), [(MOVE, 14), (MOVE, 17), (MOVE, 19), (SHRINKING, 5), (SHRINKING, 8)])
def test_status_advises_resume_only_if_a_run_can_end_without_its_dead_leavers(run, step, faults):
    scene = Scene(*run.split("|"), f"before step {step}: kill", "wait 20s", *faults.split("|"), "wait 1m")
    first = scene.play("status").commands[0]
    assert first == ("abort" if scene.play("resume").exit_code else "resume")


def test_resume_does_not_say_that_a_serving_member_may_be_stopped():
    assert Scene(*RESTARTING.split("|")).play("resume").result.stands == "restarted: zk2, zk3; not yet: zk1"


def test_status_begins_with_the_cure_of_a_member_that_needs_no_start():
    scene = Scene(*INTERRUPTED["addition"].split("|"), "freeze zk1", "wait 1m")
    first, *others = scene.play("status").suggestions
    assert first.text.startswith("kill -CONT")
    assert [suggestion.verb for suggestion in others] == [Verb.RESUME, Verb.ABORT]


def test_status_names_a_manual_step_once():
    scene = Scene("healthy 3", "spare zk4", "add zk4", "after step 2: no ssh zk4")
    assert [suggestion.verb for suggestion in scene.play("status").suggestions] == [None, Verb.RESUME, Verb.ABORT]


PROPOSING = (
    "healthy 3 observers 1",
    "zkprov set-role zk4 participant",
    "at after write /zkprov/run #4: partition zk3",
    "mend",
    "wait 1m",
)


@pytest.mark.parametrize("command", ["status", "zkprov check"])
def test_the_cause_of_a_former_leader_is_its_proposal(command):
    outcome = Scene(*PROPOSING).play(command)
    assert "a proposal from an earlier epoch" in outcome.text
    assert "initLimit" not in outcome.text
    assert outcome.commands == ("restart --only zk3",)


@pytest.mark.parametrize(
    "lines", ["restart zk3", "crash zk3|wait 5s|restart zk3", "restart", "new setting|restart --config"]
)
def test_one_restart_brings_a_former_leader_back(lines):
    scene = Scene(*PROPOSING)
    assert scene.play(*lines.split("|")).exit_code == ExitCode.DONE
    assert scene.play("zkprov check").exit_code == ExitCode.DONE


def test_a_member_that_can_join_with_its_proposal_is_started_once():
    scene = Scene("healthy 3 observers 1", "leader zk3")
    live = scene["zk3"].server.config
    propose_config(scene["zk3"].server, live.without(4).at_version(live.version + 1))
    scene.play("crash zk3", "wait 1m", "restart zk3")
    assert scene.acts == ["restart zk3"]
