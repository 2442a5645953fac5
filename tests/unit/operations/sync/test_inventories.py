"""What `sync` makes of single lines of an inventory. `tests/simulation/scenarios/sync.txt` has whole runs."""

import msgspec
import pytest

from tests.support.surveys import healthy
from zkprov.checks.topology.releases import why_not_installable
from zkprov.checks.topology.topology import topology_of
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import ClientAddress, Role, Server, ServerAddress
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import Inventory, InventoryHost, ReleaseSource
from zkprov.model.security.tls_mode import TlsMode
from zkprov.operations.sync.comparison import HostedMember, keeps_plain_port, wanted_move
from zkprov.operations.sync.wrong_inventory import (
    check_members_fit,
    check_one_tls_mode,
    refuse_missing_members,
)


def line(server_id=1, address="zk1.example.com", quorum_port=2888, role=Role.PARTICIPANT):
    return Server(server_id, (ServerAddress(address, quorum_port, 3888),), role, ClientAddress(2181, "0.0.0.0"))


def members(count):
    return Members.of(*(line(server_id, f"zk{server_id}.example.com") for server_id in range(1, count + 1)))


def listing(*hosts, path="hosts.yml"):
    return Inventory("main", path, hosts, "digest")


def move_of(server, *, serves=True, is_own_address=False, **variables):
    host = InventoryHost("zk1", **{"address": "zk1.example.com", **variables})
    inventory = msgspec.structs.replace(
        listing(host), variables_of={"zk1": {"zkprov_address"} if is_own_address else set()}
    )
    return wanted_move(HostedMember(host, server, serves), inventory, disk=None)


def test_a_line_that_zookeeper_has_completed_is_no_difference():
    assert move_of(line()) is None


@pytest.mark.parametrize("serves", [True, False])
@pytest.mark.parametrize(
    ("in_line", "in_inventory"),
    [("zk1.example.com", "192.0.2.1"), ("192.0.2.1", "zk1"), ("zk1.example.com", "zk1")],
)
def test_only_zkprov_address_changes_a_name(in_line, in_inventory, serves):
    server = line(address=in_line)
    assert move_of(server, serves=serves, address=in_inventory) is None
    other_port = move_of(server, serves=serves, address=in_inventory, quorum_port=2999)
    assert other_port.to.address == ServerAddress(in_line, 2999, 3888)
    assert move_of(server, serves=serves, address=in_inventory, is_own_address=True).to.address.host == in_inventory


def test_another_ip_address_is_a_move():
    assert move_of(line(address="192.0.2.1"), address="192.0.2.9").to.address.host == "192.0.2.9"


def test_the_plain_port_of_a_member_with_tls_stays_where_it_is():
    host = InventoryHost("zk1", "zk1.example.com", posture=TlsMode.TLS)
    assert move_of(line(), posture=TlsMode.TLS) is None
    assert keeps_plain_port(HostedMember(host, line(), serves=True))


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("hosts.yml", "zk2.example.com: {zkprov_id: 2, zkprov_quorum_port: 2999, zkprov_role: observer}"),
        ("hosts.ini", "zk2.example.com zkprov_id=2 zkprov_quorum_port=2999 zkprov_role=observer"),
    ],
)
def test_a_missing_member_gets_a_line_in_the_format_of_the_inventory(path, expected):
    missing = [line(2, "zk2.example.com", 2999, Role.OBSERVER)]
    inventory = listing(InventoryHost("zk1", "zk1.example.com"), path=path)
    refusal = refuse_missing_members(topology_of(healthy(3).survey), inventory, missing, {})
    assert refusal.exit_code == 2
    assert refusal.next[0].purpose == f"add to {path}: {expected}"


@pytest.mark.parametrize(
    ("variables", "problem"),
    [({"id": 7}, "zkprov_id is 7"), ({"quorum_group": 1}, "in no group"), ({"quorum_weight": 2}, "group or weight")],
)
def test_what_cannot_change_on_a_voter_is_an_error(variables, problem):
    host = InventoryHost("zk1", "zk1.example.com", **variables)
    with pytest.raises(BadInput, match=problem):
        check_members_fit(listing(host), members(1), {"zk1": line()})


def test_two_hosts_with_one_member_are_an_error():
    hosts = [InventoryHost("zk1", "zk1.example.com"), InventoryHost("alias", "192.0.2.1")]
    with pytest.raises(BadInput, match="zk1 and alias both have server 1"):
        check_members_fit(listing(*hosts), members(1), {"zk1": line(), "alias": line()})


def test_tls_on_only_some_present_hosts_is_an_error():
    plain = InventoryHost("zk1", "zk1.example.com")
    secured = InventoryHost("zk2", "zk2.example.com", posture=TlsMode.QUORUM)
    with pytest.raises(BadInput, match="plain on zk1; quorum-tls on zk2"):
        check_one_tls_mode(listing(plain, secured))
    check_one_tls_mode(listing(msgspec.structs.replace(plain, is_absent=True), secured))


@pytest.mark.parametrize(
    ("variables", "problem"),
    [
        ({"archive": "/srv/apache-zookeeper-3.8.6-bin.tar.gz"}, "zkprov_archive is that of 3.8.6"),
        ({"archive": "/srv/apache-zookeeper-3.9.5-bin.tar.gz"}, ""),
        ({"archive": "/srv/zookeeper.tar.gz"}, ""),
        (
            {"connection": "local", "classpath": "/old/*", "releases": {"3.8.6": ReleaseSource(classpath="/old/*")}},
            "zkprov_classpath is that of 3.8.6",
        ),
    ],
)
def test_a_new_release_does_not_get_the_archive_of_the_former_one(variables, problem):
    why = why_not_installable(InventoryHost("zk1", "zk1", release="3.9.5", **variables), "3.9.5")
    assert why.partition(",")[0] == problem
