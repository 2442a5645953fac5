"""Which flags of a running server suit another host."""

from __future__ import annotations

import os
import socket
from pathlib import Path

import pytest

from zkprov.remote.process.java import heap_of, memory_kb
from zkprov.remote.process.java_options import expanded
from zkprov.remote.read.jvm import answer, describe_flags, describe_sockets, suitable
from zkprov.remote.software.operator_unit import can_start_new_server, keeps_operator_unit
from zkprov.remote.software.requirements import missing

SUITABLE = ["-Xmx2g", "-Xms512m", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-Djava.net.preferIPv4Stack=true"]
OTHERS = [
    "-Dzookeeper.DigestAuthenticationProvider.superDigest=super:c4nary", "-Dzookeeper.ssl.keyStore.password=c4nary",
    "-Dzookeeper.log.dir=/var/log", "-Dzookeeper.root.logger=INFO", "-XX:HeapDumpPath=/tmp", "-XX:OnError=reboot",
    "-XX:OnOutOfMemoryError=kill -9 %p", "-XX:+ExitOnOutOfMemoryError", "-javaagent:/opt/agent.jar", "-Dapp.name=x",
    "-Dcom.sun.management.jmxremote.port=9999", "-cp", "/opt/lib/*", "-Xlog:gc:file=/var/log/gc",
]  # fmt: skip


def test_keeps_only_flags_that_suit_another_host() -> None:
    default = "-Xmx" + heap_of(memory_kb())
    assert suitable([default, *OTHERS, *SUITABLE]) == SUITABLE
    assert suitable(["-Xmx7m", "-Xmx9m"]) == ["-Xmx9m"] and not suitable(["-Xmx7m", default]), "the last one counts"


def test_all_properties_of_zookeeper_leave_the_host_except_passwords() -> None:
    own = {"jute.maxbuffer": "9", "zookeeper.digest.enabled": "false", "zookeeper.fips-mode": "false"}
    own |= {"zookeeper.4lw.commands.whitelist": "*", "readonlymode.enabled": "true", "zookeeper.plugin": "a b"}
    hidden = ["-Dzookeeper.ssl.keyStore.password=c4nary", "-Dzookeeper.plugin.options=password:c4nary", "-Dapp.name=x"]
    described = describe_flags([*hidden, *(f"-D{name}={value}" for name, value in own.items())])
    assert described["properties"] == own and "c4nary" not in repr(described)


def test_reads_flags_from_a_file(tmp_path: Path) -> None:
    (tmp_path / "jvm_flags").write_text("# mine\n-Xss1m\n'-Da=b c'\n")
    assert expanded(f"@{tmp_path}/jvm_flags") == ["-Xss1m", "-Da=b c"]
    assert expanded("@/no/such") == [] and expanded("-Xss1m") == ["-Xss1m"]


def test_there_are_no_flags_without_a_server(tmp_path: Path) -> None:
    request = {"zoo_cfg": str(tmp_path / "zoo.cfg"), "config_dir": str(tmp_path), "user": "", "folders": [], "unit": ""}
    assert answer(request | {"control": str(tmp_path)})["flags"] is None


def test_reads_the_sockets_of_the_process() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        described = describe_sockets(os.getpid())
        assert server.getsockname() in described["listeners"]
        assert server.getsockname()[1] >= described["first_random_port"] > 0


@pytest.mark.parametrize(("drop_in", "stays"), [("limits.conf", True), ("zkprov-release.conf", False)])
def test_an_adopted_unit_does_not_decide_the_flags_of_a_new_server(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, drop_in: str, stays: bool
) -> None:
    unit = tmp_path / "zk.service"
    unit.write_text("[Service]\nExecStart=/opt/zk/start\n")
    (tmp_path / "zk.service.d").mkdir()
    (tmp_path / "zk.service.d" / drop_in).write_text("" if stays else "# Written by zkprov\n")
    monkeypatch.setattr("zkprov.remote.files.start_paths.UNIT_FOLDER", str(tmp_path))
    state = {"LoadState": "loaded", "FragmentPath": str(unit)}
    monkeypatch.setattr("zkprov.remote.software.operator_unit.unit_state", lambda _: state)
    assert keeps_operator_unit({"unit": "zk", "config_dir": str(tmp_path)}) is stays


@pytest.mark.parametrize(("file", "stays"), [("/etc/kafka/zookeeper.properties", False), ("/etc/zk/zoo.cfg", True)])
def test_kafka_s_unit_does_not_start_a_new_server_on_its_own_file(tmp_path: Path, file: str, stays: bool) -> None:
    unit = tmp_path / "zk.service"
    unit.write_text(f"[Service]\nExecStart=/usr/bin/zookeeper-server-start {file}\n")
    assert can_start_new_server(str(unit), {"config_dir": "/etc/zk"}) is stays


@pytest.mark.parametrize(
    ("override", "stays", "is_refused"),
    [
        ("Environment=KAFKA_HEAP_OPTS=-Xmx1g", False, False),
        ("ExecStart=\nExecStart=/usr/bin/zookeeper-server-start /etc/zk/zoo.cfg", True, False),
        ("ExecStart=\nExecStart=/usr/bin/zookeeper-server-start /etc/kafka/zookeeper.properties", False, True),
    ],
)
def test_the_command_in_a_drop_in_of_kafka_s_unit_counts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, override: str, stays: bool, is_refused: bool
) -> None:
    """It would replace the command of zkprov's unit too."""
    unit = tmp_path / "zk.service"
    unit.write_text("[Service]\nExecStart=/usr/bin/zookeeper-server-start /etc/kafka/zookeeper.properties\n")
    (tmp_path / "zk.service.d").mkdir()
    (tmp_path / "zk.service.d/override.conf").write_text(f"[Service]\n{override}\n")
    monkeypatch.setattr("zkprov.remote.software.unit_files.UNIT_FOLDERS", [str(tmp_path)])
    assert can_start_new_server(str(unit), {"config_dir": "/etc/zk"}) is stays

    arguments = {"unit": "zk", "least_java": 11, "start_command": "", "classpath": "/opt/*"}
    seen = {"java": {"path": "/usr/bin/java", "major": 17}, "foreign_unit": stays, "systemd": True, "free_mb": {}}
    assert bool(missing(arguments, seen)) is is_refused
