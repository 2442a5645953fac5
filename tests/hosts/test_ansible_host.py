"""A host over SSH keeps the same promises as a local host, and reports failures of the connection."""

from __future__ import annotations

import contextlib
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.hosts.conftest import MakeMachines
from tests.hosts.layouts import write
from tests.hosts.machine import Machine
from tests.hosts.machines import Machines
from tests.hosts.test_playbooks import a_lone_server, serves, until
from tests.support.pace import in_time
from zkprov.connect.ssh.connections import Connections
from zkprov.hosts.host import Host
from zkprov.hosts.local.processes import MAIN_CLASS
from zkprov.hosts.ssh.host import AnsibleHost
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.hosts.transport import FenceHolder
from zkprov.inventory.read import read_inventory
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError, UnreachableError
from zkprov.model.inventory.hosts import InventoryHost


@pytest.fixture
def connections() -> Iterator[Connections]:
    with Connections() as connections:
        yield connections


def inventory_host(machines: Machines, tmp_path: Path, **variables: object) -> InventoryHost:
    path = machines.inventory(tmp_path / "inventory.yml", **variables)
    host = read_inventory(str(path)).host("zk1")
    assert host is not None
    return host


def over_ssh(
    host: InventoryHost, connections: Connections, tmp_path: Path, playbooks: Path | None = None
) -> AnsibleHost:
    plays = Plays(str(tmp_path / "inventory.yml"), playbooks=playbooks, artifacts=tmp_path / "artifacts")
    return AnsibleHost(host, connections, plays)


def misleads_nobody(machine: Machine, host: Host) -> None:
    """Another user's process is not the server, and root does not follow a link of ZooKeeper's user."""
    claim = f"sh -c 'sleep 600; :' sh {MAIN_CLASS} /etc/zookeeper/zoo.cfg"
    machine.shell(f"systemd-run --quiet --unit=claim --uid=nobody {claim}")
    assert machine.shell(f"pgrep -u nobody -f {MAIN_CLASS}").strip()
    assert not host.service.is_active()
    machine.shell("systemctl stop claim")
    mark = "/var/lib/zookeeper/.zkprov-disk"
    machine.shell(f"mv {mark} {mark}.kept; ln -s /etc/shadow {mark}; chown -h zookeeper {mark}")
    with pytest.raises(NotHealthyError, match=f"{mark}: it is a link that root did not make"):
        host.data.mark_disk()
    machine.shell(f"mv {mark}.kept {mark}")


