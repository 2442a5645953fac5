"""A server does not come back under systemd. zkprov notices that at once, quotes the cause, and rolls back."""

from __future__ import annotations

import pytest

from tests.hosts.machine import Machine
from tests.hosts.operator import QUICK, Operator
from tests.real.driver import mode
from tests.real.watch import up_again

pytestmark = pytest.mark.real
DROP_IN = "/etc/systemd/system/zookeeper.service.d/test.conf"
FILES = "cat /etc/zookeeper/jvm_flags /etc/systemd/system/zookeeper.service"
RESTARTS_FOR_EVER = "[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=0\n"
LIKE_INIT_SCRIPT = """[Service]
Type=forking
Restart=no
GuessMainPID=no
RemainAfterExit=yes
ExecStart=
ExecStart=/bin/sh -fc "{} &"
"""


def set_drop_in(machine: Machine, text: str) -> None:
    machine.shell(f"mkdir -p $(dirname {DROP_IN}); printf '%s' '{text}' > {DROP_IN}; systemctl daemon-reload")


@pytest.mark.timeout(900)
def test_a_failed_start_is_explained_and_rolled_back(prepared: Operator) -> None:
    """`tests/hosts/test_upgrade.py` has the rollback of a release, under zkprov's own unit."""
    hosts = prepared.hosts()
    name = next(host.name for host in hosts if mode(host) == "follower")
    machine = prepared.machines[name]
    others = [other for other in prepared.listed_machines() if other is not machine]
    processes = [other.shell("pgrep -f [Q]uorumPeerMain") for other in others]
    files = machine.shell(FILES)
    command = machine.shell("sed -n s/^ExecStart=//p /etc/systemd/system/zookeeper.service").strip()
    crashing = prepared.of(3, zkprov_jvm_flags="-Dzookeeper.serverCnxnFactory=Missing")
    for drop_in in (RESTARTS_FOR_EVER, LIKE_INIT_SCRIPT.format(command)):
        machine.shell("systemctl stop zookeeper")
        set_drop_in(machine, drop_in)
        machine.shell("systemctl start zookeeper")
        up_again(hosts)
        done = crashing("restart", name, "--config", *QUICK, "--accept", "next-start", timeout_s=300)
        done.expect(4, "its log says: ClassNotFoundException: Missing")
        done.expect(4, "undone", "has its former files and serves again")
        assert "time limit" not in done.said
        assert machine.shell(FILES) == files
    assert [other.shell("pgrep -f [Q]uorumPeerMain") for other in others] == processes

    # only the server sees this mount, as with a unit that lacks the folder in ReadWritePaths
    machine.shell("nsenter -m -t $(pgrep java) mount -o remount,bind,ro /etc/zookeeper")
    refused = prepared.of(3)("plan", "set-role", name, "observer")
    refused.expect(3, f"{name}: the server's user cannot write into the folder of zoo.cfg")
