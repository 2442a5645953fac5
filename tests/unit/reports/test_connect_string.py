"""The connect string as a client library reads it, and the notes beside it."""

from __future__ import annotations

import pytest
from click.testing import CliRunner
from kazoo.hosts import collect_hosts

from zkprov.cli import zkprov
from zkprov.cli.inspect import connect_string as command
from zkprov.operations.connect_string.plan import ChosenServers, LeftOut, Listed
from zkprov.reports.connect_string import TLS_SETTINGS, connect_string, connect_string_document, notes

TWO = (Listed(1, "zk1", "participant", "zk1:2181", True), Listed(2, "zk2", "participant", "[2001:db8::2]:2181", True))


def test_kazoo_parses_the_connect_string() -> None:
    text = connect_string(TWO, "/kafka")
    assert text == "zk1:2181,[2001:db8::2]:2181/kafka"
    assert collect_hosts(text) == ([("zk1", 2181), ("2001:db8::2", 2181)], "/kafka")
    assert collect_hosts(connect_string(TWO)) == ([("zk1", 2181), ("2001:db8::2", 2181)], None)


def test_the_command_knows_the_same_clients() -> None:
    assert {*command.CLIENTS} == {*TLS_SETTINGS}


@pytest.mark.parametrize("client", TLS_SETTINGS)
def test_tls_settings_are_beside_the_string(client: str) -> None:
    document = connect_string_document("kafka_zk", client, ChosenServers(TWO, tls=True), "", None)
    assert document.connect_string == "zk1:2181,[2001:db8::2]:2181" and document.client_settings
    said = "\n".join(notes(document))
    assert f"{client} also needs" in said and all(setting in said for setting in document.client_settings)
    assert not connect_string_document("kafka_zk", client, ChosenServers(TWO), "", None).client_settings


def test_notes_name_omitted_servers_and_a_missing_chroot() -> None:
    servers = ChosenServers(TWO, (LeftOut(4, "zk4", "run 4f1c00 removes it"),))
    said = notes(connect_string_document("kafka_zk", "kazoo", servers, "/app", False))
    assert said == [
        "note: zk4 is not in the string: run 4f1c00 removes it",
        "warning: the chroot /app does not exist in kafka_zk; create it before clients start",
    ]


@pytest.mark.parametrize("path", ["kafka", "/", "/kafka/", "//kafka", "/a/../b", "/a b", "/a,b", "/a\x1b[31m", "/."])
def test_a_wrong_chroot_is_refused(path: str) -> None:
    done = CliRunner().invoke(zkprov, ["connect-string", "--chroot", path], prog_name="zkprov")
    assert done.exit_code == 2 and "Invalid value for '--chroot'" in done.output