def test_a_joiner_is_fenced_configured_started_and_retired(
    make_machines: MakeMachines, zookeeper_archive: tuple[Path, str], connections: Connections, tmp_path: Path
) -> None:
    machines = make_machines(1)
    machine = machines[0]
    archive, sha512 = zookeeper_archive
    entry = inventory_host(machines, tmp_path, zkprov_archive=str(archive), zkprov_archive_sha512=sha512)
    hooks = tmp_path / "hooks"
    hooks.mkdir()
    (hooks / "after-start").write_text(f'#!/bin/sh\necho "$ZKPROV_HOST $ZKPROV_PHASE $ZKPROV_RUN" >>{tmp_path}/told\n')
    (hooks / "after-start").chmod(0o755)
    host: Host = over_ssh(entry, connections, tmp_path, hooks)
    assert (host.name, host.fence.held_by(), host.data.has_folders(), host.service.is_active()) == (
        "zk1",
        None,
        False,
        False,
    )
    assert host.fence.take(FenceHolder("r1", 1)) is False
    host.new_server.install()
    assert not host.data.has_folders(), "folders without anything are not a server's leavings"
    files = a_lone_server(machine)
    other = over_ssh(entry, connections, tmp_path)
    with pytest.raises(BusyError, match="run r1 is unfinished"):
        other.new_server.configure(files, FenceHolder("r2"))
    with pytest.raises(InterruptedRun, match="taken over"):
        other.new_server.configure(files, FenceHolder("r1", 0))
    assert not host.data.has_folders()
    host.new_server.configure(files, FenceHolder("r1", 1))
    mark = host.data.mark_disk()
    host.service.start()
    host.service.start()
    assert host.service.is_active() and host.data.has_folders()
    assert (tmp_path / "told").read_text() == "zk1 start r1\n" * 2
    until(lambda: serves(machine), "it serves")
    until(host.data.has_content, "it has data")
    assert host.data.mark_disk() == mark
    assert machine.shell("stat -c %U /var/lib/zookeeper/version-2/zkprov-disk") == "zookeeper\n"
    for attempt in (host.new_server.configure, other.new_server.configure):
        with pytest.raises((NotHealthyError, InterruptedRun)):
            attempt(files, FenceHolder("r1", 1))
    with pytest.raises(NotHealthyError, match="a server is running here"):
        host.data.set_aside("x")

    # systemd would refuse the sixth start within ten minutes
    for _ in range(6):
        host.service.stop(5)
        host.service.start()
    until(lambda: serves(machine), "it serves after each start")

    # a server that takes no notice is ended by force
    pid = machine.shell("systemctl show --value -p MainPID zookeeper").strip()
    machine.shell(f"kill -STOP {pid}; systemctl kill -s STOP zookeeper")
    began = time.monotonic()
    host.service.stop(0)
    assert in_time(time.monotonic() - began, 20) and not host.service.is_active()
    # it was told to end: no failed unit is left for whoever watches them
    assert machine.shell("systemctl show --value -p ActiveState zookeeper").strip() == "inactive"
    host.service.stop(5)
    misleads_nobody(machine, host)
    with pytest.raises(NotHealthyError, match="is not empty: a new server must have no data"):
        host.new_server.configure({**files, "myid": "2\n"}, FenceHolder("r1", 1))
    host.service.disable()
    assert host.data.set_aside("gone") == "/var/lib/zookeeper.gone"
    with pytest.raises(NotHealthyError, match="disabled when it was removed"):
        host.service.start()
    host.service.enable()
    assert not host.data.has_folders()
    # the folders are made anew
    host.new_server.configure(files, FenceHolder("r1", 1))
    host.service.start()
    until(lambda: serves(machine), "it serves once more")
    host.fence.take(FenceHolder("r1", 2))
    with pytest.raises(InterruptedRun, match="taken over"):
        lost = over_ssh(entry, connections, tmp_path)
        lost.transport.holder = FenceHolder("r1", 1)
        lost.service.start()
    host.fence.release(FenceHolder("r1", 2))
    host.fence.release(FenceHolder("r1", 2))
    assert host.fence.held_by() is None


ALARMED_UNIT = """\
[Unit]
OnFailure=alarm.service
[Service]
ExecStart=/bin/sh -c "trap '{at_the_end}' TERM; while :; do sleep 0.05; done"
"""


@pytest.mark.parametrize("at_the_end", ["exit 143", "sleep 1; exit 143"])
def test_a_stopped_unit_raises_no_alarm(
    shared_machines: Machines, connections: Connections, tmp_path: Path, at_the_end: str
) -> None:
    """Neither by Java's exit code after SIGTERM, nor by SIGKILL, in a unit that does not list them as success."""
    machine = shared_machines["zk1"]
    unit = "of-the-operator"
    host = over_ssh(inventory_host(shared_machines, tmp_path, zkprov_unit=unit), connections, tmp_path)
    alarm = "[Service]\nType=oneshot\nExecStart=/bin/touch /run/alarm\n"
    for name, text in ((unit, ALARMED_UNIT.format(at_the_end=at_the_end)), ("alarm", alarm)):
        (machine.root / f"etc/systemd/system/{name}.service").write_text(text)
    try:
        machine.shell(f"systemctl daemon-reload; systemctl start {unit}")
        host.service.stop(0.1)
        shown = machine.shell(f"systemctl show --value -p ActiveState -p Result -p NeedDaemonReload {unit}").split()
        assert sorted(shown) == ["inactive", "no", "success"]
        machine.shell(f"test ! -e /run/alarm; test ! -e /run/systemd/system/{unit}.service.d")
        # one that has failed before is stopped on purpose now
        machine.shell(f"systemctl start {unit}; systemctl kill -s KILL {unit}")
        until(lambda: "failed" in machine.shell(f"systemctl is-active {unit} || true"), "it has failed")
        host.service.stop(0.1)
        assert machine.shell(f"systemctl is-active {unit} || true") == "inactive\n"
    finally:
        machine.shell(f"systemctl stop alarm {unit}; rm -f /run/alarm /etc/systemd/system/{unit}.service")
        machine.shell("rm -f /etc/systemd/system/alarm.service; systemctl daemon-reload")


