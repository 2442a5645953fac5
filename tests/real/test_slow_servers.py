"""A server takes longer to start than its run waits. `resume` or `abort` then ends the run."""

import pytest

from tests.real.busy import leader_among
from tests.real.driver import Zkprov, client, edited_inventory, events_in, live_config, mode, wait_for
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.founding import server_of
from zkprov.model.cluster.server import Role

pytestmark = pytest.mark.real
PACE = ("--yes", "--settle", "0", "--samples", "1", "--timeout", "20")


@pytest.fixture
def lab(make_lab):
    return make_lab()


def held_java(lab, folder):
    """A Java that starts a server only once the returned file exists."""
    java = folder / "java"
    released = folder / "released"
    java.write_text(
        f'#!/bin/sh\ncase "$*" in *QuorumPeerMain*) until [ -e {released} ]; do sleep 0.1; done;; esac\n'
        f'exec {lab.founders[0].java} "$@"\n'
    )
    java.chmod(0o755)
    return str(java), released


def pids(host):
    return [process.pid for process in LocalHost(host).processes()]


def test_resume_takes_a_longer_limit_and_stops_no_server_twice(lab, tmp_path):
    java, released = held_java(lab, tmp_path)
    follower = next(host for host in lab.founders if mode(host) == "follower")
    zkprov = Zkprov(
        lab, tmp_path / "runs", edited_inventory(lab, tmp_path / "hosts.yml", follower.name, zkprov_java=java)
    )
    stopped = zkprov("restart", "--only", follower.name, *PACE, "--step-timeout", "3")
    stopped.expect(
        7, f"{follower.name} does not serve after", "the time limit ended this step", "resume --step-timeout"
    )
    started = pids(follower)

    events = tmp_path / "events.jsonl"
    resumed = zkprov.start("resume", "--step-timeout", "5m", "--timeout", "20", "--events", str(events))
    waits = wait_for(lambda: [e for e in events_in(events) if e["kind"] == "progress"], 60, "the wait for the server")
    assert waits[0]["evidence"]["limit_s"] >= 300
    released.touch()
    resumed.wait(120).expect(0, "was restarted before")
    assert pids(follower) == started


def test_abort_returns_the_vote_of_a_former_leader_that_has_new_files(lab, tmp_path):
    java, released = held_java(lab, tmp_path)
    leader = leader_among(lab.founders)
    others = [host for host in lab.founders if host != leader]
    settings = {**leader.settings, "maxClientCnxns": "777"}
    inventory = edited_inventory(lab, tmp_path / "hosts.yml", leader.name, zkprov_java=java, zkprov_settings=settings)
    zkprov = Zkprov(lab, tmp_path / "runs", inventory)
    before = pids(leader)
    running = zkprov.start("restart", "--config", "--only", leader.name, *PACE)
    wait_for(lambda: pids(leader) not in ([], before), 60, "the start of the former leader")
    running.process.kill()
    running.process.wait()
    # as if ZooKeeper had refused to return its vote during the handover
    with client(*others, lab=lab) as session:
        session.reconfig(server_of(leader).with_role(Role.OBSERVER).line, None, None)
    released.touch()
    wait_for(lambda: mode(leader) == "observer", 60, "an observer")

    zkprov("abort", "--timeout", "20").expect(0)
    assert live_config(*others).count(":participant;") == 3
    wait_for(lambda: zkprov("check", "--timeout", "20").code == 0, 60, "a healthy ensemble")
