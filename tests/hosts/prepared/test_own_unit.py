"""What systemd adds to zkprov's own unit: starts that it repeats, and the operator's drop-ins."""

from __future__ import annotations

import pytest

from tests.hosts.operator import QUICK, Operator
from tests.real.driver import wait_for

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
DROP_IN = "/etc/systemd/system/zookeeper.service.d/own.conf"


def test_a_new_disk_is_accepted_while_systemd_retries_the_start(prepared: Operator) -> None:
    machine = prepared.machines["zk1"]
    machine.shell(f"""
        systemctl stop zookeeper
        find /var/lib/zookeeper -mindepth 1 -delete
        printf '[Unit]\\nStartLimitIntervalSec=0\\n' | install -D /dev/stdin {DROP_IN}
        systemctl daemon-reload
        systemctl start zookeeper
    """)
    wait_for(lambda: "auto-restart" in machine.shell("systemctl show -p SubState zookeeper"), 60, "a failed start")
    prepared.zkprov("replace-node", "zk1", "--same-host", "--no-backup", *QUICK, timeout_s=300).expect(0)


def test_a_new_heap_that_a_drop_in_overrides_is_not_called_done(prepared: Operator) -> None:
    prepared.machines["zk1"].shell(f"""
        (printf '[Service]\\nExecStart=\\n'; systemctl cat zookeeper | grep ^ExecStart=) >/root/own.conf
        install -D /root/own.conf {DROP_IN}
        systemctl daemon-reload
    """)
    zkprov = prepared.of(3, zkprov_heap="160m")
    zkprov("restart", "zk2", "--config", *QUICK, timeout_s=300).expect(0)
    zkprov("restart", "zk1", "--config", *QUICK, timeout_s=300).expect(7, "zk1 runs with a heap of", "drop-in")
