"""A new server gets the system properties of the members, without which it could not read or keep their data."""

from __future__ import annotations

import struct
from collections.abc import Sequence
from pathlib import Path

import msgspec
import pytest
from kazoo.protocol.serialization import Create
from kazoo.security import OPEN_ACL_UNSAFE

from tests.real.conftest import MakeLab
from tests.real.driver import Zkprov, client, edited_inventory, wait_for, word
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.lab.outage import kill
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
FLAG = "-Djute.maxbuffer=4194304"
TTL_FLAG = "-Dzookeeper.extendedTypesEnabled=true"
SEQUENTIAL_WITH_TTL = 6


def test_a_joiner_reads_znodes_that_are_larger_than_the_default(make_lab: MakeLab, tmp_path: Path) -> None:
    """The members were given the flag long ago, and the inventory never heard of it."""
    lab = make_lab(3, tick_ms=1000)
    zkprov = Zkprov(lab, tmp_path / "runs")
    for host in lab.founders:
        Path(host.config_dir, "jvm_flags").write_text("".join(f"{flag}\n" for flag in (*host.jvm_flags, FLAG)))
    restart_with(lab, lab.founders)
    with client(*lab.founders) as session:
        # more than the default, and the same again for what a leader adds
        session.create("/large", b"x" * 3_000_000)
    zkprov.add("zk4").expect(0, f"zk4 takes from the members what the inventory does not set: {FLAG}")
    small = [*lab.host(1).jvm_flags, "-Djute.maxbuffer=1048575"]
    wrong = zkprov.with_inventory(edited_inventory(lab, tmp_path / "wrong.yml", "zk5", zkprov_jvm_flags=small))
    wrong.add("zk5").expect(4, "zk5: jute.maxbuffer is 1048575, but 4194304 on the members")
    assert not word(lab.host(5))


class CreateTtl(Create):
    type = 21

    def serialize(self) -> bytearray:
        return super().serialize() + struct.pack(">q", 3_600_000)


def create_lease(host: InventoryHost) -> int:
    """Creates a TTL znode, and returns how many the server has."""
    with client(host) as session:
        session.ensure_path("/leases")
        answer = session.handler.async_result()
        session._call(CreateTtl("/leases/l", b"", OPEN_ACL_UNSAFE, SEQUENTIAL_WITH_TTL), answer)
        answer.get(timeout=30)
        return len(session.get_children("/leases"))


def leader_of(hosts: Sequence[InventoryHost]) -> InventoryHost:
    return wait_for(lambda: next((host for host in hosts if "Mode: leader" in word(host)), None), 60, "a leader")


def restart_with(lab: Lab, hosts: Sequence[InventoryHost], *flags: str) -> None:
    """Starts these servers again, with flags that the inventory does not have."""
    for host in hosts:
        kill(lab, host.id)
        LocalHost(msgspec.structs.replace(host, jvm_flags=(*host.jvm_flags, *flags))).service.start()
    wait_for(lambda: all("Mode: " in word(host) for host in lab.founders), 60, "all members to serve")


def test_a_joiner_keeps_ttl_znodes_as_the_leader(make_lab: MakeLab, tmp_path: Path) -> None:
    """The inventory has flags of its own. The members have two more, one of which may be a secret."""
    lab = make_lab(3, spares=1, tick_ms=1000)
    zkprov = Zkprov(lab, tmp_path / "runs")
    flags = (TTL_FLAG, "-Dzookeeper.plugin.pin=c4nary")
    restart_with(lab, lab.founders[:2], *flags)
    warned = zkprov("check", "--timeout", "10")
    assert "extendedTypesEnabled, and each may become the leader: true on zk1, zk2; not set on zk3" in warned.said
    restart_with(lab, lab.founders[2:], *flags)
    assert create_lease(lab.host(1)) == 1

    zkprov("plan", "sync").expect(4, "a leader deletes TTL znodes")
    # a sync gives the members the flags of the inventory, so the joiner needs no others
    synced = zkprov("plan", "sync", "--accept", "data-loss").expect(0, "- jvm_flags -Dzookeeper.extendedTypesEnabled")

    added = zkprov.add("zk4").expect(0, f"what the inventory does not set: {TTL_FLAG}, plugin.pin=(hidden)")
    assert "c4nary" not in added.said + warned.said + synced.said
    assert "plugin.pin=c4nary" in Path(lab.host(4).zoo_cfg).read_text()
    assert "the voters differ" not in zkprov("check", "--timeout", "10").said

    # Of servers with equal data, the one with the highest id wins. Each former leader comes back with its flags.
    voters = [*lab.founders, lab.host(4)]
    for _ in range(10):
        if (leader := leader_of(voters)).id == 4:
            break
        restart_with(lab, [leader], *flags)
    assert leader.id == 4
    assert (create_lease(lab.host(4)), create_lease(lab.host(1))) == (2, 3)
