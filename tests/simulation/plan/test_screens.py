"""What the real commands print without `--details`, and that the option brings back the rest."""

from __future__ import annotations

import re

import pytest

from tests.simulation.explore.changes import CHANGES
from tests.simulation.support.parts import Parts
from tests.simulation.support.scene import Scene
from zkprov.checks.readiness.risks import NEVER_CHECKED
from zkprov.model.errors import NotHealthyError
from zkprov.plan.step_kinds import StepKind
from zkprov.reports import text
from zkprov.reports.words import step_label


@pytest.fixture(autouse=True)
def narrow_screen(monkeypatch):
    monkeypatch.setattr(text, "LOG_WIDTH", 80)


def words(outcome):
    return " ".join(outcome.text.split())


def test_the_plan_of_a_fourth_voter():
    lines = Scene("healthy 3", "spare zk4").play("zkprov plan add-node zk4").text.splitlines()
    assert len(lines) <= 15
    assert "warning  4 voters tolerate no more failures than 3; prefer an odd number" in lines
    assert "risk     if any other voter fails during step 3, writes stop" in lines
    assert lines[-1].startswith("Summary for main: 3 → 4 voters, no restart, about ")


@pytest.mark.parametrize(("host", "is_promised"), [("zk3", False), ("zk1", True)])
def test_no_restart_is_promised_only_if_the_demoted_server_does_not_lead(host, is_promised):
    shown = words(Scene("healthy 3").play(f"zkprov plan set-role {host} observer --override R4 --reason test"))
    assert "Summary for main: 3 → 2 voters" in shown and ("no restart" in shown) is is_promised


def test_a_fifth_voter_has_neither_that_warning_nor_that_risk():
    shown = words(Scene("healthy 4", "spare zk5").play("zkprov plan add-node zk5"))
    assert "odd number" not in shown and "risk" not in shown


def test_a_lasting_weakness_is_not_called_a_passing_one():
    shown = words(Scene("healthy 3").play("zkprov plan remove-node zk1 --override R4 --reason test"))
    assert "if any other voter fails from step 2 on, writes stop" in shown and "override R4: test" in shown


@pytest.mark.parametrize("change", CHANGES, ids=lambda change: change.name)
def test_each_plan_keeps_its_steps_notes_and_unknowns(change):
    outcome = Scene(*change.before).play(change.command)
    if outcome.plan is None:
        return  # such a command prints no plan of steps
    shown = words(outcome)
    assert shown.count("Summary for ") == len(re.findall(r"\bPlan \w{6} on ", shown)) > 0
    for note in (*outcome.plan.notes, *outcome.plan.warnings):
        assert "CVE" in note or " ".join(note.split()) in shown
    for unknown in outcome.plan.unchecked:
        assert shown.count(unknown) == (unknown not in (NEVER_CHECKED, *outcome.plan.lasting))
    assert shown.count("log speed: ") <= 1
    for step in outcome.plan.steps:
        title = set(re.findall(r"[\w.]+", outcome.plan.title_of(step)))
        label = step_label(step.name, step.host).split()
        if step.kind is not StepKind.MOVE and not step.definition:  # the name in the journal lacks what these change
            assert title >= set(label) - {step.host}, "the run has another name for this step than the plan"


@pytest.mark.parametrize("command", ["--details plan add-node zk4", "plan add-node zk4 --details"])
def test_the_details_have_the_proof_and_what_is_never_checked(command):
    scene = Scene("healthy 3", "spare zk4")
    detailed = words(scene.play(f"zkprov {command}"))
    brief = words(scene.play("zkprov plan add-node zk4"))
    for part in ("members after", "only one quorum", "never checked"):
        assert part in detailed and part not in brief


def test_a_mistyped_setting_is_below_its_difference():
    scene = Scene("healthy 3", "edit all settings.maxClientCnxn=200")
    lines = scene.play("zkprov plan restart --config").text.splitlines()
    below = lines[lines.index("+ zoo.cfg maxClientCnxn: (hidden)") + 1 :]
    assert below[0].startswith("    warning: ZooKeeper has no setting maxClientCnxn; did you mean")
    assert " ".join(lines).count("has no setting") == 1


def test_a_difference_names_its_hosts_unless_it_is_on_all():
    shown = words(Scene("healthy 3", "edit zk2 settings.snapCount=5000").play("zkprov plan restart --config"))
    assert "snapCount: 5000 (on zk2)" in shown


def test_status_during_a_change_names_the_step_and_no_fault():
    scene = Scene("healthy 3", "spare zk4", "add zk4", "at after reconfig: status")
    (status,) = [outcome for outcome in scene.stage.outcomes if outcome.status]
    assert status.text.startswith("main  CHANGING  add zk4, step 2 of 4: add zk4 as an observer\n")
    assert "FAIL" not in status.text