def test_only_one_of_many_runs_gets_the_fence(make_machines: MakeMachines, tmp_path: Path) -> None:
    entry = inventory_host(make_machines(1), tmp_path)
    won: list[str] = []
    gate = threading.Barrier(4)

    def reach(run: str) -> None:
        with Connections() as own:
            host = over_ssh(entry, own, tmp_path)
            host.fence.held_by()
            gate.wait()
            with contextlib.suppress(BusyError):
                host.fence.take(FenceHolder(run))
                won.append(run)

    threads = [threading.Thread(target=reach, args=(f"r{n}",)) for n in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(won) == 1


def test_a_manually_installed_server_keeps_its_unit_and_stays_down_when_disabled(
    make_machines: MakeMachines, zookeeper_archive: tuple[Path, str], connections: Connections, tmp_path: Path
) -> None:
    """Own unit, own paths, own jars: nothing of it is laid anew, and once it is disabled it stays down."""
    machines = make_machines(1)
    machine = machines[0]
    archive, _ = zookeeper_archive
    machine.shell("useradd --system zoo; mkdir -p /srv/zk/conf /srv/zk/data /srv/zk/logs; chown -R zoo:zoo /srv/zk")
    subprocess.run(["tar", "-xzf", archive, "-C", machine.root / "srv/zk"], check=True)
    unit = "[Service]\nUser=zoo\nExecStart=/usr/bin/java -Xmx128m -cp /srv/zk/{top}/lib/*:/srv/zk/conf {main} /srv/zk/conf/zoo.cfg\n"
    unit += "[Install]\nWantedBy=multi-user.target\n"
    text = unit.format(
        top=archive.name.removesuffix(".tar.gz"), main="org.apache.zookeeper.server.quorum.QuorumPeerMain"
    )
    (machine.root / "etc/systemd/system/zk-main.service").write_text(text)
    machine.shell("systemctl daemon-reload")
    entry = inventory_host(
        machines,
        tmp_path,
        zkprov_unit="zk-main",
        zkprov_user="zoo",
        zkprov_config_dir="/srv/zk/conf",
        zkprov_data_dir="/srv/zk/data",
        zkprov_log_dir="/srv/zk/logs",
        zkprov_install_dir="/srv/zk/releases",
    )
    host = over_ssh(entry, connections, tmp_path)
    host.fence.take(FenceHolder("r1"))
    host.new_server.install()
    assert (machine.root / "etc/systemd/system/zk-main.service").read_text() == text
    files = {
        name: content.replace("/etc/zookeeper", "/srv/zk/conf").replace("/var/lib/zookeeper", "/srv/zk/data")
        for name, content in a_lone_server(machine).items()
        if isinstance(content, str)
    }
    host.new_server.configure({**files, "initialize": b""}, FenceHolder("r1"))
    host.service.start()
    until(lambda: serves(machine), "it serves")
    host.service.disable()
    machine.reboot()
    until(lambda: "running" in machine.shell("systemctl is-system-running || true"), "it is up")
    machine.shell("systemctl start zk-main")
    assert not host.service.is_active()
    host.service.enable()
    host.service.start()
    assert host.service.is_active()


def test_a_server_is_started_and_stopped_by_the_operators_commands(
    make_machines: MakeMachines, connections: Connections, tmp_path: Path
) -> None:
    machines = make_machines(1)
    commands = {
        "zkprov_start_command": "touch '/run/a server; with blanks'",
        "zkprov_stop_command": "rm '/run/a server; with blanks'",
        "zkprov_is_active_command": "test -e '/run/a server; with blanks'",
    }
    host = over_ssh(inventory_host(machines, tmp_path, **commands), connections, tmp_path)
    host.new_server.install()
    assert not host.service.is_active()
    host.service.start()
    assert host.service.is_active()
    with pytest.raises(NotHealthyError, match="a server is running here"):
        host.data.set_aside("x")
    host.service.stop(5)
    assert not host.service.is_active()
    host.service.disable()
    with pytest.raises(NotHealthyError, match="disabled when it was removed"):
        host.service.start()


def test_denied_access_is_reported_with_its_cause(make_machines: MakeMachines, tmp_path: Path) -> None:
    machines = make_machines(1)
    known = machines.known_hosts.read_text()
    files = a_lone_server(machines[0])

    def tried(user: str) -> None:
        entry = inventory_host(machines, tmp_path, user=user)
        with Connections(timeout_s=5) as own:
            host = over_ssh(entry, own, tmp_path)
            for act in (host.fence.held_by, lambda: host.new_server.configure(files, FenceHolder("r1"))):
                began = time.monotonic()
                with pytest.raises(NotHealthyError) as failed:
                    act()
                assert failed.value.place.startswith("zk1") and in_time(time.monotonic() - began, 60)
                said.append(f"{type(failed.value).__name__} {failed.value}")

    said: list[str] = []
    tried("nosudo")
    assert said[0].startswith("UnreachableError") and "sudo" in said[0] and "password" in said[1], said
    said.clear()
    tried("stranger")
    assert all(one.startswith("UnreachableError") and "none of these keys" in one for one in said), said
    said.clear()
    machines.known_hosts.write_text("")
    tried("ops")
    assert all(one.startswith("UnreachableError") and "its host key (ssh-ed25519" in one for one in said), said
    assert machines.known_hosts.read_text() == "", "and no key was taken on trust"
    said.clear()
    machines.known_hosts.write_text(known)
    machines[0].power_cut()
    tried("ops")
    assert all(one.startswith("UnreachableError") and "port 22: Connection refused" in one for one in said), said


def test_a_host_that_is_lost_during_a_playbook_is_reported(
    make_machines: MakeMachines, connections: Connections, tmp_path: Path
) -> None:
    machines = make_machines(1)
    hooks = tmp_path / "hooks"
    hooks.mkdir()
    (hooks / "start.yml").write_text(
        "- hosts: all\n  gather_facts: false\n  become: true\n  tasks:\n"
        "    - {name: Begins, ansible.builtin.command: touch /begun}\n"
        "    - {name: Goes on, ansible.builtin.command: sleep 1000}\n"
    )
    host = over_ssh(inventory_host(machines, tmp_path), connections, tmp_path, hooks)

    def cut() -> None:
        until((machines[0].root / "begun").exists, "the play has begun")
        until(lambda: "sleep" in machines[0].shell("ps -e -o comm"), "it goes on")
        machines[0].power_cut()

    thread = threading.Thread(target=cut)
    thread.start()
    with pytest.raises(NotHealthyError, match="task `Goes on`"):
        host.service.start()
    thread.join()
    with pytest.raises(UnreachableError):
        host.service.is_active()


def test_units_that_depend_on_the_server_run_after_its_restart(make_machines, connections, tmp_path):
    machines = make_machines(1)
    machine = machines[0]
    units = {"zookeeper": "", "kafka": "Requires", "exporter": "PartOf", "bound": "BindsTo", "unused": "BindsTo"}
    for name, kind in units.items():
        needs = f"{kind}=zookeeper.service\nAfter=zookeeper.service\n" if kind else ""
        write(machine, f"/etc/systemd/system/{name}.service", f"[Unit]\n{needs}[Service]\nExecStart=/bin/sleep 9999\n")
    machine.shell("mkdir -p /etc/zookeeper; touch /etc/zookeeper/zoo.cfg; systemctl daemon-reload")
    machine.shell("systemctl start zookeeper kafka exporter bound")

    def pids():
        return {name: int(machine.shell(f"systemctl show --value -p MainPID {name}")) for name in units}

    host = over_ssh(inventory_host(machines, tmp_path), connections, tmp_path)
    for restart in (lambda: host.service.restart(5), lambda: (host.service.stop(5), host.service.start())):
        before = pids()
        restart()
        until(lambda: pids()["bound"], "the bound unit runs again")
        after = pids()
        assert after["zookeeper"] not in (0, before["zookeeper"])
        assert (after["kafka"], after["exporter"], after["unused"]) == (before["kafka"], before["exporter"], 0)
