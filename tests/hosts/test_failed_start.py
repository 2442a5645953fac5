"""A server does not come back under systemd. zkprov notices that at once, quotes the cause, and rolls back."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.hosts.operator import QUICK, Operator
from tests.hosts.test_upgrade import NINE, UPGRADE, Old
from tests.real.driver import mode, wait_for

pytestmark = pytest.mark.real
DROP_IN = "/etc/systemd/system/zookeeper.service.d/test.conf"
CLOSES_NEW_RELEASE = f"[Service]\nExecStartPre=+/bin/chmod 700 {NINE}\n"
"""No check before the stop runs `ExecStartPre`."""
RESTARTS_FOR_EVER = "[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=0\n"
LIKE_INIT_SCRIPT = """[Service]
Type=forking
Restart=no
GuessMainPID=no
RemainAfterExit=yes
ExecStart=
ExecStart=/bin/sh -fc "{} &"
"""


def set_drop_in(old: Old, text: str) -> None:
    old.on_each(f"mkdir -p $(dirname {DROP_IN}); printf '%s' '{text}' > {DROP_IN}; systemctl daemon-reload")


@pytest.mark.timeout(900)
def test_a_failed_start_is_explained_and_rolled_back(operator: Callable[[int], Operator]) -> None:
    old = Old(operator(3), "3.8.6", "3.9.7")

    set_drop_in(old, CLOSES_NEW_RELEASE)
    done = old.inventory()(*UPGRADE, "--no-backup", timeout_s=300)
    done.expect(4, "exited after its start", "its log says: ClassNotFoundException", "is back on 3.8.6")

    name = next(host.name for host in old.hosts if mode(host) == "follower")
    machine = old.made.machines[name]
    command = machine.shell("sed -n s/^ExecStart=//p /etc/systemd/system/zookeeper.service").strip()
    crashing = old.inventory(zkprov_jvm_flags="-Dzookeeper.serverCnxnFactory=Missing")
    for drop_in in (RESTARTS_FOR_EVER, LIKE_INIT_SCRIPT.format(command)):
        machine.shell("systemctl stop zookeeper")
        set_drop_in(old, drop_in)
        machine.shell("systemctl start zookeeper")
        wait_for(lambda: old.running() == ["3.8.6"] * 3)
        done = crashing("restart", name, "--config", *QUICK, "--accept", "next-start", timeout_s=300)
        done.expect(4, "its log says: ClassNotFoundException: Missing", "has its former files and serves again")
        assert "time limit" not in done.said

    # only the server sees this mount, as with a unit that lacks the folder in ReadWritePaths
    machine.shell("nsenter -m -t $(pgrep java) mount -o remount,bind,ro /etc/zookeeper")
    refused = old.inventory()("plan", "set-role", name, "observer")
    refused.expect(3, f"{name}: the server's user cannot write into the folder of zoo.cfg")
