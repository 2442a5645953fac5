"""Runs a pipeline of examples/ in a lab, and waits for the lock of another run."""

from __future__ import annotations

import signal
import time
from pathlib import Path
from typing import Any

import pytest
import yaml
from kazoo.client import KazooClient

from tests.real.driver import QUICK, Running, Touched, Zkprov, client, events_in, live_config, wait_for
from tests.support.pace import in_time, patient
from tests.support.pipelines.github import Github
from tests.support.pipelines.repository import Repository
from tests.support.pipelines.service import Team

pytestmark = pytest.mark.real


def test_another_runs_lock_is_waited_for(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3, tick_ms=1000)
    zkprov = Zkprov(lab, tmp_path / "runs")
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


def test_a_pipeline_handles_drift_a_stale_plan_and_an_abort(make_lab: Any, tmp_path: Path) -> None:
    """`tests/hosts/test_pipelines.py` has the changes that succeed. The simulation plays these cases for GitLab too."""
    lab = make_lab(3)
    variables = {"ZKPROV_ENSEMBLE": lab.name, "SYNC_OPTIONS": f"--samples 1 --settle {patient(600):.0f}"}
    team = Team(tmp_path / "jobs", Repository(tmp_path / "repository"), variables)

    def propose(*joiners: str) -> str:
        document = yaml.safe_load(lab.inventory_path.read_text())
        group = document["all"]["children"][lab.name]
        group["hosts"] = {host: group["hosts"][host] for host in ("zk1", "zk2", "zk3", *joiners)}
        return team.repository.propose({"inventory/hosts.yml": yaml.safe_dump(document)})

    service = Github(team)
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
