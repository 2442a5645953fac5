"""Hosts whose sudo takes 8 s get the same answers as quick ones, without any option for a time limit.

zkprov reaches their ports through SSH tunnels.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.hosts.operator import QUICK, Operator
from tests.real.driver import Load, mode
from tests.real.latent_faults import Ground, Who
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
SLOW = 'sleep 8; exec /usr/bin/sudo "$@"'
REJECT_QUORUM_PORT = (
    "nft 'table inet latent { chain rules { type filter hook input priority 0; "
    "ct state established accept; tcp dport 2888 reject with tcp reset; }; }'"
)


@pytest.fixture
def ground(prepared: Operator) -> Iterator[Ground]:
    zkprov = prepared.of(4, zkprov_tunnel=True)
    *members, joiner = prepared.hosts()

    def run(host: InventoryHost, command: str) -> None:
        prepared.machines[host.name].shell(command)

    yield Ground(zkprov, members, joiner, run, lambda host: run(host, "systemctl stop zookeeper"), {})
    for host in members:
        run(host, "nft delete table inet latent || true")


def replace_sudo(ground: Ground, script: str, *whom: Who) -> None:
    for who in whom or ground.hosts:
        ground.shell(who, f"printf '#!/bin/sh\\n%s\\n' '{script}' >/usr/local/bin/sudo; chmod 755 /usr/local/bin/sudo")


@pytest.mark.timeout(1200)
def test_a_lost_myid_is_named(ground: Ground) -> None:
    name = ground.hosts[Who.FOLLOWER].name
    ground.shell(Who.FOLLOWER, "rm $DATA/myid")
    replace_sudo(ground, SLOW)

    ground.zkprov("ok-to-stop", name, timeout_s=400).expect(3, "myid is missing")
    ground.zkprov("check", timeout_s=400).expect(4, "DEGRADED", "myid is missing")
    ground.zkprov("restart", "--only", name, "--yes", timeout_s=400).expect(4, "Refused", "myid is missing")
    assert ground.all_serve()


@pytest.mark.timeout(1200)
def test_a_firewall_that_rejects_a_quorum_port_is_named(ground: Ground) -> None:
    leader = ground.hosts[Who.LEADER].name
    cause = f"cannot reach the quorum port of {ground.hosts[Who.FOLLOWER].name}"
    ground.shell(Who.FOLLOWER, REJECT_QUORUM_PORT)
    replace_sudo(ground, SLOW)

    ground.zkprov("ok-to-stop", leader, timeout_s=400).expect(3, cause)
    ground.zkprov("restart", "--only", leader, "--yes", timeout_s=400).expect(3, "Refused", cause)
    assert ground.all_serve()


@pytest.mark.timeout(900)
def test_a_sudo_without_a_result_gives_no_yes(ground: Ground) -> None:
    """`tests/simulation/hosts/test_silent_hosts.py` has `status` and `--accept` for a host that hangs."""
    name = ground.hosts[Who.FOLLOWER].name
    unknown = f"cannot determine whether {name} would start again"

    replace_sudo(ground, "exit 70", Who.FOLLOWER)
    ground.zkprov("status", timeout_s=300).expect(4, "UNKNOWN", f"{name}: disk")
    ground.zkprov("ok-to-stop", name, timeout_s=300).expect(4, unknown)
    ground.zkprov("ok-to-stop", name, "--accept", "next-start", timeout_s=300).expect(0, "accepted")

    replace_sudo(ground, "sleep 600", Who.FOLLOWER)
    ground.zkprov("ok-to-stop", name, timeout_s=300).expect(4, unknown)


@pytest.mark.timeout(2400)
def test_a_server_is_added_and_a_member_is_restarted(ground: Ground) -> None:
    joiner = ground.hosts[Who.JOINER]
    replace_sudo(ground, SLOW)
    with Load(ground.members, per_s=5) as load:
        ground.zkprov("add-node", joiner.name, *QUICK, timeout_s=1400).expect(0, "Done")
        ground.zkprov("restart", "--only", ground.hosts[Who.FOLLOWER].name, *QUICK, timeout_s=900).expect(0, "Done")
    assert ground.all_serve() and mode(joiner) == "follower"
    assert load.acknowledged and not any(load.missing(host) for host in ground.members)
