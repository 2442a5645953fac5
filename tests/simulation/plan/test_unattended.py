"""What a job without an operator gets: no question, no guess, early errors for its options, and reports for CI."""

from __future__ import annotations

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest

from tests.simulation.edges.servers import SimulatedServers
from tests.simulation.runs.test_one_value import PausingCanary
from tests.simulation.support.command import run
from tests.simulation.support.journal import JournalFile
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.process import Process
from tests.simulation.support.scene import Scene
from zkprov.model.inventory.hosts import SUPER_PASSWORD

ASKS = "without a terminal; add --yes"
SPLIT = ("healthy 3", "spare zk4, zk5, zk6, zk7", "outage zk4, zk5, zk6, zk7")


def expect(outcome: CommandOutcome, exit_code: int, *words: str) -> None:
    said = " ".join(outcome.text.split())
    assert outcome.exit_code == exit_code and all(word in said for word in words), outcome


def run_without_effect(scene: Scene, line: str) -> CommandOutcome:
    """Runs the line without the `--yes` that a scene adds. Fails if a file of a host or a member changes."""

    def state() -> object:
        return scene.stage.members(), [dict(machine.files) for machine in scene.world.machines.values()]

    before = state()
    outcome = run(Process(scene.world), JournalFile(), line)
    assert state() == before and not scene.fenced
    return outcome


def cases_in(junit: Path) -> dict[str, str]:
    """Case → passed, failure or skipped."""
    return {
        case.get("name", ""): next((child.tag for child in case if child.tag in ("failure", "skipped")), "passed")
        for case in ElementTree.parse(junit).iter("testcase")
    }


@pytest.mark.parametrize(
    "line",
    [
        "add-node zk4",
        "remove-node zk1 --override R4 --reason test",
        "replace-node zk1 zk4",
        "set-role zk1 observer --override R4 --reason test",
        f"grant --to digest:ops:{'A' * 27}=",
    ],
)
def test_a_change_does_not_ask_without_a_terminal(line: str) -> None:
    expect(run_without_effect(Scene("healthy 3", "spare zk4"), line), 2, ASKS)


def test_apply_does_not_ask_without_a_terminal(tmp_path: Path) -> None:
    scene = Scene("healthy 3", "spare zk4", f"zkprov plan add-node zk4 --out {tmp_path}/saved.json")
    expect(run_without_effect(scene, f"apply {tmp_path}/saved.json"), 2, ASKS)


def test_a_bootstrap_writes_nothing_without_a_yes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(SUPER_PASSWORD, "simulated")
    scene = Scene("empty 3")
    expect(run_without_effect(scene, "status"), 4, "zkprov bootstrap # creates an ensemble on them")
    expect(run_without_effect(scene, "bootstrap --dry-run"), 0, "start zk1 as the first server")
    expect(run_without_effect(scene, f"bootstrap --junit {tmp_path}/junit.xml"), 2, ASKS)
    assert cases_in(tmp_path / "junit.xml") == {"zkprov bootstrap": "failure"}


@pytest.mark.parametrize(
    ("options", "exit_code", "words"),
    [
        ("", 2, ("choose which side to keep", "zkprov heal --keep zk1,zk2,zk3")),
        ("--keep C", 2, ("there is no side or server C", "zkprov heal --keep zk4,zk5,zk6,zk7")),
        ("--keep zk1 --fenced zk7 --reason unplugged", 3, ("zk7 is still running",)),
    ],
)
def test_heal_does_not_guess(options: str, exit_code: int, words: tuple[str, ...]) -> None:
    scene = Scene(*SPLIT)
    expect(run_without_effect(scene, f"heal --yes {options}"), exit_code, *words)
    assert all(scene.releases)


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("add-node zk4 --yes --events MISSING/events", ("cannot be written", "--events")),
        ("add-node zk4 --yes --events - --output json", ("--events",)),
        ("add-node zk4 --yes --season soon", ("is not a duration", "--season")),
        ("add-node zk4 --yes --settle soon", ("is not a duration", "--settle")),
        ("add-node zk4 --yes --step-timeout soon", ("is not a duration", "--step-timeout")),
        ("add-node zk4 --yes --override R4", ("an override needs a reason",)),
        ("add-node zk4 --yes --override R99 --reason x", ("R99",)),
        ("add-node zk4 --yes --junit MISSING/junit.xml", ("junit.xml", "--junit")),
        ("check --junit MISSING/junit.xml", ("junit.xml", "--junit")),
        ("abort --junit MISSING/junit.xml", ("junit.xml", "--junit")),
    ],
)
def test_an_invalid_option_is_refused_before_any_change(line: str, words: tuple[str, ...], tmp_path: Path) -> None:
    line = line.replace("MISSING", str(tmp_path / "missing"))
    expect(run_without_effect(Scene("healthy 3", "spare zk4"), line), 2, *words)


@pytest.mark.guard
def test_a_refusal_is_one_case_that_failed(tmp_path: Path) -> None:
    junit = tmp_path / "junit.xml"
    expect(Scene("healthy 3").play(f"remove zk1 zk2 zk3 --junit {junit}"), 3, "Refused (R4)")
    assert cases_in(junit) == {"zkprov remove-node": "failure"}
    failure = next(ElementTree.parse(junit).iter("failure"))
    assert failure.get("type") == "R4" and "next  to stop the whole ensemble" in (failure.text or "")


def test_check_has_a_case_for_each_gate(tmp_path: Path) -> None:
    junit = tmp_path / "junit.xml"
    checked = Scene("healthy 3").play(f"zkprov check --junit {junit} --output json")
    assert checked.exit_code == 0
    assert {f"gate {gate['gate']}" for gate in json.loads(checked.text)["gates"]} == set(cases_in(junit))


def test_github_gets_annotations_and_a_summary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    summary, junit, plan, other = (tmp_path / name for name in ("summary.md", "junit.xml", "a.json", "b.json"))
    monkeypatch.setenv("GITHUB_ACTIONS", "true")
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", str(summary))
    canary = PausingCanary(None, [])
    monkeypatch.setattr(SimulatedServers, "canary", lambda *_: canary)
    scene = Scene("healthy 3", "spare zk5, zk6")
    expect(scene.play(f"zkprov plan add-node zk5 --settle 0 --out {plan} --junit {junit}"), 0)
    assert "make zk5 a voter" in summary.read_text()
    assert set(cases_in(junit).values()) == {"skipped"}
    expect(scene.play(f"zkprov plan add-node zk6 --settle 0 --out {other}"), 0)

    applied = scene.play(f"zkprov apply {plan} --junit {junit}", at={"event step.begun #3": lambda: canary.pause(0.3)})
    expect(applied, 0, "::notice title=zkprov apply main::Done")
    assert list(cases_in(junit).values()) == ["passed"] * 3
    assert "servers agree on config" in summary.read_text() and "longest write pause" in summary.read_text()
    expect(scene.play(f"zkprov apply {plan}"), 0, "nothing to do")

    stale = scene.play(f"zkprov apply {other} --junit {junit}")
    expect(stale, 6, "the plan was made for {1,2,3}", "::error title=zkprov apply main%3A stale (exit 6)")
    assert cases_in(junit)["zkprov apply"] == "failure"
    assert "**stale** (exit 6)" in summary.read_text() and "makes a new plan" in summary.read_text()


def test_a_summary_that_cannot_be_written_is_a_warning(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GITHUB_ACTIONS", "true")
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", str(tmp_path / "missing" / "summary.md"))
    checked = Scene("healthy 3").play("zkprov check --output json")
    expect(checked, 0, "::warning", "cannot write")
    assert checked.verdict == "safe"
