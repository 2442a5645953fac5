"""A new server takes what all members have in common, unless the inventory sets it."""

from __future__ import annotations

from typing import Any

import pytest

from tests.support.surveys import host
from zkprov.model.config.jvm_flags import IGNORE_UNKNOWN
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.add_node.member_defaults import (
    CompletedHost,
    with_defaults,
    with_properties,
)

MEMBER = {
    "tickTime": "1000", "maxClientCnxns": "500", "dataDir": "/data", "clientPort": "12181", "reconfigEnabled": "true",
    "DigestAuthenticationProvider.superDigest": "(hidden)", "ssl.keyStore.location": "/keys", "admin.serverPort": "9",
    "peerType": "participant", "4lw.commands.whitelist": "srvr, mntr", "extra": "/etc/only-there", "url": "http://(hidden)@proxy",
}  # fmt: skip
FILES = {"tickTime": "2000", "initLimit": "10", "4lw.commands.whitelist": "srvr,mntr"}
FLAGS = ("-Xms1g", "-Xmx2g", "-XX:+UseG1GC")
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
    assert found.jvm_flags == (IGNORE_UNKNOWN, "-Xms1g", "-XX:+UseG1GC")
    assert taken == ("heap 2g", "-Xms1g", "-XX:+UseG1GC")
    # on this machine, the heap is a flag like others
    found, _ = with_defaults(host(4), {}, [], running, BIG)
    assert found.flags[0] == "-Xmx2g"


@pytest.mark.parametrize(
    ("running", "heap"),
    [
        ([Jvm(("-Xmx3g",)), Jvm(("-Xmx1g",)), Jvm(("-Xmx1g",))], "1g"),
        ([Jvm((), memory_kb=4 << 20)], "1024m"),
        ([Jvm(("-XX:MaxRAMPercentage=50",), memory_kb=4 << 20)], "2048m"),
        ([Jvm((), memory_kb=4 << 20, has_default_heap=True)], ""),
    ],
)
def test_the_default_heap_is_only_for_members_that_have_it_too(running: list[Jvm], heap: str) -> None:
    assert with_defaults(over_ssh(), {}, [], running, BIG).host.heap == heap


@pytest.mark.parametrize(
    ("entry", "own", "heap", "flags"),
    [
        (over_ssh(heap="1g"), BIG, "1g", (IGNORE_UNKNOWN, "-XX:+UseG1GC")),
        (over_ssh(), Jvm(memory_kb=2 << 20), "", (IGNORE_UNKNOWN, "-XX:+UseG1GC")),
        (over_ssh(jvm_flags=("-Da=b",)), BIG, "2g", ("-Da=b",)),
        (over_ssh(jvm_flags=("-Xmx3g",)), BIG, "", ("-Xmx3g",)),
        (over_ssh(jvm_flags=("-Xms1g",)), BIG, "2g", ("-Xms1g",)),
        (over_ssh(jvm_flags=("-Xms3g",)), BIG, "", ("-Xms3g",)),
        (over_ssh(), Jvm(memory_kb=8 << 20, has_operator_unit=True), "", ()),
    ],
)
def test_the_inventory_and_the_host_limit_which_java_options_are_taken(
    entry: InventoryHost, own: Jvm, heap: str, flags: tuple[str, ...]
) -> None:
    found, _ = with_defaults(entry, {}, [], (Jvm(FLAGS),), own)
    assert (found.heap, found.jvm_flags) == (heap, flags)


SHARED = {"jute.maxbuffer": "4194304", "zookeeper.extendedTypesEnabled": "true"}
AS_FLAGS = ("-Djute.maxbuffer=4194304", "-Dzookeeper.extendedTypesEnabled=true")


def given(entry: InventoryHost, shared: dict[str, str], *in_zoo_cfg: str, own_start: bool = False) -> tuple[Any, Any]:
    found, _ = with_properties(CompletedHost(entry, ()), shared, set(in_zoo_cfg), has_own_start=own_start)
    return found.jvm_flags, found.settings


def test_shared_properties_are_taken_beside_the_flags_of_the_inventory() -> None:
    assert given(over_ssh(jvm_flags=("-Xss1m",)), SHARED) == ((*AS_FLAGS, "-Xss1m"), {})
    assert given(over_ssh(jvm_flags=AS_FLAGS), SHARED) == (AS_FLAGS, {}), "a run takes them after its plan has"


def test_a_value_in_the_inventory_is_not_replaced() -> None:
    entry = over_ssh(jvm_flags=("-Djute.maxbuffer=9",), settings={"extendedTypesEnabled": "false"})
    assert given(entry, SHARED) == (entry.jvm_flags, entry.settings)


def test_a_property_becomes_a_line_of_zoo_cfg_where_a_flag_would_have_no_effect() -> None:
    line = {"extendedTypesEnabled": "true"}
    assert given(over_ssh(), SHARED, "extendedTypesEnabled") == (AS_FLAGS[:1], line)
    assert given(over_ssh(), SHARED, own_start=True) == ((), line)
    assert given(over_ssh(), {"zookeeper.ensembleAuthName": "a, b"}) == ((), {"ensembleAuthName": "a, b"})


def test_passwords_and_what_needs_a_key_store_are_not_taken() -> None:
    shared = {"zookeeper.plugin.password": "(hidden)", "zookeeper.client.portUnification": "true", "jute.pin": "1234"}
    assert given(over_ssh(), shared) == ((), {})
