"""Which flags of the inventory a running server lacks."""

from __future__ import annotations

import pytest

from tests.hosts.variables import EDITS, NOT_OF_THE_SERVER
from zkprov.inventory.variables import FIELDS
from zkprov.remote.read.running import compare_flags


@pytest.mark.parametrize(
    ("wanted", "running", "lacking"),
    [
        ("-Xmx1g", "-Xmx1000m -Xmx1024M", ""),
        ("-Xmx1g", "-XX:MaxHeapSize=1g", ""),
        ("-Xmx1g", "-Xmx1g -Xmx2g", "-Xmx1g"),
        ("-XX:MaxMetaspaceSize=256m -Da=0xff", "-XX:MaxMetaspaceSize=256M -Da=255", ""),
        ("-Da=1024", "-Da=1k", "-Da=1024"),
        ("-Xmx1g -Xmx2g", "-Xmx2g", ""),
        ("-Da=1 -Db=2", "-Da=1 -Db=2 -Da=3", "-Da=1"),
        ("-XX:+UseG1GC", "-XX:+UseG1GC -XX:-UseG1GC", "-XX:+UseG1GC"),
        ("--add-opens=a -Xlog:gc", "--add-opens=a --add-opens=b", "-Xlog:gc"),
        ('-Da="1"', "-Da=1", ""),
    ],
)
def test_flags_are_compared_as_java_reads_them(wanted: str, running: str, lacking: str) -> None:
    assert compare_flags(wanted.split(), running.split())["flags"] == lacking.split()


def test_an_unread_file_may_have_any_flag() -> None:
    assert compare_flags(["-Da=1"], ["@/etc/flags"]) == {"unread": "/etc/flags"}


def test_no_value_of_the_server_leaves_its_host() -> None:
    assert "c4nary" not in str(compare_flags(["-Da=1"], ["-Da=c4nary", "-Db=c4nary"]))


def test_the_table_for_real_hosts_has_every_variable() -> None:
    edited = {name for edit, _ in EDITS for name in edit}
    assert {name.removeprefix("zkprov_") for name in FIELDS} - edited == NOT_OF_THE_SERVER
