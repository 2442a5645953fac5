"""Reads real machines over their own sshd: the facts, the rights that are needed, and partitions and power cuts."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import msgspec
import pytest

from tests.hosts.conftest import MakeMachines
from tests.hosts.machines import Machine, Machines
from tests.support.host_readers import ssh_reader
from tests.support.pace import in_time, paced, patient
from zkprov.connect.ssh.connections import Connections
from zkprov.hosts.local.processes import MAIN_CLASS
from zkprov.inventory.read import read_inventory
from zkprov.model.errors import UnreachableError
from zkprov.model.inventory.hosts import Access, InventoryHost
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.host.host_facts import HostAnswer, arguments_of
from zkprov.observe.host.programs import Call

LIST = "".join(f"server.{i}=zk{i}:2888:3888:participant;2181\n" for i in (1, 2, 3))
CFG = "dataDir=/var/lib/zookeeper\nreconfigEnabled=true\ndynamicConfigFile=/etc/zookeeper/zoo.cfg.dynamic.1a\n"
WAIT = "import time\ntime.sleep(60)\nprint('{}')\n"


@pytest.fixture(params=["sessions", "worker"])
def connections(request) -> Iterator[Connections]:
    with Connections() as connections:
        connections.uses_workers = request.param == "worker"
        yield connections


def host(machines: Machines, machine: Machine, **access: Any) -> InventoryHost:
    options = (("UserKnownHostsFile", str(machines.known_hosts)), ("IdentitiesOnly", "yes"))
    given = {"user": "ops", "sudo": True, "key_file": str(machines.key), "python": "/usr/bin/python3", **access}
    return InventoryHost(machine.name, machine.address, access=Access(machine.address, options=options, **given))


def lay(machine: Machine, files: dict[str, str]) -> None:
    for name, text in files.items():
        path = machine.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def clear(machine: Machine) -> None:
    machine.shell("rm -rf /etc/zookeeper /var/lib/zookeeper")


def refusal(
    connections: Connections, of: InventoryHost, program: str = "print('{}')", **given: Any
) -> UnreachableError:
    with pytest.raises(UnreachableError) as caught:
        connections.run(of, program, {}, **given)
    assert caught.value.place == of.name
    return caught.value


def until(true: Callable[[], bool], limit_s: float = 20.0) -> None:
    deadline = time.monotonic() + patient(limit_s)
    while not true():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def test_hosts_of_an_operators_inventory_are_read(
    shared_machines: Machines, connections: Connections, tmp_path: Path
) -> None:
    inventory = read_inventory(str(shared_machines.inventory(tmp_path / "hosts.yml")))
    for number, machine in enumerate(shared_machines, start=1):
        files = {"zoo.cfg": CFG, "zoo.cfg.dynamic.1a": LIST}
        lay(machine, {f"etc/zookeeper/{name}": text for name, text in files.items()})
        lay(machine, {"var/lib/zookeeper/myid": f"{number}\n", "var/lib/zookeeper/version-2/log.1": "x"})
    try:
        with ThreadPoolExecutor(3) as pool:
            facts = list(pool.map(lambda h: ssh_reader(connections, h).disk(), inventory.hosts))
    finally:
        for machine in shared_machines:
            clear(machine)
    assert [fact.outcome for fact in facts] == [FactOutcome.OK] * 3
    disks = [fact.value for fact in facts if fact.value is not None]
    assert [disk.my_id for disk in disks] == [1, 2, 3]
    for disk in disks:
        assert (disk.has_data, disk.active, disk.problems) == (True, False, ())
        assert disk.start_config is not None
        assert disk.start_config.members.ids == {1, 2, 3}
        assert disk.start_config.source == "/etc/zookeeper/zoo.cfg.dynamic.1a"
    assert {ssh_reader(connections, h).disk().outcome for h in inventory.hosts} == {FactOutcome.ABSENT}


def test_reading_a_host_needs_root_or_sudo(shared_machines: Machines, connections: Connections) -> None:
    machine = shared_machines[0]
    lay(machine, {"etc/zookeeper/zoo.cfg": CFG, "var/lib/zookeeper/myid": "1\n"})
    machine.shell("chmod 700 /var/lib/zookeeper; chmod 600 /etc/zookeeper/zoo.cfg")
    try:
        # a user's first login makes a journal of 8 MB, and the looks compare free space
        ssh_reader(connections, host(shared_machines, machine)).facts()
        as_root = ssh_reader(connections, host(shared_machines, machine, user="root", sudo=False)).facts().disk
        by_sudo = ssh_reader(connections, host(shared_machines, machine)).facts().disk
        bare = ssh_reader(connections, host(shared_machines, machine, sudo=False)).facts().disk
        asked = ssh_reader(connections, host(shared_machines, machine, user="nosudo")).facts()
    finally:
        clear(machine)
    assert as_root == by_sudo
    assert as_root.value is not None
    assert as_root.value.my_id == 1
    assert (bare.outcome, bare.detail) == (FactOutcome.DENIED, "/var/lib/zookeeper/version-2: Permission denied")
    assert asked.disk.outcome is FactOutcome.DENIED
    assert "sudo requires a password, or refuses: sudo: " in asked.disk.detail
    assert "NOPASSWD" in asked.disk.detail


def answer_of(connections: Connections, of: InventoryHost) -> HostAnswer:
    return ssh_reader(connections, of).ask(Call("host_facts", arguments_of(of)), HostAnswer)


def test_a_unit_and_its_process_are_read(shared_machines: Machines, connections: Connections) -> None:
    """A stand-in for ZooKeeper's JVM, told as it is told: the real one is in the tests of playbooks."""
    machine = shared_machines[1]
    of = host(shared_machines, shared_machines[1])
    look = ssh_reader(connections, of).facts()
    state = answer_of(connections, of).unit
    assert state is not None
    assert (state.load, look.active, look.servers) == ("not-found", False, ())
    run = f"/usr/bin/python3 -c 'import time; time.sleep(600)' {MAIN_CLASS} /etc/zookeeper/zoo.cfg"
    unit = f"[Service]\nExecStart={run}\nRestart=always\nRestartSec=600\n[Install]\nWantedBy=multi-user.target\n"
    lay(machine, {"etc/systemd/system/zookeeper.service": unit, "etc/zookeeper/zoo.cfg": CFG})
    machine.shell("systemctl daemon-reload; systemctl enable -q --now zookeeper")
    try:
        look = ssh_reader(connections, of).facts()
        state = answer_of(connections, of).unit
        assert state is not None
        assert (state.load, state.active, state.file) == ("loaded", "active", "enabled")
        assert [(s.zoo_cfg, s.here) for s in look.servers] == [("/etc/zookeeper/zoo.cfg", True)]
        assert look.disk.value is not None
        assert look.disk.value.active is True
        # no process, and yet there will be one
        machine.shell("systemctl kill -s KILL zookeeper")
        until(lambda: ssh_reader(connections, of).facts().servers == ())
        until(lambda: "auto-restart" in machine.shell("systemctl show -P SubState zookeeper"))
        assert ssh_reader(connections, of).facts().active is True
        machine.shell("systemctl disable -q --now zookeeper")
        look = ssh_reader(connections, of).facts()
        state = answer_of(connections, of).unit
        assert state is not None
        assert (state.active, state.file, look.active) == ("inactive", "disabled", False)
        # under another unit's name it is found by its process
        machine.shell(f"systemd-run -q --unit other {run}")
        assert ssh_reader(connections, of).facts().active is True
    finally:
        machine.shell(
            "systemctl disable -q --now zookeeper; systemctl stop other || true; "
            "rm /etc/systemd/system/zookeeper.service; systemctl daemon-reload"
        )
        clear(machine)


