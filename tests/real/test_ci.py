"""Runs the pipelines of examples/ in a lab, and checks JUnit files, summaries and the wait for another run's lock."""

from __future__ import annotations

import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from xml.etree import ElementTree as ET

import pytest
import yaml
from kazoo.client import KazooClient

from tests.pace import in_time, patient
from tests.real.driver import QUICK, Running, Touched, Zkprov, client, events_in, live_config, wait_for
from tests.support.pipelines.github import Github
from tests.support.pipelines.gitlab import Gitlab
from tests.support.pipelines.gitlab_api import serving_api
from tests.support.pipelines.repository import Repository
from tests.support.pipelines.service import Team
from zkprov.lab.lab import Lab

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("ci")]
FAST = "--settle 0 --samples 1"


@pytest.fixture(scope="module")
def lab(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    made = Lab.create("ci", 3, home=tmp_path_factory.mktemp("ci"), tick_ms=1000)
    try:
        made.up()
        with client(*made.founders) as session:
            session.create("/app", b"")
        yield made
    finally:
        made.down()


@pytest.fixture
def zkprov(lab: Lab, tmp_path: Path) -> Zkprov:
    return Zkprov(lab, tmp_path / "runs")


def outcomes(root: ET.Element) -> dict[str, str]:
    """Case → passed, failure or skipped."""
    return {
        case.get("name", ""): next((c.tag for c in case if c.tag in ("failure", "skipped")), "passed")
        for case in root.iter("testcase")
    }


def test_commands_that_ask_do_not_ask_without_a_terminal(zkprov: Zkprov, lab: Lab, tmp_path: Path) -> None:
    touched = Touched(lab, "zk4")
    plan = tmp_path / "plan.json"
    zkprov("plan", "add", "zk4", *FAST.split(), "--out", str(plan)).expect(0)
    asking = (
        ("add-node", "zk4"),
        ("remove-node", "zk1", "--override", "R4", "--reason", "a test"),
        ("replace-node", "zk1", "zk4"),
        ("set-role", "zk1", "observer", "--override", "R4", "--reason", "a test"),
        ("apply", str(plan)),
        ("grant", "--to", f"digest:ops:{'A' * 27}="),
    )
    for command in asking:
        zkprov(*command).expect(2, "without a terminal; add --yes")
    touched.nothing()


def test_a_bootstrap_does_not_ask_without_a_terminal(make_lab: Any, tmp_path: Path) -> None:
    bare = make_lab(3, start=False)
    junit = tmp_path / "junit.xml"
    asked = Zkprov(bare, tmp_path / "runs")("bootstrap", "--junit", str(junit))
    asked.expect(2, "without a terminal; add --yes")
    assert outcomes(ET.parse(junit).getroot()) == {"zkprov bootstrap": "failure"}
    assert not Path(bare.host(1).config_dir).exists()


def test_an_unwritable_junit_file_is_reported_before_any_change(zkprov: Zkprov, lab: Lab) -> None:
    touched = Touched(lab, "zk4")
    for command in (("add-node", "zk4", *QUICK), ("check",), ("abort",)):
        zkprov(*command, "--junit", "/nowhere/junit.xml").expect(2, "/nowhere/junit.xml", "--junit")
    touched.nothing()


def test_a_refusal_is_one_case_that_failed(zkprov: Zkprov, tmp_path: Path) -> None:
    junit = tmp_path / "junit.xml"
    zkprov("remove-node", "zk1", "zk2", "zk3", *QUICK, "--junit", str(junit)).expect(3, "Refused (R4)")
    root = ET.parse(junit).getroot()
    assert outcomes(root) == {"zkprov remove-node": "failure"}
    failure = next(root.iter("failure"))
    assert failure.get("type") == "R4" and "next  zkprov" in (failure.text or "")


def test_check_has_a_case_for_each_gate(zkprov: Zkprov, tmp_path: Path) -> None:
    junit = tmp_path / "junit.xml"
    done = zkprov("check", "--junit", str(junit), "--output", "json").expect(0)
    assert {f"gate {g['gate']}" for g in done.json["gates"]} == set(outcomes(ET.parse(junit).getroot()))


def test_another_runs_lock_is_waited_for(zkprov: Zkprov, lab: Lab, tmp_path: Path) -> None:
    events = tmp_path / "events.jsonl"
    adding = ("add-node", "zk4", "--role", "observer", *QUICK, "--events", str(events))

    def waiting() -> Running:
        events.unlink(missing_ok=True)
        running = zkprov.start(*adding, "--lock-timeout", "1h")
        wait_for(lambda: [e for e in events_in(events) if e["kind"] == "waiting"], what="the wait")
        return running

    with client(*lab.founders, lab=lab) as session:
        lock = held(session)
        late = zkprov(*adding, "--lock-timeout", "2s").expect(5, "held by her@there run 77")
        assert late.took_s > 2 and "waiting for the lock, held by her@there run 77" in late.err
        waits = waiting()
        began = time.monotonic()
        waits.signal(signal.SIGTERM)
        waits.wait().expect(7, "before the run began")
        assert in_time(time.monotonic() - began, 5)
        waits = waiting()
        zkprov("pause", "--reason", "freeze").expect(0)
        waits.wait(30).expect(5, "paused: freeze")
        zkprov("unpause").expect(0)
        assert "server.4=" not in live_config(*lab.founders)
        waits = waiting()
        lock.release()
        waits.wait().expect(0, "has the members {1,2,3} +4o")


def held(session: KazooClient) -> Any:
    session.ensure_path("/zkprov")
    lock = session.Lock("/zkprov/lock", "her@there run 77")
    lock.acquire(timeout=patient(10))
    return lock


@pytest.mark.parametrize("name", ["github", "gitlab"])
def test_a_pipeline_handles_drift_a_stale_plan_and_an_abort(name: str, make_lab: Any, tmp_path: Path) -> None:
    """`tests/hosts/test_pipelines.py` has the changes that succeed."""
    lab = make_lab(3)
    variables = {"ZKPROV_ENSEMBLE": lab.name, "SYNC_OPTIONS": f"--samples 1 --settle {patient(600):.0f}"}
    team = Team(tmp_path / "jobs", Repository(tmp_path / "repository"), variables)

    def propose(*joiners: str) -> str:
        document = yaml.safe_load(lab.inventory_path.read_text())
        group = document["all"]["children"][lab.name]
        group["hosts"] = {host: group["hosts"][host] for host in ("zk1", "zk2", "zk3", *joiners)}
        return team.repository.propose({"inventory/hosts.yml": yaml.safe_dump(document)})

    with serving_api() as api:
        service = Github(team) if name == "github" else Gitlab(team, api)
        service.merge(propose()).plan.expect(0, "in sync")

        commit = propose("zk4")
        service.open_request(commit)[0].expect(0)
        outdated = service.merge(commit)
        service.run_nightly().expect(10, "zk4")

        touched = Touched(lab, "zk4")
        team.repository.merge(propose("zk4", "zk5"))
        service.apply(outdated).expect(6, "the inventory has changed")
        touched.nothing()

        def waits_after_promotion() -> bool:
            """The run then waits until the ensemble is stable, for longer than the test takes."""
            return "4 servers agree" in " ".join(team.jobs[-1].log.split())

        pipeline = service.plan_again()
        service.apply(pipeline, cancel=waits_after_promotion).expect(7, "zkprov resume")
        service.run_nightly().expect(5, "is unfinished")
        aborted = service.abort(pipeline).expect(0)
        assert b"aborted" in aborted.artifacts["run/report.html"]
        service.run_nightly().expect(10, "zk5")


def test_github_gets_annotations_and_a_summary(zkprov: Zkprov, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    summary, junit, plan, other = (tmp_path / name for name in ("summary.md", "junit.xml", "plan.json", "other.json"))
    monkeypatch.setenv("GITHUB_ACTIONS", "true")
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", str(summary))
    zkprov("plan", "add", "zk5", *FAST.split(), "--out", str(plan), "--junit", str(junit)).expect(0)
    assert "make zk5 a voter" in summary.read_text()
    assert set(outcomes(ET.parse(junit).getroot()).values()) == {"skipped"}
    zkprov("plan", "add", "zk6", *FAST.split(), "--out", str(other)).expect(0)

    zkprov("apply", str(plan), "--yes", "--junit", str(junit)).expect(0, "::notice title=zkprov apply ci::Done")
    assert list(outcomes(ET.parse(junit).getroot()).values()) == ["passed"] * 3
    assert "servers agree on config" in summary.read_text() and "longest write pause" in summary.read_text()
    zkprov("apply", str(plan), "--yes").expect(0, "nothing to do")

    stale = zkprov("apply", str(other), "--yes", "--junit", str(junit))
    stale.expect(6, "the plan was made for {1,2,3}", "::error title=zkprov apply ci%3A stale (exit 6)")
    assert outcomes(ET.parse(junit).getroot())["zkprov apply"] == "failure"
    assert "**stale** (exit 6)" in summary.read_text() and "make a new plan" in summary.read_text()


def test_a_summary_that_cannot_be_written_is_a_warning(zkprov: Zkprov, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GITHUB_ACTIONS", "true")
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "/nowhere/s")
    done = zkprov("check", "--output", "json").expect(0, "::warning", "cannot write")
    assert done.json["ensemble"]["verdict"] == "safe"