def test_status_during_a_change_keeps_a_fault_that_the_step_does_not_cause():
    scene = Scene("healthy 5", "spare zk6", "add zk6", "at after reconfig: crash zk2; wait 2s; status; kill")
    (status,) = [outcome for outcome in scene.stage.outcomes if outcome.status]
    assert "DEGRADED" in status.text and " zk2 DOWN " in words(status) and "being changed: add zk6" in status.text


def test_status_names_an_interrupted_run_below_the_verdict():
    scene = Scene("healthy 3", "spare zk4", "add zk4", "after step 2: kill", "wait 60s")
    assert scene.play("status").text.splitlines()[1].endswith("(add zk4) is unfinished, and blocks other changes")


@pytest.mark.parametrize(
    ("command", "point", "state"),
    [
        ("add zk6", "at after start zk6", "members {1,2,3,4,5}; zk6 may be running, but is no member yet"),
        ("add zk6", "at after reconfig", "members {1,2,3,4,5}, or {1,2,3,4,5} +6o if step 2 has taken effect"),
        ("restart zk1", "at after restart zk1", "zk1 may be restarting"),
    ],
)
def test_an_interrupted_run_says_what_state_it_leaves(command, point, state):
    outcome = Scene("healthy 5", "spare zk6", command, f"{point}: interrupt").stage.outcomes[-1]
    assert outcome.exit_code == 7
    assert f" now {state}" in words(outcome)


@pytest.mark.guard
@pytest.mark.parametrize("option", ["--reason", "--as", "--events"])
def test_an_option_that_swallows_the_only_server_does_not_restart_all(option):
    outcome = Scene("healthy 3").play(f"zkprov restart --yes {option} zk1")
    assert outcome.exit_code == 2 and not outcome.events
    assert f"The value after '{option}' is the host zk1" in words(outcome)


def test_a_host_may_be_the_reason_if_servers_are_named():
    assert Scene("healthy 3").play("zkprov restart zk2 --dry-run --reason zk1").exit_code == 0


@pytest.mark.parametrize(("voters", "command", "warns"), [(5, "remove-node zk1", True), (4, "restart", False)])
def test_only_a_number_of_voters_that_becomes_even_gets_a_warning(voters, command, warns):
    assert ("prefer an odd number" in words(Scene(f"healthy {voters}").play(f"zkprov plan {command}"))) is warns


def test_a_host_may_be_a_value_that_is_attached_as_in_a_runbook():
    assert Scene("healthy 3").play("zkprov restart --dry-run --reason=zk1").exit_code == 0


def test_a_run_that_cannot_stop_in_time_still_knows_what_it_leaves():
    scene = Scene("healthy 3")
    states = []

    def give_up():
        runner = Parts(scene).runner
        runner._current_run_id = scene.recorded_runs[0].id
        states.append(runner.record_forced_exit())

    scene.play("restart zk1", "at after restart zk1: kill", at={"before restart zk1": give_up})
    assert states == ["members {1,2,3}; zk1 may be stopped"]


def failing_hook():
    raise NotHealthyError("no change window", place="zk1")


@pytest.mark.parametrize("options", ["", "--output json"])
def test_the_error_of_a_step_is_printed_once(options):
    scene = Scene("healthy 3", "hook before-restart")
    outcome = scene.play(f"restart {options}", at={"before hook before-restart zk1": failing_hook})
    for_people = [line for line in outcome.text.splitlines() if not line.lstrip().startswith(('"', "{"))]
    assert outcome.exit_code == 4 and " ".join(for_people).count("no change window") == 1


def test_an_upgrade_that_is_interrupted_in_a_wait_says_who_runs_which_release():
    scene = Scene("healthy 3", "release 3.8.6", "zkprov upgrade --to 3.9.5 --soak 9s", "at event settling: interrupt")
    assert "now members {1,2,3}; 3.9.5 on zk1; 3.8.6 on zk2, zk3" in words(scene.last)


def test_the_wait_for_newcomers_never_runs_backwards():
    scene = Scene("healthy 3", "spare zk4, zk5", "replace zk2 zk4", "wait 2m", "replace zk1 zk5")
    left_s = [event.evidence["left_s"] for event in scene.last.events if event.kind == "seasoning"]
    assert len(left_s) > 1 and left_s == sorted(left_s, reverse=True)


@pytest.mark.parametrize("release", ["latest", "3.9"])
def test_what_is_no_release_gets_those_of_the_inventory(release):
    outcome = Scene("healthy 3").play(f"zkprov plan upgrade --to {release}")
    assert outcome.exit_code == 2 and re.search(r"the inventory has .*3\.8\.6, .*3\.9\.5", words(outcome))
