"""A runbook runs unattended through short windows on real servers. It pauses between members, is killed, and repeats
no step.
"""

from __future__ import annotations

import json
import signal
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Done, Load, Zkprov, client, edited_inventory, epoch, mode, wait_for
from tests.real.test_remove_node import leader_of
from tests.real.test_restart import settings
from tests.support.pace import paced, patient
from zkprov.engine.journal.store import Journal

pytestmark = pytest.mark.real
QUICK = ("--yes", "--samples", "2", "--sample-interval", "0.1", "--step-timeout", "20")


def restarts(journal: Path, run: str = "") -> list[str]:
    """Of each run in the journal, or one, which members were restarted, in order."""
    known = Journal(journal, create=False)
    runs = [run] if run else [r.id for r in known.runs()]
    done = [e.evidence["step"] for r in runs for e in known.events(r) if e.kind == "step.done"]
    known.close()
    return [str(step) for step in done if str(step).startswith("restart ")]


STEP_S = int(paced(10))


def test_a_runbook_continues_across_windows_and_kills(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    hosts = list(lab.founders)
    # the restart of the leader is the longest step
    zkprov("restart", leader_of(hosts).name, *QUICK).expect(0)
    journal = Journal(zkprov.journal)
    unit_s = journal.longest_steps(lab.name)["restart"]
    journal.close()
    # a window has room for some of them, not for all, however slow this machine is now
    command_s = zkprov("check").expect(0).took_s
    # the runbook plans the restart and applies it; both make trial starts
    planning_s = zkprov("restart", "--dry-run").expect(0).took_s
    settle_s = max(2.0, unit_s)
    length_s = 2 * unit_s + 3 * command_s + 2 * planning_s + 3
    every_s = int(length_s) + 6
    begin = datetime.now(UTC) + timedelta(seconds=1)
    heard = tmp_path / "heard"
    book = tmp_path / "book.yml"
    book.write_text(f"""
runbook: nightly
ensemble: {lab.name}
parameters: {{settle: 1s}}
window:
  time_zone: UTC
  start: {begin:%Y-%m-%dT%H:%M:%S}
  recurrence: FREQ=SECONDLY;INTERVAL={every_s}
  length: {length_s:.1f}s
notify: {{command: [sh, -c, 'cat >> {heard}; echo >> {heard}']}}
steps:
  - name: healthy before
    check: {{}}
    takes: 1s
  - restart:
      {{settle: '{{{{ settle }}}}', samples: 2, sample-interval: 0.1s, step-timeout: {STEP_S}s, reason: nightly}}
  - name: healthy after
    check: {{}}
    takes: 1s
""")
    run = ("runbook", "run", str(book), "--set", f"settle={settle_s:.1f}")
    closed = tmp_path / "closed.yml"
    closed.write_text(book.read_text().replace(f"{begin:%Y-%m-%d}", f"{begin + timedelta(30):%Y-%m-%d}"))
    zkprov("runbook", "run", str(closed)).expect(5, "no window is open; the next opens")
    zkprov("runbook", "run", str(closed), "--scheduled").expect(0)
    was = epoch(hosts[0])
    with Load(hosts, per_s=50) as load:
        wait_for(lambda: datetime.now(UTC) >= begin, what="the window")
        rested = zkprov(*run, "--output", "json").expect(7)
        record = rested.json
        assert record["state"] == "resting" and [s["outcome"] for s in record["steps"]] == ["done", "begun", "pending"]
        plan = record["steps"][1]["plan"]
        first = restarts(zkprov.journal, plan)
        assert 1 <= len(first) < 3, "it rests between two members"
        assert all(mode(h) for h in hosts), "and nobody is down meanwhile"
        zkprov("runbook", "status").expect(0, "nightly", "resting", "2 of 3")
        # what stands unfinished is nobody else's to change, nor the runbook's file
        zkprov("restart", *QUICK).expect(5, plan)
        zkprov(*run[:-1], "settle=9", "--wait").expect(6, "has changed since this run began")
        # killed while a member is restarted: the command that it began finishes that member, and holds its lock
        running = zkprov.start(*run, "--wait")
        wait_for(lambda: "run.resumed" in kinds(zkprov.journal, plan), 2 * every_s + 20, what="the second window")
        running.process.send_signal(signal.SIGKILL)
        running.process.wait()
        held = zkprov(*run, "--wait")
        if held.code == 5:
            held.expect(5, "a command that it started still runs", f"pid {running.process.pid}")
            wait_for(lambda: zkprov("history", "--output", "json").json[0]["state"] != "running", 60)
            deadline = time.monotonic() + 3 * every_s
            while (held := zkprov(*run, "--wait")).code == 5 and time.monotonic() < deadline:
                pass
        held.expect(0, "healthy after", "done")
        wait_for(lambda: all(mode(h) for h in hosts))
    assert sorted(restarts(zkprov.journal, plan)) == ["restart 1", "restart 2", "restart 3"], (
        "each once, over all windows"
    )
    assert [epoch(h) for h in hosts] == [was + 1] * 3, "a hand-over, and no election besides"
    assert not any(load.missing(h) for h in hosts)
    told = [json.loads(line) for line in heard.read_text().splitlines() if line]
    assert len(told) == 1 and told[0]["runbook"]["state"] == "done" and told[0]["runbook"]["windows"] >= 2
    zkprov("check").expect(0)
    zkprov("resume").expect(0, "nothing to resume")


def kinds(journal: Path, run: str) -> set[str]:
    known = Journal(journal, create=False)
    found = {e.kind for e in known.events(run)}
    known.close()
    return found


def test_steps_of_every_kind_run_and_a_failed_one_is_retried(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    hosts = list(lab.founders)
    flag = tmp_path / "flag"
    book = tmp_path / "book.yml"
    quick = f"samples: 1, sample-interval: 0.1s, step-timeout: {STEP_S}s"
    follower = next(h for h in hosts if mode(h) == "follower")
    book.write_text(f"""
runbook: many
steps:
  - ok-to-stop: {{servers: [{follower.name}]}}
  - backup: {{}}
  - name: plan it
    plan: {{kind: restart, only: [{follower.name}], {quick}}}
  - name: go
    approve: {{within: 20s}}
  - name: do it
    apply: {{plan: plan it}}
  - name: not yet
    probe: {{command: [test, -e, {flag}]}}
  - name: both
    ok-to-stop: {{servers: [{hosts[0].name}, {hosts[1].name}]}}
    on_failure: continue
  - name: only as it is refused
    when: {{step: both, exit: 3}}
    add: {{hosts: [zk4], {quick}, settle: 0s}}
  - name: again
    add: {{hosts: [zk4], {quick}, settle: 0s}}
    on_failure: continue
""")
    other = tmp_path / "other.yml"
    other.write_text("runbook: other\nensemble: kafka\nsteps: [{check: {}}]\n")
    zkprov("runbook", "run", str(other), "-E", lab.name).expect(2, f"the runbook is for kafka, not for {lab.name}")
    zkprov("runbook", "run", str(other)).expect(2, "kafka")
    zkprov("runbook", "run", str(book), "--set", "x=1").expect(2, "there is no parameter 'x'")
    zkprov("runbook", "run", str(book), "--outside-window").expect(2, "--reason")
    zkprov("runbook", "run", str(book), "--retry").expect(2, "there is no failed run")
    zkprov("runbook", "approve", str(book), "go").expect(2, "waits for 'go'")
    running = zkprov.start("runbook", "run", str(book))
    wait_for(lambda: zkprov("runbook", "approve", str(book), "go", "--as", "boss", "--reason", "fine").code == 0, 60)
    done = running.wait()
    done.expect(4, "by boss: fine", "not yet: exit code 1", "--retry")
    record = zkprov("runbook", "status", "--output", "json").json[0]
    assert [s["outcome"] for s in record["steps"]] == ["done"] * 5 + ["failed", "pending", "pending", "pending"]
    assert record["steps"][4]["exit_code"] == 0 and restarts(zkprov.journal) == [f"restart {follower.id}"]
    flag.touch()
    zkprov("runbook", "run", str(book), "--retry").expect(0, "only as it is refused")
    record = zkprov("runbook", "status", "--output", "json").json[0]
    assert [s["outcome"] for s in record["steps"]][5:] == ["done", "failed", "done", "failed"]
    assert record["steps"][6]["exit_code"] == 3 and "zk4 is already a member" in record["steps"][8]["said"]
    assert restarts(zkprov.journal) == [f"restart {follower.id}"], "what was done is not done again"
    # stopped by a signal in the middle of a change, and taken up
    two = ", ".join([h.name for h in hosts if mode(h) == "follower"][:2])
    book.write_text(f"runbook: many\nsteps:\n  - restart: {{only: [{two}], {quick}, settle: 1s}}\n")
    running = zkprov.start("runbook", "run", str(book))
    wait_for(lambda: restarts_begun(zkprov.journal), 60)
    running.signal(signal.SIGTERM)
    running.wait(15).expect(7, "stopped")
    zkprov("runbook", "run", str(book)).expect(0)
    zkprov("check").expect(0)


def restarts_begun(journal: Path) -> bool:
    known = Journal(journal, create=False)
    newest = known.runs()[0]
    found = (
        any(e.kind == "step.done" for e in known.events(newest.id))
        and newest.kind == "restart"
        and len(newest.plan.steps) > 2
    )
    known.close()
    return found


def waiting_request(zkprov: Zkprov, *, other_than: str = "") -> str:
    """The id of the request that the ledger has, as soon as there is one."""

    def shown() -> str:
        words = zkprov("runbook", "approve", "--dry-run", "--timeout", "10").said.split()
        request = words[words.index("--request") + 1] if "--request" in words else ""
        return "" if request == other_than else request

    return str(wait_for(shown, 90, "the request"))


def test_another_user_approves_what_the_request_shows(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3)
    inventory = edited_inventory(lab, tmp_path / "hosts.yml", "zk1", zkprov_settings=settings(lab, maxClientCnxns="71"))
    runner = Zkprov(lab, tmp_path / "runner", inventory)
    approver = Zkprov(lab, tmp_path / "approver")
    stranger = approver.with_inventory(edited_inventory(lab, tmp_path / "i.yml", everywhere={"zkprov_auth_file": None}))
    approver("restart", "--only", "zk1", *QUICK, "--settle", "0").expect(0)
    book = tmp_path / "book.yml"
    book.write_text(f"""
runbook: settings
steps:
  - {{name: go, approve: {{within: 1h}}}}
  - name: new settings
    restart: {{config: true, settle: 0s, samples: 1, sample-interval: 0.1s, step-timeout: {STEP_S * 3}s}}
""")
    approve = ("runbook", "approve", "--timeout", "10")

    running = runner.start("runbook", "run", str(book))
    try:
        first = waiting_request(approver)
        approver(*approve).expect(2, "run new settings?", "maxClientCnxns", "71", "weakest", f"--request {first}")
        runner("runbook", "status").expect(0, "new settings: restart", "maxClientCnxns", f"--request {first}")
        stranger(*approve, "--request", first).expect(4, "no permission")

        edited_inventory(lab, inventory, "zk1", zkprov_settings=settings(lab, maxClientCnxns="72"))
        approver(*approve, "--request", first, "--as", "ann").expect(0, "go approved")
        second = waiting_request(approver, other_than=first)
        assert restarts(runner.journal) == []
        approver(*approve, "--request", first).expect(2, "does not wait")
        approver(*approve, "--request", second, "--as", "bob").expect(0, "not the one that ann approved", "72")
        running.wait(240).expect(0, "by bob")
    finally:
        running.process.kill()

    assert restarts(runner.journal) == ["restart 1"] and not approver.journal.parent.joinpath("runbooks").exists()
    runner("runbook", "status").expect(0, "go: approved by bob")
    with client(*lab.founders) as session:
        assert not [name for name in session.get_children("/zkprov") if name.startswith("approval")]


def test_a_sync_pauses_at_the_end_of_its_window_and_continues(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0)
    zkprov = Zkprov(lab, tmp_path / "runs")
    # a restart that was never measured would count with its time limit
    restart_s = zkprov("restart", "--only", "zk1", *QUICK).expect(0).took_s
    for name in ("zk1", "zk2"):
        edited_inventory(lab, lab.inventory_path, name, zkprov_settings=settings(lab, maxClientCnxns="71"))
    closes = int(time.time() + patient(10) + 3 * restart_s)
    hook = tmp_path / "hooks" / "before-restart"
    hook.parent.mkdir()
    hook.write_text(f'#!/bin/sh\nwhile [ "$(date +%s)" -le {closes} ]; do sleep 1; done\n')
    hook.chmod(0o755)
    book = tmp_path / "book.yml"

    def run(length: str, *options: str) -> Done:
        opens = datetime.fromtimestamp(closes - 3600, UTC)
        book.write_text(f"""
runbook: nightly
window: {{time_zone: UTC, start: {opens:%Y-%m-%dT%H:%M:%S}, length: {length}, recurrence: FREQ=DAILY}}
steps:
  - sync: {{settle: 0s, samples: 1, sample-interval: 0.1s, step-timeout: 10m, playbooks: {hook.parent}}}
""")
        return zkprov("runbook", "run", str(book), *options, timeout_s=600)

    plan = run("1h", "--output", "json").expect(7).json["steps"][0]["plan"]
    assert len(restarts(zkprov.journal, plan)) == 1 and all(mode(host) for host in lab.founders)
    run("3h").expect(0, plan)
    assert sorted(restarts(zkprov.journal, plan)) == ["restart 1", "restart 2"]
    run("3h", "--dry-run").expect(0, "sync: nothing to do")
