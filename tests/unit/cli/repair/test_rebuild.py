"""The plan of a recovery or a restore says what happens to the operator's own units."""

from msgspec.structs import replace

from tests.support.surveys import host, inventory
from zkprov.cli.repair.rebuild import unit_notes


def test_only_hosts_with_a_unit_are_named():
    hosts = {
        "zk1": replace(host(1), connection="ssh"),
        "zk2": replace(host(2), connection="ssh", start_command="start-zk"),
        "zk3": replace(host(3), connection="local"),
    }
    listed = inventory(3, **hosts)
    assert unit_notes(("zk1", "zk2", "zk3"), listed)[0] == "on zk1:"
    assert unit_notes(("zk2", "zk3"), listed) == ()
