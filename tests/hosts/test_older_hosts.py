"""The three main jobs on the second family of hosts: add a server, upgrade by a saved plan, and patch by a runbook."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from tests.hosts.base import Missing
from tests.hosts.layouts import LINKED, TARBALL
from tests.hosts.machine import Machine
from tests.hosts.older import JAVA_PACKAGE, PORTS, EnterpriseMachines, OlderMachines, UfwMachines, older_base
from tests.hosts.operator import BRIEF, QUICK, Operator
from tests.hosts.test_adopted_start import ALONE
from tests.hosts.years import ADOPT, Years
from tests.real.driver import Load, Sampler

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]

PROJECT = Path(__file__).parents[2]
CHECK = ("check", "--timeout", "20")
APT = "apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends"
Start = Callable[..., OlderMachines]


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Start]:
    """`start(kind, count)`: machines that end with the test."""
    try:
        older_base()
    except Missing as problem:
        if os.environ.get("CI"):
            raise
        pytest.skip(str(problem))
    # paths in a runbook begin at the current folder
    monkeypatch.chdir(tmp_path)
    with ExitStack() as ending:
        yield lambda kind, count: ending.enter_context(kind(tmp_path / "machines", count))


@contextmanager
def without_lost_writes(old: Years) -> Iterator[None]:
    members = old.hosts[:3]
    with Load(members, per_s=10) as load, Sampler(SimpleNamespace(hosts=members)) as sampler:
        yield
    sampler.one_leader()
    assert load.acknowledged and not any(load.missing(host) for host in old.hosts)


def on_each(old: Years, command: str) -> list[str]:
    return [machine.shell(command).strip() for machine in old.machines]


def upgrade(old: Years) -> None:
    old.zkprov("plan", "upgrade", "--to", "3.9.7", "--soak", "1s", *QUICK[1:], "--out", "plan.json").expect(0)
    old.zkprov("apply", "plan.json", "--yes", timeout_s=900).expect(0, "all run 3.9.7")
    old.made.variables["zkprov_release"] = "3.9.7"
    old.made.of(4)


def patch(old: Years) -> None:
    """Runs the runbook of the manual, with the hook that comes with zkprov."""
    (text,) = re.findall(r"```yaml\n(runbook: .*?)```", (PROJECT / "docs/change/runbooks.md").read_text(), re.DOTALL)
    runbook = yaml.safe_load(text)
    runbook["window"] = {"time_zone": "UTC", "start": f"{datetime.now(UTC):%Y-%m-%dT%H:%M}", "length": "4h"}
    Path("patch.yml").write_text(yaml.safe_dump(runbook))
    shutil.copytree(PROJECT / "runbooks/patching", "patching")
    boot = "cat /proc/sys/kernel/random/boot_id"
    boots = on_each(old, boot)

    old.zkprov("runbook", "run", "patch.yml", "--wait", timeout_s=1500).expect(0, "has the members {1,2,3,4}")
    assert not set(boots) & set(on_each(old, boot))
    assert on_each(old, f"dpkg-query --show --showformat='${{Version}}' {JAVA_PACKAGE}") == ["2"] * 4
    assert old.running() == ["3.9.7"] * 3


def test_the_main_jobs_on_enterprise_hosts(start: Start, tmp_path: Path) -> None:
    """The new host is prepared as the members were, so its server runs on Java 8 too."""
    machines = start(EnterpriseMachines, 4)
    said = machines[0].shell("python3 -V; python3.9 -V; java -version 2>&1; systemctl --version; cat /proc/1/cgroup")
    for part in ("Python 3.6.", "Python 3.9.", '"1.8.0', "systemd 239", "name=systemd:/init.scope"):
        assert part in said
    for machine in list(machines)[:3]:
        machines.open_ports(machine, *PORTS)
    old = Years(lambda *_, **__: machines, tmp_path, LINKED, spares=1)

    with without_lost_writes(old):
        old.change(*ADOPT).expect(0, "zkprov can change the members")
        LINKED.install(machines["zk4"])
        old.zkprov("add-node", "zk4", *QUICK).expect(4, "no route to host", "firewall")
        machines.open_ports(machines["zk4"], *PORTS)
        old.change("add-node", "zk4", *QUICK).expect(0, "has the members {1,2,3,4}")
        old.change(*ADOPT).expect(0)
        upgrade(old)
        patch(old)
    assert all("openjdk-2.el8" in java for java in on_each(old, "readlink /proc/$(pgrep -x java)/exe"))
    assert "needrestart" not in old.zkprov(*CHECK).expect(0, "4 of 4 members can start again").said


def is_restarted_by_update(machine: Machine) -> bool:
    """Installs the server's Java again, as the daily update would."""
    pid = machine.shell("pgrep -x java")
    package = machine.shell("dpkg --search $(readlink /proc/$(pgrep -x java)/exe)").partition(":")[0]
    machine.shell(f"{APT} install --reinstall {package}", timeout_s=300)
    return machine.shell("systemctl show --value --property=MainPID zookeeper") != pid