@pytest.mark.parametrize("hide", [1, 2])
def test_hidden_processes_are_reported_as_unknown(
    shared_machines: Machines, connections: Connections, hide: int
) -> None:
    machine = shared_machines[1]
    machine.shell(f"mount -o remount,hidepid={hide} /proc")
    try:
        bare_and_by_sudo = (host(shared_machines, machine, sudo=False), host(shared_machines, machine))
        seen = [
            (answer_of(connections, of).hidden, ssh_reader(connections, of).facts().active) for of in bare_and_by_sudo
        ]
    finally:
        machine.shell("mount -o remount,hidepid=0 /proc")
    assert seen == [(True, None), (False, False)]


def test_a_missing_interpreter_is_reported(shared_machines: Machines, connections: Connections) -> None:
    for sudo in (True, False):
        found = refusal(connections, host(shared_machines, shared_machines[0], python="/usr/bin/python9", sudo=sudo))
        assert found.outcome == FactOutcome.JUNK
        assert "the host has no /usr/bin/python9" in str(found)
        assert "ansible_python_interpreter" in found.remedy


def test_a_user_without_a_shell_is_reported(shared_machines: Machines, connections: Connections) -> None:
    machine = shared_machines[0]
    machine.shell("usermod -s /usr/sbin/nologin nosudo")
    try:
        found = refusal(connections, host(shared_machines, machine, user="nosudo", sudo=False))
    finally:
        machine.shell("usermod -s /bin/bash nosudo")
    assert found.outcome == FactOutcome.JUNK
    assert "not available" in str(found)


