"""A new server takes what all members have in common, unless the inventory sets it."""

from __future__ import annotations

from typing import Any

import pytest

from tests.support.surveys import host
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.add_node.member_defaults import IGNORE_UNKNOWN, describe_unequal_settings, with_defaults

MEMBER = {
    "tickTime": "1000", "maxClientCnxns": "500", "dataDir": "/data", "clientPort": "12181", "reconfigEnabled": "true",
    "DigestAuthenticationProvider.superDigest": "(hidden)", "ssl.keyStore.location": "/keys", "admin.serverPort": "9",
    "peerType": "participant", "4lw.commands.whitelist": "srvr, mntr", "extra": "/etc/only-there", "url": "http://(hidden)@proxy",
}  # fmt: skip
FILES = {"tickTime": "2000", "initLimit": "10", "4lw.commands.whitelist": "srvr,mntr"}
FLAGS = ("-Xms1g", "-Xmx2g", "-XX:+UseG1GC", "-Djute.maxbuffer=4194304")
BIG = Jvm(memory_kb=8 << 20)


def over_ssh(**more: Any) -> InventoryHost:
    return InventoryHost("zk4", "10.0.0.4", **more)


def test_common_settings_are_taken_unless_the_inventory_sets_them() -> None:
    members = [MEMBER, MEMBER | {"initLimit": "20"}]
    found, taken = with_defaults(host(4), FILES, members, (), BIG)
    assert found.settings == {"maxClientCnxns": "500", "tickTime": "1000"}
    assert taken == ("maxClientCnxns=500", "tickTime=1000")
    found, taken = with_defaults(host(4, settings={"tickTime": "3000"}), FILES, members, (), BIG)
    assert found.settings == {"maxClientCnxns": "500", "tickTime": "3000"} and taken == ("maxClientCnxns=500",)
    assert with_defaults(host(4), FILES, [], (), BIG) == (host(4), ())


def test_the_common_heap_and_java_flags_are_taken() -> None:
    running = (Jvm(FLAGS), Jvm((*FLAGS, "-Xss1m")), Jvm())
    found, taken = with_defaults(over_ssh(), {}, [], running, BIG)
    assert found.heap == "2g"
    assert found.jvm_flags == (IGNORE_UNKNOWN, "-Xms1g", "-XX:+UseG1GC", "-Djute.maxbuffer=4194304")
    assert taken == ("heap 2g", "-Xms1g", "-XX:+UseG1GC", "-Djute.maxbuffer=4194304")
    # on this machine, the heap is a flag like others
    found, _ = with_defaults(host(4), {}, [], running, BIG)
    assert "-Xmx2g" in found.jvm_flags


@pytest.mark.parametrize(
    ("entry", "own", "heap", "flags"),
    [
        (over_ssh(heap="1g"), BIG, "1g", (IGNORE_UNKNOWN, "-XX:+UseG1GC", "-Djute.maxbuffer=4194304")),
        (over_ssh(), Jvm(memory_kb=2 << 20), "", (IGNORE_UNKNOWN, "-XX:+UseG1GC", "-Djute.maxbuffer=4194304")),
        (over_ssh(jvm_flags=("-Da=b",)), BIG, "", ("-Djute.maxbuffer=4194304", "-Da=b")),
        (over_ssh(jvm_flags=("-Djute.maxbuffer=9",)), BIG, "", ("-Djute.maxbuffer=9",)),
        (over_ssh(), Jvm(memory_kb=8 << 20, own_unit=True), "", ()),
    ],
)
def test_the_inventory_and_the_host_limit_which_java_options_are_taken(
    entry: InventoryHost, own: Jvm, heap: str, flags: tuple[str, ...]
) -> None:
    found, _ = with_defaults(entry, {}, [], (Jvm(FLAGS),), own)
    assert (found.heap, found.jvm_flags) == (heap, flags)


def test_a_difference_in_a_setting_that_must_be_equal_is_reported() -> None:
    members = [MEMBER, MEMBER]
    running = (Jvm(FLAGS), Jvm(FLAGS))
    entry = over_ssh(settings={"tickTime": "2000"}, jvm_flags=("-Djute.maxbuffer=9",))
    assert list(describe_unequal_settings(entry, FILES, members, running, BIG)) == [
        "tickTime must be the same on all servers, but zk4 will have 2000 (members: 1000): correct zkprov_settings",
        "jute.maxbuffer must be the same on all servers, but zk4 will have 9 (members: 4194304): correct zkprov_jvm_flags",
    ]
    found, _ = with_defaults(over_ssh(), FILES, members, running, BIG)
    assert not list(describe_unequal_settings(found, {"tickTime": "1000"}, members, running, BIG))
    assert not list(describe_unequal_settings(over_ssh(), {}, [], (Jvm(()), Jvm()), BIG)), "the default is not named"
    by_hand = list(describe_unequal_settings(over_ssh(), {}, [], running, Jvm(own_unit=True)))
    assert by_hand == ["zk4 must have the flag -Djute.maxbuffer=4194304, like the members: check its own start command"]
