"""A trial has no effects on its host, and never gives the server's user more rights than the server has."""

from __future__ import annotations

import os
import runpy
import subprocess
import zipfile
from pathlib import Path

import pytest

from zkprov.remote.files.zoo_cfg import properties
from zkprov.remote.shell.words import UNKNOWN
from zkprov.remote.software.unit_command import JavaStart
from zkprov.remote.start.options import for_trial, log_places
from zkprov.remote.start.trial import BEGAN, Trial, properties_text, sandbox_of

JMX = "-Dcom.sun.management.jmxremote"


def test_the_jar_is_built_from_the_present_sources():
    build = runpy.run_path(str(Path(__file__).parents[4] / "tools/trial_java/build.py"))
    with zipfile.ZipFile(build["JAR"]) as jar:
        assert jar.comment == build["checksum_of_sources"](), "run: make trial"
        assert {jar.read(name)[7] for name in jar.namelist()} == {52}  # Java 8


@pytest.mark.parametrize("user", [[], ["root"], ["0"]])
def test_a_unit_that_starts_as_root_is_not_tried(user, monkeypatch):
    monkeypatch.setattr(Trial, "run", lambda *_, **__: pytest.fail("it ran"))
    assert Trial(JavaStart(), (1000, [1000]), {}, []).why_fails_in_sandbox(b"", {"User": user}) is None


@pytest.mark.parametrize(
    ("given", "kept"),
    [
        ("-cp a.jar --class-path=b.jar -server --add-opens a/b=c", "-server --add-opens a/b=c"),
        ("-javaagent:/jmx.jar=7071:a.yml -Xrunjdwp:x -XX:StartFlightRecording=disk=true -XX:AOTCacheOutput=/a", ""),
        ("-XX:+HeapDumpOnOutOfMemoryError -XX:HeapDumpPath=/d", "-XX:-HeapDumpOnOutOfMemoryError -XX:HeapDumpPath="),
        ("-XX:GCLogFileSize=10M -XX:AOTCache=/a", "-XX:GCLogFileSize=10M -XX:AOTCache=/a"),
        ("-Xloggc:/l/gc.log -Xlog:gc*:file=/l/gc.log:time", "-Xloggc:/s/java.log -Xlog:gc*:file=/s/java.log:time"),
        ("-Xlog:gc -Xlog:gc:stdout:time -Xlog:gc::time", "-Xlog:gc -Xlog:gc:stdout:time -Xlog:gc::time"),
        (f"{JMX} {JMX}.local.only=false", ""),
        (f"{JMX}.port=9999", f"{JMX}.port=9999 {JMX}.port=0 {JMX}.rmi.port=0 {JMX}.local.port=0 {JMX}.host=127.0.0.1"),
    ],
)
def test_options_lose_their_effects(given, kept):
    assert for_trial(given.split(), "/s") == (kept.split(), {})


def test_only_the_properties_of_java_itself_stay_in_the_command_line():
    options = ["-Dzookeeper.ssl.keyStore.password=a=b", "-Djavax.net.ssl.keyStorePassword=c", "-Djava.io.tmpdir=/t"]
    words, later = for_trial(options, "/s")
    assert (words, list(later.values())) == (options[2:], ["a=b", "c"])


def test_the_folder_of_a_log_of_java_is_found():
    options = ["-Xloggc:/a/gc.log", "-Xlog:gc:gc.log", "-Xlog:gc:/dev/stdout", "-Xlog:gc"]
    assert log_places(options, "/w") == ["/a", "/w"]
    options = [f"-Xloggc:/a/gc-{UNKNOWN}.log", f"-Xloggc:{UNKNOWN}", "-Xloggc:/dev/shm/zk/gc.log"]
    assert log_places(options, "/w") == ["/a", "/dev/shm/zk"]


def test_without_rotation_java_writes_into_the_former_log():
    assert log_places([f"-Xlog:gc:{__file__}::filecount=0"], "/") == [__file__]


@pytest.mark.programs
def test_a_trial_inherits_only_a_file_for_reading_and_a_pipe_for_writing():
    trial = Trial(JavaStart(), (os.geteuid(), []), {}, [])
    done = trial.run(["sh", "-c", "find /proc/$$/fd/ -type l -printf '%f %m %Y,'; true"], b"")
    assert done.stdout == b"0 500 f,1 300 p,2 300 p,"


@pytest.mark.parametrize("value", ["", "70000", "$JMX_PORT"])
def test_a_jmx_port_that_java_rejects_is_not_replaced(value):
    words, _ = for_trial([f"{JMX}.port={value}"], "/s")
    assert f"{JMX}.port=0" not in words


def test_any_text_stays_one_property():
    lines = {"a b=c": "d\\n\ne=f é"}
    assert properties(properties_text(lines).decode()) == lines


def test_a_sandbox_has_no_setting_that_acts():
    unit = {
        "ProtectSystem": ["strict"],
        "RuntimeDirectory": ["zk"],
        "ExecStartPre": ["/bin/rm x"],
        "RemoveIPC": ["yes"],
    }
    unit |= {"CapabilityBoundingSet": [], "ReadWritePaths": []}
    assert sandbox_of(unit) == ["ProtectSystem=strict", "CapabilityBoundingSet=", "ReadWritePaths=-/run/zk"]


def test_a_setting_that_systemd_run_does_not_know_is_left_out(monkeypatch):
    def run(_trial, command, _jar):
        if "--property=ProtectClock=yes" in command:
            return subprocess.CompletedProcess(command, 1, b"Unknown assignment: ProtectClock=yes")
        assert "--property=PrivateTmp=yes" in command
        return subprocess.CompletedProcess(command, 0, BEGAN.encode())

    monkeypatch.setattr(Trial, "run", run)
    monkeypatch.setattr(Trial, "words_of", lambda *_: "its result")
    monkeypatch.setattr("os.geteuid", lambda: 0)
    settings = {"User": ["nobody"], "ProtectClock": ["yes"], "PrivateTmp": ["yes"]}
    assert Trial(JavaStart(), (1000, [1000]), {}, []).why_fails_in_sandbox(b"", settings) == "its result"