def test_the_main_jobs_with_ufw_and_needrestart(start: Start, tmp_path: Path) -> None:
    """The new host has only Java 8, and gets zkprov's unit."""
    machines = start(UfwMachines, 4)
    assert isinstance(machines, UfwMachines)
    for machine in machines:
        machines.open_ports(machine, *PORTS)
    with machines.without_limit():
        old = Years(lambda *_, **__: machines, tmp_path, TARBALL, spares=1)

    with without_lost_writes(old):
        old.change(*ADOPT).expect(0, "zkprov can change the members")

        machines.forget_connections()
        old.zkprov("plan", "add-node", "zk4").expect(4, "/usr/bin/java is Java 8", "name it with zkprov_java")
        machines["zk4"].shell(f"{APT} install default-jre-headless", timeout_s=300)
        old.made.variables["host_vars"]["zk4"] = {"zkprov_java": "/usr/lib/jvm/default-java/bin/java"}
        old.made.of(4)
        old.change("add-node", "zk4", *QUICK).expect(0, "has the members {1,2,3,4}")

        machines.forget_connections()
        upgrade(old)
        machines.forget_connections()
        patch(old)

        machines.forget_connections()
        warned = old.zkprov(*CHECK).expect(0, "zk1, zk2, zk3: needrestart restarts it")
        assert not is_restarted_by_update(machines["zk4"])
        assert is_restarted_by_update(machines["zk1"])
        ((line, file),) = set(re.findall(r"write `(\S+)` into (\S+)", warned.said))
        for machine in old.machines[:3]:
            (machine.root / file[1:]).write_text(line)
        assert not is_restarted_by_update(machines["zk2"])
    machines.forget_connections()
    assert "needrestart" not in old.zkprov(*CHECK).expect(0).said


def test_a_new_host_with_a_closed_firewall(start: Start, zookeeper_archive: tuple[Path, str], tmp_path: Path) -> None:
    machines = start(EnterpriseMachines, 1)
    machine = machines[0]
    machine.shell(f"dpkg --purge {JAVA_PACKAGE}")
    operator = Operator(machines, zookeeper_archive, tmp_path, BRIEF)
    zkprov = operator.of(1, zkprov_tunnel=False)

    stopped = zkprov("bootstrap", *QUICK, timeout_s=900).expect(7, "firewall", "zkprov_tunnel")
    shown = zkprov(*CHECK).expect(4, "firewall")
    for wrong in ("does not lead", "quorum lost", "just begun", "initLimit"):
        assert wrong not in stopped.said + shown.said

    zkprov = operator.of(1)
    zkprov("bootstrap", *QUICK, timeout_s=300).expect(0)
    zkprov(*CHECK).expect(4, "zkprov_tunnel")
    zkprov = operator.of(1, zkprov_tunnel=True)
    reloads = "journalctl --boot _PID=1 | grep -c Reloading"
    before = machine.shell(reloads)
    zkprov("restart", *QUICK, *ALONE, timeout_s=300).expect(0)
    assert machine.shell(reloads) == before
    assert machine.shell("systemctl show --value --property=ProtectClock zookeeper").strip() == "no"
