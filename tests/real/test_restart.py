"""Rolling restarts of a real ensemble under load, with the leader last: with and without new files, and refusals."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import (
    Load,
    Sampler,
    Touched,
    Zkprov,
    client,
    edited_inventory,
    epoch,
    events_in,
    live_config,
    mode,
    version_of,
    wait_for,
    word,
)
from tests.real.test_remove_node import leader_of
from zkprov.ensemble.machines.local_reader import LocalReader, SharedSockets
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import running_servers
from zkprov.lab.lab import Lab
from zkprov.lab.outage import kill
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("restart")]
QUICK = ("--yes", "--samples", "2", "--sample-interval", "0.1", "--step-timeout", "20")


def pids(lab: Lab) -> dict[str, int]:
    return {h.name: p.pid for h in lab.hosts for p in LocalHost(h).processes()}


def turns(events: Path) -> list[str]:
    return [e["evidence"]["step"] for e in events_in(events) if e["kind"] == "step.done"]


def voters(hosts: list[InventoryHost]) -> list[str]:
    return re.findall(r"^server\.(\d+)=\S+:participant", live_config(*hosts), re.MULTILINE)


@pytest.fixture(scope="module")
def three(make_shared_lab: MakeLab, tmp_path_factory: pytest.TempPathFactory) -> Zkprov:
    # as under a heavy load: each look meets a snapshot of what was written since the leader was asked
    lab = make_shared_lab(3, name="three", settings={"snapCount": "20"})
    return Zkprov(lab, tmp_path_factory.mktemp("runs"))


def test_all_members_are_restarted_under_load_with_the_leader_last(three: Zkprov, tmp_path: Path) -> None:
    lab = three.lab
    hosts = list(lab.founders)
    leader = leader_of(hosts)
    before = pids(lab)
    was = epoch(hosts[0])
    with Load(hosts, per_s=50) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        three("restart", *QUICK, "--events", str(tmp_path / "e.jsonl")).expect(
            0, f"hand over leadership, restart {leader.name}"
        )
        wait_for(lambda: all(mode(h) for h in hosts))
    assert turns(tmp_path / "e.jsonl")[-1] == f"restart {leader.id}" and len(turns(tmp_path / "e.jsonl")) == 3
    now = pids(lab)
    assert now.keys() == before.keys() and not set(now.values()) & set(before.values()), "each runs anew"
    # a leader more by the hand-over, and no election besides: nobody was ever without a leader to elect
    assert [epoch(h) for h in hosts] == [was + 1] * 3
    assert mode(leader) == "follower" and sorted(voters(hosts)) == ["1", "2", "3"]
    sampler.one_leader()
    assert not any(load.missing(h) for h in hosts)
    three("check").expect(0)
    three("resume").expect(0, "nothing to resume")


def settings(lab: Lab, **more: str) -> dict[str, str]:
    return {**lab.host(1).settings, **more}


def restart_while_others_wait_for_the_lock(zkprov: Zkprov, events: Path) -> None:
    """The first run restarts the servers to which the others are connected, and hands over leadership."""
    first = zkprov.start("restart", "--config", *QUICK, "--events", str(events))
    wait_for(lambda: any(e["kind"] == "step.begun" for e in events_in(events)), what="the first restart")
    waiting = [zkprov.start("restart", "--only", name, *QUICK, "--lock-timeout", "5m") for name in ("zk1", "zk2")]
    for running in (first, *waiting):
        running.wait(300).expect(0, "Done:")
    acts = [event["evidence"]["what"] for event in events_in(events) if event["kind"] == "act"]
    assert len(turns(events)) == 3 and any(act.startswith("reconfig") for act in acts), "handed over"


@pytest.mark.timeout(400)
def test_new_files_are_written_and_rolled_back_if_the_server_does_not_start(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    hosts = list(lab.founders)
    zkprov("restart", "--config", *QUICK).expect(0, "nothing to do")
    mine = edited_inventory(
        lab, tmp_path / "mine.yml", everywhere={"zkprov_settings": settings(lab, maxClientCnxns="77")}
    )
    other = zkprov.with_inventory(mine)
    version = version_of(live_config(*hosts))
    other("plan", "restart", "--config", "--detailed-exitcode").expect(10, "with new zoo.cfg", "hand over")
    restart_while_others_wait_for_the_lock(other, tmp_path / "e.jsonl")
    assert all("maxClientCnxns=77" in word(h, "conf") for h in hosts)
    assert version_of(live_config(*hosts)) != version
    other("restart", "--config", *QUICK).expect(0, "nothing to do")
    other("check").expect(0)
    # one that ZooKeeper does not start with: the first is taken back, and nobody else is touched
    before = pids(lab)
    texts = [(Path(h.config_dir) / "zoo.cfg").read_text() for h in hosts]
    bad = settings(lab, maxClientCnxns="77", snapCount="2000", serverCnxnFactory="no.such.Factory")
    broken = zkprov.with_inventory(edited_inventory(lab, tmp_path / "bad.yml", everywhere={"zkprov_settings": bad}))
    broken("restart", "--config", *QUICK).expect(4, "Refused", "fails in a trial start")
    anyway = ("--accept", "next-start")
    done = broken("restart", "--config", *QUICK, "--no-handover", *anyway).expect(
        4, "undone", "has its former files and serves again"
    )
    first = re.search(r"(zk\d) has its former files and serves again", done.said)
    assert first, done.said
    now = pids(lab)
    assert {n for n in now if now[n] != before[n]} == {first[1]}
    assert [(Path(h.config_dir) / "zoo.cfg").read_text() for h in hosts] == texts
    other("check").expect(0)


def test_the_machine_on_which_zkprov_runs_is_not_rebooted(three: Zkprov, tmp_path: Path) -> None:
    touched = Touched(three.lab, "zk1")
    before = pids(three.lab)
    no_lab = tmp_path / "no-lab.yml"
    no_lab.write_text(three.inventory.read_text().replace("zkprov_lab: true", "zkprov_lab: false"))
    refused = three.with_inventory(no_lab)("restart", "--reboot", *QUICK)
    refused.expect(2, "zk1: this host is the machine on which zkprov runs")
    touched.nothing()
    assert pids(three.lab) == before


def test_a_lab_rehearses_the_manuals_patch_runbook_and_runs_no_hook_for_real_hosts(
    three: Zkprov, tmp_path: Path
) -> None:
    hooks = tmp_path / "patching"
    hooks.mkdir()
    ran = tmp_path / "ran"
    play = "- {hosts: '{{ zkprov_host }}', tasks: [{MODULE: touch FILE, check_mode: false}]}".replace("FILE", str(ran))
    (hooks / "after-restart").write_text(f"#!/bin/sh\ntouch {ran}\n")
    (hooks / "after-restart").chmod(0o755)
    page = (Path(__file__).parents[2] / "docs/change/runbooks.md").read_text()
    runbook = re.findall(r"```yaml\n(runbook:.*?)```", page, re.DOTALL)[0]
    book = tmp_path / "patch.yml"
    book.write_text(re.sub(r"window:\n(  .*\n)+", "", runbook).replace("playbooks: patching", f"playbooks: {hooks}"))
    before = pids(three.lab)

    (hooks / "before-reboot.yml").write_text(play.replace("MODULE", "no_such_module"))
    three("restart", "--reboot", "--playbooks", str(hooks), *QUICK).expect(4, "before-reboot.yml", "no_such_module")
    assert pids(three.lab) == before

    for name in ("before-reboot.yml", "after-reboot.yml", "before-restart.yml"):
        (hooks / name).write_text(play.replace("MODULE", "ansible.builtin.command"))
    left_out = "not in a lab: before-restart.yml, after-restart, before-reboot.yml, after-reboot.yml"
    three("restart", "--reboot", "--playbooks", str(hooks), "--dry-run").expect(0, "does not reboot", left_out)
    done = three("runbook", "run", str(book), timeout_s=280).expect(0, "no reboot in a lab")
    assert "rebooted" not in done.said and "will not run" not in done.said
    assert not set(pids(three.lab).values()) & set(before.values())
    assert not ran.exists()


def test_a_member_with_a_wrong_id_is_corrected_by_the_suggested_command(three: Zkprov) -> None:
    follower = next(h for h in three.lab.founders if mode(h) == "follower")
    kill(three.lab, follower.id or 0)
    Path(follower.data_dir, "myid").write_text("7")
    refused = three("restart", "--only", follower.name, *QUICK).expect(3, "Refused (R5)", "a wrong id", "its myid is 7")
    (typed,) = re.findall(r"echo \d+ > \S+/myid", refused.said)
    subprocess.run(typed, shell=True, check=True)
    three("restart", "--only", follower.name, *QUICK).expect(0, "serves again")
    three("check").expect(0)


def test_a_restart_without_handover_keeps_the_configuration(make_lab: Any, tmp_path: Path) -> None:
    """zkprov has no right to reconfig, and the ensemble has no ledger yet."""
    lab = make_lab(3)
    hosts = list(lab.founders)
    before = pids(lab)
    config = live_config(*hosts)
    path = edited_inventory(lab, tmp_path / "i.yml", everywhere={"zkprov_auth_file": None})
    zkprov = Zkprov(lab, tmp_path / "runs", path)
    leader = leader_of(hosts)
    zkprov("restart", leader.name, *QUICK).expect(0, "without a handover", "The members stay the same")
    wait_for(lambda: all(mode(h) for h in hosts))
    assert {name for name, pid in pids(lab).items() if pid != before[name]} == {leader.name}
    assert live_config(*hosts) == config


def test_a_low_limit_of_connections_does_not_crowd_zkprov_out(make_lab: Any, tmp_path: Path) -> None:
    """A survey alone opens five connections to each server."""
    lab = make_lab(3, spares=0, settings={"maxClientCnxns": "3"})
    zkprov = Zkprov(lab, tmp_path / "runs")
    for _ in range(3):
        assert "without an answer" not in zkprov("status").expect(0, "SAFE").said


def test_a_flag_that_java_rejects_is_rolled_back(three: Zkprov, tmp_path: Path) -> None:
    """A lab's server has no file with its flags, so each start takes those of the inventory."""
    lab = three.lab
    host = next(host for host in lab.founders if mode(host) == "follower")
    flags = [*host.jvm_flags, "-XX:+NoSuchOption"]
    inventory = edited_inventory(lab, tmp_path / "i.yml", host.name, zkprov_jvm_flags=flags)
    zkprov = Zkprov(lab, tmp_path / "runs", inventory)
    for options in (("--config",), ()):
        done = zkprov("restart", host.name, *options, *QUICK, "--accept", "next-start")
        done.expect(4, "Unrecognized VM option 'NoSuchOption'", "serves again", f"zkprov restart --only {host.name}")
        assert mode(host) == "follower"
    assert LocalReader(host, SharedSockets([host]), running_servers).disk().value.config_writable is True


