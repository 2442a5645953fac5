"""The plan lists a heap as a change only if no member has it."""

from __future__ import annotations

import pytest

from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.add_node.differences import differences_from_members


@pytest.mark.parametrize(("flags", "heap", "listed"), [((), "2048m", []), ((), "1g", ["1g"]), (("-Xmx1g",), "1g", [])])
def test_the_default_heap_of_java_counts(flags: tuple[str, ...], heap: str, listed: list[str]) -> None:
    found = differences_from_members(InventoryHost("zk4", "zk4", heap=heap), {}, [], [Jvm(flags, memory_kb=8 << 20)])
    assert [difference.new for difference in found] == listed
