"""Which process at a server's ports is an application that has the server inside."""

from __future__ import annotations

import contextlib
import os
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from zkprov.hosts.local.processes import MAIN_CLASS
from zkprov.remote.problem import Problem
from zkprov.remote.process import application
from zkprov.remote.process.command_user import ServerFiles
from zkprov.remote.server.operator_commands import OperatorCommands

NIFI = "org.apache.nifi.NiFi"


@pytest.fixture
def ports() -> Iterator[list[int]]:
    """This process listens at them."""
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        yield [one.getsockname()[1], other.getsockname()[1]]


def run_as(command: str, patch: pytest.MonkeyPatch) -> None:
    patch.setattr(application, "list_pids", lambda: [os.getpid()])
    patch.setattr(application, "command_line_of", lambda _: [*command.encode().split(), b""])
    patch.setattr(application, "unit_of", lambda _: "app.service")


@pytest.mark.parametrize(
    ("command", "program"),
    [
        (f"/usr/bin/java -classpath /opt/nifi/lib/zookeeper.jar -Xmx1g {NIFI}", NIFI),
        (f"java --add-opens java.base/java.lang=ALL-UNNAMED --class-path /lib {NIFI}", NIFI),
        (f"java @/opt/options {NIFI}", NIFI),
        ("java -DzkRun -Dzookeeper.x.y=1 -jar /opt/solr/server/start.jar --module=http", "start.jar"),
        ("java org.apache.hadoop.hbase.master.HMaster start", "org.apache.hadoop.hbase.master.HMaster"),
        (f"java -cp /lib/* {MAIN_CLASS} /etc/other/zoo.cfg", ""),
        (f"java org.tanukisoftware.wrapper.WrapperSimpleApp {MAIN_CLASS} zoo.cfg", ""),
        ("java org.apache.zookeeper.server.ZooKeeperServerMain zoo.cfg", ""),
        ("java org.apache.hadoop.hbase.zookeeper.HQuorumPeer start", ""),
        ("java org.apache.pulsar.zookeeper.ZooKeeperStarter zookeeper.conf", ""),
        ("java -jar /opt/zookeeper-3.9.7-fatjar.jar server zoo.cfg", ""),
        ("java @/etc/zookeeper/options-and-class /etc/zookeeper/zoo.cfg", ""),
        ("/usr/bin/docker-proxy -proto tcp -host-port 2181", ""),
    ],
)
def test_only_a_program_that_is_more_than_a_server_is_named(
    command: str, program: str, ports: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    run_as(command, monkeypatch)
    assert application.application_at(ports) == (f"{program} (app.service)" if program else "")
    assert application.application_at(ports, "zookeeper") == ""


@pytest.mark.parametrize(
    ("opened", "has_server"), [("guava.jar", False), ("zookeeper-3.9.7.jar", True), ("version-2/log.1a", True)]
)
def test_one_port_counts_only_with_a_file_of_a_server(
    opened: str, has_server: bool, ports: list[int], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_as(f"java {NIFI}", monkeypatch)
    (tmp_path / "version-2").mkdir()
    with (tmp_path / opened).open("w"):
        assert bool(application.application_at(ports[:1])) == has_server
        assert not application.application_at([0])


@pytest.mark.guard
@pytest.mark.programs
@pytest.mark.parametrize("is_inside", [True, False])
def test_a_stop_command_does_not_run_for_an_application(
    is_inside: bool, ports: list[int], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_as(f"java {NIFI if is_inside else MAIN_CLASS}", monkeypatch)
    commands = OperatorCommands(ServerFiles(f"{tmp_path}/zoo.cfg", "", []))
    with pytest.raises(Problem, match=NIFI) if is_inside else contextlib.nullcontext():
        commands.stop(f"touch {tmp_path}/stopped", ports, 0.0)
    assert (tmp_path / "stopped").exists() != is_inside
