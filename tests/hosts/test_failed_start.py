"""A server does not come back under systemd. zkprov notices that at once, quotes the cause, and rolls back."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.hosts.operator import QUICK, Operator
from tests.hosts.test_upgrade import NINE, UPGRADE, Old

pytestmark = pytest.mark.real
DROP_IN = "/etc/systemd/system/zookeeper.service.d/test.conf"
CLOSES_NEW_RELEASE = f"[Service]\nExecStartPre=+/bin/chmod 700 {NINE}\n"
"""No check before the stop runs `ExecStartPre`."""
RESTARTS_FOR_EVER = "[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=0\n"


def set_drop_in(old: Old, text: str) -> None:
    old.on_each(f"mkdir -p $(dirname {DROP_IN}); printf '%s' '{text}' > {DROP_IN}; systemctl daemon-reload")


@pytest.mark.timeout(900)
def test_a_failed_start_is_explained_and_rolled_back(operator: Callable[[int], Operator]) -> None:
    old = Old(operator(3), "3.8.6", "3.9.7")

    set_drop_in(old, CLOSES_NEW_RELEASE)
    done = old.inventory()(*UPGRADE, "--no-backup", timeout_s=300)
    print(done.said)
    done.expect(4, "exited after its start", "its log says: ClassNotFoundException", "is back on 3.8.6")

    set_drop_in(old, RESTARTS_FOR_EVER)
    crashing = old.inventory(zkprov_jvm_flags="-Dzookeeper.serverCnxnFactory=Missing")
    done = crashing("restart", "--config", *QUICK, "--accept", "next-start", timeout_s=300)
    print(done.said)
    done.expect(4, "its log says: ClassNotFoundException: Missing", "has its former files and serves again")
    assert "time limit" not in done.said
    assert old.running() == ["3.8.6"] * 3
