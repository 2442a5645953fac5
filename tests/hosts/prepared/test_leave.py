"""After `zkprov leave`, servers that zkprov has created restart without anything of zkprov, and a later adoption works."""

import signal

import pytest

from tests.hosts.leaving import LEAVE, TRACES, pids
from tests.hosts.operator import QUICK
from tests.hosts.years import ADOPT
from tests.real.driver import mode, wait_for
from tests.real.tour import WITH_OUTAGE

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def leave_with_a_kill_at_the_ledger(zkprov, events):
    """Returns what the killed command and `resume` have said."""
    events.touch()
    running = zkprov.start(*LEAVE, "--events", str(events))
    try:
        wait_for(
            lambda: '"forget"' in events.read_text() or running.process.poll() is not None, 400, "the ledger's step"
        )
    finally:
        running.signal(signal.SIGKILL)
        killed = running.wait()
    assert killed.code in (0, -signal.SIGKILL), killed

    # the lock of the killed run ends with its session
    resumed = zkprov("resume", "--lock-timeout", "120s", timeout_s=400).expect(0)
    return killed.said + resumed.said


def test_created_members_restart_and_a_removed_server_stays_down(prepared, tmp_path):
    machines = prepared.listed_machines()
    zkprov = prepared.zkprov
    zkprov("remove-node", "zk3", *QUICK, *WITH_OUTAGE, timeout_s=400).expect(0)

    before = pids(machines)
    assert "the files of former servers stay" in leave_with_a_kill_at_the_ledger(zkprov, tmp_path / "events.jsonl")
    zkprov(*LEAVE, timeout_s=400).expect(0, "nothing to do")
    assert pids(machines) == before
    for machine in machines:
        assert not machine.shell(TRACES)

    for machine in machines:
        machine.reboot()
    members = prepared.hosts()[:2]
    wait_for(lambda: sorted(map(mode, members)) == ["follower", "leader"], 120, "both members to serve")
    assert "UseSerialGC" in machines[0].shell("cat /etc/zookeeper/jvm_flags")
    assert machines[2].shell("systemctl start zookeeper; systemctl is-active zookeeper || true").strip() == "inactive"

    zkprov = prepared.of(3, zkprov_foreign_config_manager="stopped")
    wait_for(lambda: zkprov("status", "--timeout", "20").code == 0, 120, "a healthy status")
    zkprov(*ADOPT, timeout_s=400).expect(0, "ledger")
    zkprov("add-node", "zk3", *QUICK, timeout_s=400).expect(0, "has the members {1,2,3}")
