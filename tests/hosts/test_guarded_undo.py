"""On an adopted ensemble under writes, an undo stops and starts a member only where that is safe."""

from __future__ import annotations

import signal
from pathlib import Path

import pytest

from tests.hosts.hooks import Waiting
from tests.hosts.layouts import DEBIAN, write
from tests.hosts.leaving import pids
from tests.hosts.operator import QUICK
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Load, mode

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]
UPGRADE = ("upgrade", "--to", "3.9.7", "--no-backup", "--soak", "0s", *QUICK)
LONG_S = 400


def fail_adoption(old: Years, folder: Path) -> None:
    """Nothing is broken, so the member that serves gets its former unit back."""
    hook = Waiting(folder, "after-restart", exit_code=1)
    running = old.zkprov.start(*ADOPT, *hook.options)
    with hook.held(running):
        assert "3.8.6" in old.running()
    running.wait(LONG_S).expect(7, "is back on 3.8.0")
    assert old.running() == ["3.8.0"] * 3
    assert "Aborted" in old.zkprov("abort", "--yes", timeout_s=LONG_S).said


def fail_upgrade_without_former_jar(old: Years, folder: Path) -> None:
    hook = Waiting(folder, "after-restart", exit_code=1)
    running = old.zkprov.start(*UPGRADE, *hook.options)
    with hook.held(running):
        machine = old.machines[old.running().index("3.9.7")]
        jar = machine.shell("find /opt -type f -name zookeeper-jute-3.8.6.jar").strip()
        machine.shell(f"mv {jar} /root/jar")
        before = pids(old.machines)
    running.wait(LONG_S).expect(7, f"{machine.name} remains as it is", "after a rollback")
    assert pids(old.machines) == before

    machine.shell(f"mv /root/jar {jar}")
    old.zkprov("abort", "--yes", timeout_s=LONG_S).expect(0, "is back on 3.8.6")
    assert old.running() == ["3.8.6"] * 3


def overwrite_zoo_cfg_of_stopped_server(old: Years, folder: Path) -> None:
    hook = Waiting(folder, "after-stop")
    running = old.zkprov.start("restart", *QUICK, *hook.options)
    with hook.held(running):
        running.signal(signal.SIGKILL)
        running.wait()
    number = [bool(mode(host)) for host in old.hosts].index(False)
    machine = old.machines[number]
    settings = machine.shell(f"grep -v dynamicConfigFile {DEBIAN.zoo_cfg}")
    write(machine, DEBIAN.zoo_cfg, f"{settings}\nserver.{number + 1}={machine.name}:2888:3888\n")

    resumed = old.zkprov("resume", "--yes", "--lock-timeout", "2m", *hook.options, timeout_s=LONG_S)
    resumed.expect(3, f"{machine.name} stays down", "zkprov abort")
    old.zkprov("abort", "--yes", timeout_s=LONG_S).expect(4, f"{machine.name} stays down", "zkprov adopt")
    assert not machine.shell("pgrep java || true").strip()
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0, "zoo.cfg is repaired")


def test_an_undo_does_no_harm(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, DEBIAN)
    with Load(old.hosts, per_s=10) as load:
        fail_adoption(old, tmp_path / "adoption/hooks")
        old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
        fail_upgrade_without_former_jar(old, tmp_path / "upgrade/hooks")
        overwrite_zoo_cfg_of_stopped_server(old, tmp_path / "restart/hooks")
    old.wait_until_all_serve()
    assert load.acknowledged and not any(load.missing(host) for host in old.hosts)
