"""On adopted hosts under writes, the patch hook does not run if the stop of the leader has left no leader."""

from __future__ import annotations

from pathlib import Path

import pytest
from kazoo.client import KazooClient

from tests.hosts.layouts import DEBIAN
from tests.hosts.machines import Machine
from tests.hosts.operator import QUICK
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Load, mode

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]
HOOKS = ("after-stop", "before-reboot", "after-reboot")


def forget_election_connection(one: Machine, other: Machine) -> None:
    """As a firewall does with an idle connection. New connections work."""
    sockets = one.shell(f"ss -Htn state established dst {other.address} and '( sport = 3888 or dport = 3888 )'")
    (port,) = {end.rpartition(":")[2] for end in sockets.split()[2:]} - {"3888"}
    for hook in ("input", "output"):
        rules = f"type filter hook {hook} priority 0; tcp sport {port} drop; tcp dport {port} drop;"
        one.shell(f"nft 'table inet forgotten {{ chain at_{hook} {{ {rules} }}; }}'")


def test_hooks_wait_for_the_new_leader(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, DEBIAN)
    old.zkprov(*ADOPT, timeout_s=900).expect(0)
    hooks = tmp_path / "hooks"
    hooks.mkdir()
    called = tmp_path / "called"
    for name in HOOKS:
        (hooks / name).write_text(f"#!/bin/sh\necho {name} >>{called}\n")
        (hooks / name).chmod(0o755)
    (leader,) = (host for host in old.hosts if mode(host) == "leader")
    one, other = (machine for machine in old.machines if machine.name != leader.name)
    reboot = ("restart", leader.name, "--reboot", "--playbooks", str(hooks), *QUICK)

    # with a long log, the leader does not hand over
    client = KazooClient(str(leader.client))
    client.start(60)
    client.create("/large")
    for _ in range(24):
        client.set("/large", bytes([1]) * 500_000)
    client.stop()
    client.close()

    with Load(old.hosts, per_s=20) as load:
        forget_election_connection(one, other)
        failed = old.zkprov(*reboot, timeout_s=600)
        failed.expect(4, "did not serve within", "started again at once", "paused for")
        assert not called.exists() and "start ZooKeeper" not in failed.said

        one.shell("nft delete table inet forgotten")
        # either end of that connection may have missed the election, and only that one may be restarted now
        left_out = next((host.name for host in old.hosts if not mode(host)), one.name)
        old.zkprov("restart", left_out, *QUICK, timeout_s=600).expect(0)
        old.zkprov(*reboot, timeout_s=600).expect(0)
    assert tuple(called.read_text().split()) == HOOKS
    assert load.acknowledged and not any(map(load.missing, old.hosts))
