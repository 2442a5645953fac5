"""Which members a connect string names, and whether the brokers of a cluster agree."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import host, members
from zkprov.checks.dependents.kafka import connect_parts, disagreements, known_members, unknown_brokers
from zkprov.model.cluster.server import ClientAddress
from zkprov.model.inventory.hosts import Access
from zkprov.model.inventory.kafka import Broker, BrokerFacts, KafkaCluster
from zkprov.model.security.tls_mode import TlsMode

FACTS = BrokerFacts(1, "abc", 1, {1: "k1:9092", 2: "k2:9092"}, (), (), "10.0.0.1:2181,10.0.0.2:2181/kafka")


def cluster(**second: object) -> KafkaCluster:
    """Two brokers that agree, but for what is changed at the second."""
    other = msgspec.structs.replace(FACTS, id=2, **second)
    return KafkaCluster("kafka at /kafka", "/kafka", (Broker("k1:9092", FACTS), Broker("k2:9092", other)))


@pytest.mark.parametrize(
    ("connect", "servers", "chroot"),
    [
        ("zk1:2181,ZK2:2182/kafka", (("zk1", 2181), ("zk2", 2182)), "/kafka"),
        (" zk1 , zk2 ,", (("zk1", 2181), ("zk2", 2181)), ""),
        ("[fe80::1]:2183,[fe80::2],fe80::3/a/b/", (("fe80::1", 2183), ("fe80::2", 2181), ("fe80::3", 2181)), "/a/b"),
        ("zk1:port/", (("zk1", 2181),), ""),
        ("", (), ""),
    ],
)
def test_a_connect_string_in_its_parts(connect: str, servers: tuple[tuple[str, int], ...], chroot: str) -> None:
    assert connect_parts(connect) == (servers, chroot)


@pytest.mark.parametrize(
    ("connect", "known"),
    [
        ("10.0.0.1:2181,10.0.0.2,10.0.0.9/kafka", {1, 2}),
        ("10.0.0.1:2182", set()),  # another port is another server
        ("zk3", {3}),  # its name in the inventory
        ("zookeeper", {1, 2}),  # one name for two members
        ("a.example,10.0.0.1", {1}),  # two names for one member
        ("gone.example", set()),
    ],
)
def test_members_are_known_by_address_and_port(connect: str, known: set[int]) -> None:
    addresses = {"zookeeper": frozenset({"10.0.0.1", "10.0.0.2"}), "a.example": frozenset({"10.0.0.1"})}
    assert known_members(connect, members([1, 2, 3]), [host(3)], addresses) == known


@pytest.mark.parametrize(("ansible_host", "known"), [("192.0.2.1", {1}), ("127.0.0.1", set())])
def test_a_member_is_known_by_the_address_at_which_ansible_reaches_it(ansible_host: str, known: set[int]) -> None:
    there = msgspec.structs.replace(host(1), access=Access(ansible_host))
    assert known_members(f"{ansible_host}:2181", members([1]), [there], {}) == known


def test_with_tls_only_the_secure_port_counts() -> None:
    server = msgspec.structs.replace(members([1]).servers[0], client=ClientAddress(2181, "127.0.0.1"))
    there = msgspec.structs.replace(host(1), posture=TlsMode.TLS)
    one = members([1]).with_server(server)
    assert known_members(f"10.0.0.1:{there.secure_client_port}", one, [there], {}) == {1}
    assert not known_members("10.0.0.1:2181", one, [there], {})


def test_brokers_that_agree_are_complete() -> None:
    assert not disagreements(cluster()) and not unknown_brokers(cluster())


@pytest.mark.parametrize(
    ("second", "said"),
    [
        ({"cluster": "xyz"}, "different cluster id: abc at k1:9092; xyz at k2:9092"),
        ({"controller": 2}, "different controller: 1 at k1:9092; 2 at k2:9092"),
        ({"controller": -1}, "there is no controller"),
        ({"brokers": {2: "k2:9092"}}, "different brokers: 1, 2 at k1:9092; 2 at k2:9092"),
        ({"connect": "10.0.0.1"}, "k2:9092 uses no chroot, but the inventory has /kafka"),
        ({"offline": ("t-0",)}, "1 partition is offline: t-0"),
        ({"under_replicated": ("t-0", "t-1")}, "2 partitions are under-replicated: t-0, t-1"),
    ],
)
def test_each_difference_is_named(second: dict[str, object], said: str) -> None:
    assert said in disagreements(cluster(**second))


def test_silent_and_unnamed_brokers_are_unknown() -> None:
    silent = KafkaCluster("kafka", "/kafka", (Broker("k1:9092", FACTS), Broker("k2:9092", why="no answer")))
    assert unknown_brokers(silent) == ("k2:9092: no answer",)
    alone = KafkaCluster("kafka", "/kafka", (Broker("k1:9092", FACTS),))
    assert unknown_brokers(alone) == ("k2:9092: broker 2 is registered, but not named in zkprov_dependents",)