def test_a_changed_host_key_is_refused(shared_machines: Machines, connections: Connections, tmp_path: Path) -> None:
    one = shared_machines[0]
    two = shared_machines[1]
    lines = shared_machines.known_hosts.read_text().replace(one.address, "x").replace(two.address, one.address)
    known = tmp_path / "known_hosts"
    known.write_text(lines)
    access = host(shared_machines, one).access
    assert access is not None
    options = (("UserKnownHostsFile", str(known)), ("StrictHostKeyChecking", "no"), ("IdentitiesOnly", "yes"))
    changed = msgspec.structs.replace(
        host(shared_machines, one), access=msgspec.structs.replace(access, options=options)
    )
    found = refusal(connections, changed)
    assert found.outcome == FactOutcome.DENIED
    assert "its host key has changed" in str(found)
    assert f"{known}:2" in str(found)


def test_a_host_is_reached_through_jump_hosts(shared_machines: Machines, tmp_path: Path) -> None:
    """The last host is reached by the two others, where it is reached from here no more."""
    one, two, last = shared_machines
    config = tmp_path / "config"
    config.write_text(
        f"Host one\n HostName {one.address}\nHost two\n HostName {two.address}\n ProxyJump one\n"
        f"Host *\n User ops\n IdentityFile {shared_machines.key}\n UserKnownHostsFile {shared_machines.known_hosts}\n"
    )
    of = host(shared_machines, last)
    assert of.access is not None
    by = msgspec.structs.replace(of.access, options=(("ProxyJump", "two"), *of.access.options))
    last.partition(shared_machines.gateway)
    try:
        with Connections(timeout_s=paced(1.0)) as connections:
            assert refusal(connections, of).outcome == FactOutcome.TIMEOUT
        with Connections(config=str(config)) as connections:
            assert (
                ssh_reader(connections, msgspec.structs.replace(of, access=by)).facts().disk.outcome
                is FactOutcome.ABSENT
            )
            command = f"ssh -F {config} -W %h:%p two"
            proxied = msgspec.structs.replace(by, options=(("ProxyCommand", command), *of.access.options))
            assert (
                ssh_reader(connections, msgspec.structs.replace(of, access=proxied)).facts().disk.outcome
                is FactOutcome.ABSENT
            )
    finally:
        last.heal()


