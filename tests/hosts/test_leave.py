"""After `zkprov leave`, the servers run and restart without anything of zkprov, and a later adoption works."""

import pytest

from tests.hosts.layouts import DEBIAN, LOG, ROLE, TARBALL, started_by, write
from tests.hosts.leaving import LEAVE, TRACES, pids
from tests.hosts.operator import QUICK
from tests.hosts.test_adopted_start import ALONE, UPGRADE, freeze_command_line, restart_by_hand
from tests.hosts.vendor_layouts import CONFLUENT
from tests.hosts.years import ADOPT, Years
from zkprov.runbooks import schedule

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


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

    old.zkprov(*ADOPT, *ALONE, timeout_s=400).expect(0)
    old.zkprov(*ADOPT, *ALONE).expect(0, "nothing to do")
    downgrade = ("downgrade", "--to", old.adopted_release, "--soak", "0s", *QUICK, *ALONE)
    old.zkprov(*downgrade, timeout_s=400).expect(0, "zkprov mounts its jars")
    # the state before this takeover is that after the leave
    old.zkprov("adopt", "--revert", "--no-backup", *QUICK, *ALONE, timeout_s=400).expect(0)
    assert old.running() == ["3.9.7"]
    leave(old.zkprov, old.machines)


def test_own_jars_stay_and_timers_go(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, ROLE, 1)
    (machine,) = old.machines
    machine.shell(f"cp {ROLE.home}/lib/commons-io-*.jar {ROLE.home}/lib/our-login-1.0.jar")
    old.adopt_as_2_0(*ALONE)
    ensemble = old.zkprov("status", "-o", "json").json["ensemble"]["name"]
    files = schedule.systemd(f"patch-{ensemble}", ["/bin/true", "-E", ensemble, "--scheduled"], "/", "root")
    for name, text in files.items():
        write(machine, f"/etc/systemd/system/{name}", text)
    machine.shell(f"systemctl enable -q --now zkprov-patch-{ensemble}.timer")

    leave(old.zkprov, old.machines)
    assert "zkprov" not in machine.shell("systemctl list-timers; ls /etc/systemd/system")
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
