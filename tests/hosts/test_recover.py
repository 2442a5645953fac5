"""Units are started without a quorum, and a backup is restored from one machine to another."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.hosts.operator import QUICK, Operator
from tests.real.driver import Zkprov, client, mode, wait_for

pytestmark = pytest.mark.real


@pytest.mark.timeout(600)
def test_stopped_units_are_started_without_a_quorum(operator: Callable[[int], Operator]) -> None:
    """The cause of a failed start comes from the journal of the unit, and the file from the host's disk."""
    made = operator(2)
    zkprov = made.of(2)
    zkprov("bootstrap", *QUICK, timeout_s=300).expect(0, "has the members {1,2}")
    host = made.host(2)
    machine = made.machines["zk2"]
    torn = f"{host.data_log_dir}/version-2/log.fff00000000"
    machine.shell(f"systemctl stop {host.unit} && printf ZKLG > {torn} && chmod 666 {torn}")
    wait_for(lambda: not mode(made.host(1)), 60, "the quorum is lost")
    zkprov("check").expect(4, f"{torn} has no valid header", "move that file out of version-2 on zk2")
    zkprov("restart", "--only", "zk2", *QUICK, timeout_s=200).expect(4, f"transaction log without content: {torn}")
    # systemd would start the server by itself now
    machine.shell(f"systemctl stop {host.unit} && mv {torn} {host.data_log_dir}/")
    zkprov("restart", "--only", "zk2", *QUICK, timeout_s=200).expect(0, "2 of 2 members serve")
    restores_a_backup(made, zkprov)


def restores_a_backup(made: Operator, zkprov: Zkprov) -> None:
    """The backup goes from the host of zk2 to that of zk1, whose server must own its files."""
    with client(made.host(1)) as session:
        session.create("/before")
    (name,) = {
        b["name"] for b in zkprov("backup", "create", "--data-of", "zk2", "--output", "json").expect(0).json["backups"]
    }
    with client(made.host(1)) as session:
        session.delete("/before")
        session.create("/after")
    zkprov("backup", "restore", name, *QUICK, timeout_s=300).expect(
        0, "copy the backup from zk2", "has the members {1,2}"
    )
    for host in made.hosts():
        with client(host) as session:
            assert session.exists("/before") and not session.exists("/after")
        assert made.machines[host.name].shell(f"ls {host.data_dir}.recovered-*/version-2").strip()
    first = made.host(1)
    made.machines["zk1"].shell(f"test ! -e {first.backups}/.received && systemctl is-enabled {first.unit}")
    zkprov("status").expect(0, "SAFE")