def test_a_partition_of_the_jump_host_and_of_the_host(shared_machines: Machines, tmp_path: Path) -> None:
    """A kept connection to a jump host outlives a host behind it, and is replaced where it is itself what failed."""
    jump, last, other = shared_machines
    config = tmp_path / "config"
    config.write_text(f"Host *\n User ops\n IdentityFile {shared_machines.key}\n")
    known = ("UserKnownHostsFile", str(shared_machines.known_hosts))
    config.write_text(f"{config.read_text()} {known[0]} {known[1]}\n")
    options = (("ProxyJump", jump.address), known)
    hosts = [
        InventoryHost(m.name, m.address, access=Access(m.address, options=options, sudo=True)) for m in (last, other)
    ]
    with Connections(config=str(config), timeout_s=paced(1.5)) as connections:

        def asked(of: InventoryHost) -> object:
            return connections.run(of, "print('[]')", {}, timeout_s=paced(10))

        def logins() -> int:
            return int(jump.shell("journalctl -q -u ssh | grep -c 'Accepted publickey' || true"))

        before = logins()
        assert asked(hosts[0]) == []
        last.partition()
        try:
            assert refusal(connections, hosts[0]).outcome == FactOutcome.TIMEOUT
            assert refusal(connections, hosts[0]).outcome == FactOutcome.TIMEOUT
            assert asked(hosts[1]) == []
            assert logins() == before + 1
        finally:
            last.heal()
        assert asked(hosts[0]) == []
        jump.partition()
        try:
            for of in hosts:
                assert refusal(connections, of).outcome == FactOutcome.TIMEOUT
        finally:
            jump.heal()
        assert [asked(of) for of in hosts] == [[], []]


@pytest.mark.parametrize("uses_workers", [False, True])
def test_a_partition_of_an_open_connection_times_out(shared_machines: Machines, uses_workers: bool) -> None:
    machine = shared_machines[0]
    of = host(shared_machines, machine)
    with Connections(timeout_s=paced(1.0)) as connections:
        connections.uses_workers = uses_workers
        assert connections.run(of, "print('[]')", {}, timeout_s=paced(10)) == []
        machine.partition()
        try:
            began = time.monotonic()
            assert refusal(connections, of).outcome == FactOutcome.TIMEOUT
            assert refusal(connections, of).outcome == FactOutcome.TIMEOUT
            assert in_time(time.monotonic() - began, 4)
        finally:
            machine.heal()
        assert connections.run(of, "print('[]')", {}, timeout_s=paced(10)) == []


def test_a_power_cut_truncates_the_answer(make_machines: MakeMachines) -> None:
    machines = make_machines(1)
    machine = machines[0]
    of = host(machines, machine)
    with Connections() as connections, ThreadPoolExecutor(1) as pool:
        asked = pool.submit(refusal, connections, of, WAIT)
        until(lambda: "python3 -I -S -" in machine.shell("ps ax -o args || true"))
        machine.power_cut()
        assert asked.result(15).outcome == FactOutcome.TRUNCATED
        assert refusal(connections, of, timeout_s=paced(1.0)).outcome in (FactOutcome.REFUSED, FactOutcome.TIMEOUT)
        machine.power_on()
        assert ssh_reader(connections, of).facts().disk.outcome is FactOutcome.ABSENT
        machine.reboot()
        assert ssh_reader(connections, of).facts().disk.outcome is FactOutcome.ABSENT


def test_a_worker_that_was_lost_without_notice_is_replaced(make_machines: MakeMachines, monkeypatch) -> None:
    monkeypatch.setattr("zkprov.connect.ssh.worker.TRUSTED_S", 0.0)
    machines = make_machines(1)
    machine = machines[0]
    of = host(machines, machine)
    with Connections(timeout_s=patient(10)) as connections:
        connections.uses_workers = True
        assert connections.run(of, "print(1)", {}) == 1
        machine.partition()
        machine.power_cut()
        machine.power_on()
        machine.heal()
        assert connections.run(of, "print(2)", {}) == 2


def test_parallel_reads_share_one_connection(shared_machines: Machines) -> None:
    """Many looks at once are one connection, so that MaxStartups is no limit for them."""
    of = host(shared_machines, shared_machines[1])
    begin = threading.Barrier(8)

    def look(connections: Connections) -> FactOutcome:
        begin.wait(10)
        return ssh_reader(connections, of).facts().disk.outcome

    with Connections() as connections, ThreadPoolExecutor(8) as pool:
        assert set(pool.map(look, [connections] * 8)) == {FactOutcome.ABSENT}