@pytest.mark.timeout(300)
def test_a_leader_loses_its_vote_by_an_election_if_a_log_is_long(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0)
    hosts = list(lab.founders)
    zkprov = Zkprov(lab, tmp_path / "runs")
    options = (*QUICK, "--override", "R4", "--reason", "a test")
    first = leader_of(hosts)
    with client(first) as session:
        session.create("/long")
        for _ in range(20):
            session.set("/long", bytes(range(256)) * 2000)
    zkprov("plan", "restart", first.name).expect(0, "without a handover", "reads its transaction log of 1")

    def acts_of(*command: str) -> list[str]:
        events = tmp_path / f"{command[0]}.jsonl"
        zkprov(*command, *options, "--events", str(events)).expect(0, "so the others elect")
        acts = [event["evidence"]["what"] for event in events_in(events) if event["kind"] == "act"]
        return ["reconfig" if act.startswith("reconfig") else act for act in acts]

    assert acts_of("set-role", first.name, "observer") == [f"{first.name}: stop", "reconfig", f"{first.name}: start"]
    assert mode(first) == "observer"
    zkprov("set-role", first.name, "participant", *QUICK).expect(0)
    second = leader_of(hosts)
    assert acts_of("remove-node", second.name, "--no-backup")[:2] == [f"{second.name}: stop", "reconfig"]
    assert not mode(second)
    with client(first) as session:
        assert session.get("/long")[1].version == 20
