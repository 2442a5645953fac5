"""A change from one voter to two needs both. The joiner dies during its promotion, and is still added without a loss."""

from __future__ import annotations

import os
import re
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.driver import Zkprov, client, events_in, mode, wait_for
from tests.support.pace import patient
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(240)]
SAMPLES = ("--samples", "1", "--sample-interval", "0.1", "--step-timeout", "8")
QUICK = ("--yes", "--settle", "0", *SAMPLES)


def list_file(host: InventoryHost) -> Path:
    """The one that `zoo.cfg` names."""
    (line,) = re.findall(r"(?m)^dynamicConfigFile=(.*)$", Path(host.config_dir, "zoo.cfg").read_text())
    return Path(line.replace("\\", ""))


@pytest.fixture
def one(software: None, tmp_path: Path) -> Iterator[Lab]:
    lab = Lab.create("onetwo", 1, home=tmp_path / "lab", spares=1)
    try:
        lab.up()
        yield lab
    finally:
        lab.down()


def lost(lab: Lab, zkprov: Zkprov, *command: str) -> None:
    """The second is gone in the moment of its promotion, as when its power is cut: its connection stands, and nothing comes over it."""
    events = lab.folder / "events"
    running = zkprov.start(*command, "--events", str(events))
    # zkprov writes to the ledger before it promotes: looking without a pause catches it there
    until = time.monotonic() + patient(30)
    while not any(e["step"] == 2 and e["kind"] == "gates" for e in events_in(events)):
        assert time.monotonic() < until, "the gates of the promotion did not pass"
    os.kill(running.process.pid, signal.SIGSTOP)
    (pid,) = (server.pid for server in lab.processes() if lab.host(2).config_dir in str(server))
    os.kill(pid, signal.SIGSTOP)
    running.signal(signal.SIGCONT)
    running.wait(120).expect(7)
    os.kill(pid, signal.SIGKILL)
    zkprov("status").expect(4, "same config", "100000000")


@pytest.mark.parametrize("how", ["started meanwhile", "by hand"])
def test_a_second_voter_that_dies_during_its_promotion_is_added_by_resume(one: Lab, tmp_path: Path, how: str) -> None:
    zkprov = Zkprov(one, tmp_path / "runs")
    first = one.host(1)
    second = one.host(2)
    with client(first, lab=one) as session:
        session.create("/precious", b"data")
    lost(one, zkprov, "add-node", "zk2", *QUICK)
    zkprov("abort").expect(4, "zkprov resume")
    if how == "started meanwhile":
        # as a unit does when its host is back
        LocalHost(second).service.start()
    if how == "by hand":
        elsewhere = Zkprov(one, tmp_path / "another machine")
        elsewhere("resume").expect(4, "no member of the ensemble could be read")
        by_hand(one)
        zkprov = elsewhere
    told = zkprov("resume").expect(0, "has the members {1,2}")
    assert ("zk1 waits for a second voter: give zk2 its configuration {1,2}, then start zk2" in told.said) is (
        how != "by hand"
    )
    zkprov("check").expect(0, "SAFE")
    assert sorted((mode(first), mode(second))) == ["follower", "leader"]
    assert LocalHost(second).fence.held_by() is None
    with client(second, lab=one) as session:
        assert session.get("/precious")[0] == b"data"


def by_hand(lab: Lab) -> None:
    """The steps in docs/repair/troubleshooting.md, "Growing from one to two servers is stuck"."""
    first = list_file(lab.host(1))
    second = list_file(lab.host(2))
    proposed = first.with_name("zoo.cfg.dynamic.next")
    waiting = (proposed if proposed.exists() else first).read_text()
    assert "server.2=" in waiting and "server.2=" not in second.read_text()
    servers = [line for line in waiting.splitlines() if line.startswith("server.")]
    second.write_text("\n".join([*servers, ""]))
    LocalHost(lab.host(2)).service.start()
    wait_for(lambda: mode(lab.host(1)) == "leader" and mode(lab.host(2)) == "follower", 60, "a quorum of both")


def test_a_repeated_bootstrap_completes_the_interrupted_promotion(software: None, tmp_path: Path) -> None:
    lab = Lab.create("foundtwo", 3, home=tmp_path / "lab", spares=0)
    try:
        zkprov = Zkprov(lab, tmp_path / "runs")
        lost(lab, zkprov, "bootstrap", "--yes", *SAMPLES)
        zkprov("bootstrap", "--dry-run").expect(0, "which was interrupted while it added the second voter")
        zkprov("bootstrap", "--yes", *SAMPLES).expect(0, "give zk2 its configuration {1,2}", "has the members {1,2,3}")
        zkprov("check").expect(0, "SAFE")
    finally:
        lab.down()
