"""After `zkprov leave`, the servers run and restart without anything of zkprov, and a later adoption works."""

import signal

import pytest

from tests.hosts.layouts import DEBIAN, LOG, ROLE, TARBALL, started_by, write
from tests.hosts.operator import QUICK
from tests.hosts.test_adopted_start import ALONE, UPGRADE, freeze_command_line, restart_by_hand
from tests.hosts.vendor_layouts import CONFLUENT
from tests.hosts.years import ADOPT, Years
from tests.real.driver import mode, wait_for
from zkprov.runbooks import schedule

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
LEAVE = ("leave", *QUICK)
TRACES = r"""
    find /etc /opt /run /var/lib -name '*zkprov*' ! -path '*.backups/*' ! -path '*.retired-*'
    grep -rlsP 'zkprov(?!\.log\.)' /etc/systemd/system /etc/zookeeper/ /var/lib/zookeeper-start /var/lib/zookeeper.config || true
"""


def pids(machines):
    return [machine.shell("pgrep java || true") for machine in machines]


def leave(zkprov, machines, *texts):
    """Leaves twice, and checks that no server was restarted, and that nothing of zkprov is left."""
    before = pids(machines)
    print(zkprov(*LEAVE, timeout_s=400).expect(0, "runs without zkprov", *texts))
    zkprov(*LEAVE, timeout_s=400).expect(0, "nothing to do")
    assert pids(machines) == before
    for machine in machines:
        assert not machine.shell(TRACES)


@pytest.mark.parametrize("layout", [DEBIAN, TARBALL, CONFLUENT], ids=["debian", "tarball", "confluent"])
def test_an_adopted_and_upgraded_server_keeps_its_release(make_machines, tmp_path, layout):
    old = Years(make_machines, tmp_path, layout, 1)
    (machine,) = old.machines
    old.zkprov(*ADOPT, *ALONE, timeout_s=400).expect(0)
    old.zkprov(*UPGRADE, timeout_s=400).expect(0, "all run 3.9.7")
    command = started_by(machine)

    leave(old.zkprov, old.machines, "the backups stay in", "digest stays")
    machine.shell(f"rm -f {LOG}")
    machine.reboot()
    old.wait_until_all_serve()
    assert old.running() == ["3.9.7"]
    assert started_by(machine) == command
    assert "version=3.9.7" in machine.shell(f"cat {LOG}")
    old.zkprov("check", "--timeout", "20").expect(0, "1 of 1 members can start again")

    old.zkprov(*ADOPT, *ALONE, timeout_s=400).expect(0, "sees the jars of zkprov")
    old.zkprov(*ADOPT, *ALONE).expect(0, "nothing to do")
    # the state before this adoption is that after the leave
    old.zkprov("adopt", "--revert", "--no-backup", *QUICK, *ALONE, timeout_s=400).expect(0)
    assert old.running() == ["3.9.7"]
    leave(old.zkprov, old.machines)


def test_own_jars_stay_and_timers_go(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, ROLE, 1)
    (machine,) = old.machines
    machine.shell(f"cp {ROLE.home}/lib/commons-io-*.jar {ROLE.home}/lib/our-login-1.0.jar")
    old.zkprov(*ADOPT, *ALONE, timeout_s=400).expect(0)
    ensemble = old.zkprov("status", "-o", "json").json["ensemble"]["name"]
    files = schedule.systemd(f"patch-{ensemble}", ["/bin/true", "-E", ensemble, "--scheduled"], "/", "root")
    for name, text in files.items():
        write(machine, f"/etc/systemd/system/{name}", text)
    machine.shell(f"systemctl enable -q --now zkprov-patch-{ensemble}.timer")

    leave(old.zkprov, old.machines)
    assert "zkprov" not in machine.shell("systemctl list-timers")
    assert "our-login-1.0.jar" in machine.shell("ls -l /proc/$(pgrep java)/fd")
    restart_by_hand(old)
    machine.shell(f"nsenter -m -t $(pgrep java) test -s {ROLE.home}/lib/our-login-1.0.jar")

    old.zkprov(*ADOPT, *ALONE, timeout_s=400).expect(0)
    old.zkprov(*UPGRADE, timeout_s=400).expect(0, "all run 3.9.7")
    freeze_command_line(machine)
    restart_by_hand(old)
    leave(old.zkprov, old.machines)
    restart_by_hand(old)
    assert old.running() == ["3.9.7"]


def test_created_members_restart_and_a_removed_server_stays_down(operator):
    made = operator(3)
    machines = list(made.machines)
    zkprov = made.of(3)
    zkprov("bootstrap", *QUICK, timeout_s=400).expect(0)
    zkprov("remove-node", "zk3", *QUICK, *ALONE, timeout_s=400).expect(0)

    leave(zkprov, machines, "the files of former servers stay")
    for machine in machines:
        machine.reboot()
    members = made.hosts()[:2]
    wait_for(lambda: sorted(map(mode, members)) == ["follower", "leader"], 120, "both members to serve")
    assert "UseSerialGC" in machines[0].shell("cat /etc/zookeeper/jvm_flags")
    assert machines[2].shell("systemctl start zookeeper; systemctl is-active zookeeper || true").strip() == "inactive"

    zkprov = made.of(3, zkprov_foreign_config_manager="stopped")
    wait_for(lambda: zkprov("status", "--timeout", "20").code == 0, 120, "a healthy status")
    zkprov(*ADOPT, timeout_s=400).expect(0, "ledger")
    zkprov("add-node", "zk3", *QUICK, timeout_s=400).expect(0, "has the members {1,2,3}")


def test_a_run_that_is_killed_at_the_ledger_is_resumed(operator, tmp_path):
    made = operator(1)
    zkprov = made.of(1)
    zkprov("bootstrap", *QUICK, timeout_s=400).expect(0)
    events = tmp_path / "events.jsonl"
    events.touch()
    running = zkprov.start(*LEAVE, "--events", str(events))
    try:
        wait_for(
            lambda: '"forget"' in events.read_text() or running.process.poll() is not None, 400, "the ledger's step"
        )
    finally:
        running.signal(signal.SIGKILL)
        running.wait()

    # the lock of the killed run ends with its session
    print(zkprov("resume", "--lock-timeout", "120s", timeout_s=400).expect(0))
    zkprov(*LEAVE, timeout_s=400).expect(0, "nothing to do")
    assert not made.machines["zk1"].shell(TRACES)
