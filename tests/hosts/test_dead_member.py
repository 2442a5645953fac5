"""A machine loses power and is removed. Later it returns unexpectedly."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.hosts.hooks import Waiting
from tests.hosts.operator import QUICK, Operator
from tests.real.driver import live_config, mode, wait_for

pytestmark = pytest.mark.real


@pytest.mark.timeout(600)
@pytest.mark.matrix(keep=1, of="faults on hosts", among="stories on hosts")
def test_a_machine_without_power_leaves_and_comes_back(operator: Callable[[int], Operator]) -> None:
    """What it left behind is named until it is attested; back again it elects nobody, and is named still."""
    made = operator(3)
    zkprov = made.of(3)
    zkprov("bootstrap", *QUICK, timeout_s=300).expect(0, "has the members {1,2,3}")
    dead = next(n for n in (1, 2, 3) if mode(made.host(n)) == "follower")
    rest = [made.host(n) for n in (1, 2, 3) if n != dead]
    machine = made.machines[f"zk{dead}"]
    machine.power_cut()
    zkprov("status").expect(0, "DEGRADED")
    command = ("remove-node", f"zk{dead}", *QUICK)
    # its leader counts it until it has been silent for long enough: whether it is down cannot be told before
    told = wait_for(lambda: (done := zkprov(*command, timeout_s=300)).code != 4 and done, 60, "the leader's notice")
    told.expect(0, f"R7: zk{dead} is down", "recorded", f"retired attest {dead}", f"no backup of zk{dead}: ")
    assert f"server.{dead}=" not in live_config(*rest)
    owed = f"zkprov retired attest {dead}"
    zkprov("status", "--timeout", "1").expect(0, "SAFE", "left behind", owed)

    machine.power_on()
    # its unit starts it, under the list that it died with
    wait_for(lambda: machine.shell("pgrep -f [Q]uorumPeerMain || true").strip(), 60, "its server")
    for _ in range(3):
        zkprov("status").expect(0, "SAFE", owed)
    assert sum(mode(h) == "leader" for h in made.hosts()) == 1
    zkprov("prove").expect(0)


@pytest.mark.timeout(600)
@pytest.mark.matrix(keep=1, of="faults on hosts", among="stories on hosts")
def test_a_removal_is_unfinished_while_the_removed_server_cannot_be_stopped(
    operator: Callable[[int], Operator],
) -> None:
    """Silence is not an end: who served a moment ago may serve on, so the run is not done until its server was stopped."""
    made = operator(3)
    zkprov = made.of(3)
    zkprov("bootstrap", *QUICK, timeout_s=300).expect(0, "has the members {1,2,3}")
    gone = next(n for n in (1, 2, 3) if mode(made.host(n)) == "follower")
    machine = made.machines[f"zk{gone}"]
    hook = Waiting(made.folder / "playbooks", "before-retire")
    anyway = ("--override", "R4", "--reason", "two are enough here")
    running = zkprov.start("remove-node", f"zk{gone}", *QUICK, *anyway, *hook.options)
    with hook.held(running):
        machine.power_cut()
    done = running.wait(300).expect(
        7, f"zk{gone} cannot be reached, but it served", "must still be stopped", "zkprov resume"
    )
    assert f"retired attest {gone}" in done.said
    machine.power_on()
    zkprov("resume", *hook.options, timeout_s=300).expect(0, "has the members {")
    assert not machine.shell("pgrep -f [Q]uorumPeerMain || true").strip()
    zkprov("check").expect(0)


@pytest.mark.timeout(600)
@pytest.mark.matrix(keep=1, of="faults on hosts", among="stories on hosts")
def test_a_run_can_be_aborted_after_the_joiners_machine_died(operator: Callable[[int], Operator]) -> None:
    """The run can be given up all the same, and what may be left there is named."""
    made = operator(4)
    made.of(3)("bootstrap", *QUICK, timeout_s=300).expect(0, "has the members {1,2,3}")
    zkprov = made.of(4)
    hook = Waiting(made.folder / "playbooks", "before-promote")
    running = zkprov.start("add-node", "zk4", *QUICK, "--step-timeout", "10", *hook.options)
    with hook.held(running):
        made.machines["zk4"].power_cut()
    assert running.wait(300).code in (4, 7)
    zkprov("abort", timeout_s=120).expect(
        0, "zk4 could not be reached", "its server may still run", "make zk4 reachable, then: zkprov abort"
    )
    assert "server.4=" not in live_config(*(made.host(n) for n in (1, 2, 3)))
    rest = made.of(3)
    rest("resume").expect(0, "nothing to resume")
    rest("check").expect(0)
