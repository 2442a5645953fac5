"""The drop-in that gives the operator's unit the inventory's flags, on files that are set up here."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.remote.software.test_unit_command import MAIN, Host, host
from zkprov.remote.files import start_paths
from zkprov.remote.process.java_options import IGNORE_UNKNOWN
from zkprov.remote.server import server_files, unit_flags
from zkprov.remote.server.unit_flags import compare_unit_flags, flags_to_add, planned_text, set_unit_flags

__all__ = ["host"]

AGENT = "-javaagent:/a.jar=7071"
G1 = "-XX:+UseG1GC"
DIRECT = f"ExecStart=ROOT/path/java -Xmx256m -cp ROOT/zk/lib/* {MAIN} zoo.cfg"
UNTRACED = "ExecStart=ROOT/path/program"
OF_2_0_0 = """\
# zkprov has added these flags, so that this server runs like the other members. They replace
# those of its start script, such as the heap. You may edit this file, or set them elsewhere.
[Service]
Environment="_JAVA_OPTIONS=-Xmx300m -Djute.maxbuffer=5"
"""


@pytest.fixture(autouse=True)
def drop_in(host: Host, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(start_paths, "UNIT_FOLDER", str(host.root / "etc"))
    monkeypatch.setattr(unit_flags, "systemctl", lambda *_: "")
    monkeypatch.setattr(server_files, "systemctl", lambda *words: host.write("reloaded", " ".join(words)))
    host.write("etc/other.service")
    return Path(start_paths.flags_drop_in_path("zk"))


def apply(host: Host, *asked: str) -> None:
    files = {start_paths.flags_drop_in_path("zk"): planned_text("zk", asked)}
    server_files.replace_files(str(host.root / "kept"), files, "zk")


def change(asked: list[str], running: list[str] | None = None) -> tuple[list[str], list[str]]:
    answer = compare_unit_flags("zk", asked, running)
    return answer.get("old", []), answer.get("new", [])


@pytest.mark.parametrize(
    ("asked", "own", "added"),
    [
        (["-Xmx1g", "-Da=1"], ["-Xmx1024M", "-Da=2"], ["-Da=1"]),
        ([AGENT], [AGENT], []),
        ([AGENT], [], [AGENT]),
        ([AGENT, "-Xmx1g"], None, ["-Xmx1g"]),
        (["-Xmx384m"], ["-Xmx512M", "-Xms512M"], ["-Xmx384m", "-Xms384m"]),
        (["-Xmx1g"], ["-Xmx512M", "-Xms512M"], ["-Xmx1g"]),
        (["-Xmx384m", "-Xms512M"], ["-Xmx512M", "-Xms512M"], ["-Xmx384m"]),
        (["-XX:+UseZGC"], [G1], ["-XX:+UseZGC", "-XX:-UseG1GC"]),
        ([IGNORE_UNKNOWN, G1, "-Xmx1g"], [G1], ["-Xmx1g"]),
        ([IGNORE_UNKNOWN, G1], [], [IGNORE_UNKNOWN, G1]),
    ],
)
def test_only_what_the_unit_lacks_is_added(asked: list[str], own: list[str] | None, added: list[str]) -> None:
    assert flags_to_add(asked, own, "") == added


@pytest.mark.parametrize("unit", [DIRECT, UNTRACED])
def test_a_flag_comes_and_goes(host: Host, drop_in: Path, unit: str) -> None:
    host.start(unit)
    asked = ["-Xmx384m", "-XX:ErrorFile=/e_%p"]
    assert change(asked, ["-Xmx256m"]) == (["-Xmx256m"], asked)
    apply(host, *asked)
    assert (host.root / "reloaded").read_text() == "daemon-reload" and "%%p" in drop_in.read_text()
    running = ["-Xmx256m", *asked]
    assert change(asked, running) == ([], [])
    assert change([], running) == (asked, ["-Xmx256m"])
    apply(host)
    assert not drop_in.exists()


def test_a_server_that_has_the_flags_needs_no_drop_in(host: Host) -> None:
    host.start(UNTRACED)
    assert change(["-Xmx256m", IGNORE_UNKNOWN, AGENT], ["-Xmx256M", AGENT]) == ([], [])


@pytest.mark.parametrize("former", [None, OF_2_0_0])
def test_a_rollback_restores_the_file(host: Host, drop_in: Path, former: str | None) -> None:
    host.start(DIRECT)
    if former:
        host.write("etc/zk.service.d/zookeeper-java.conf", former)
    apply(host, "-Xmx384m")
    (host.root / "reloaded").unlink()
    server_files.put_back(str(host.root / "kept"), "zk")
    assert (drop_in.read_text() if drop_in.exists() else None) == former and (host.root / "reloaded").exists()


def test_the_members_flags_and_the_operator_s_edits_stay(host: Host, drop_in: Path) -> None:
    host.start(DIRECT)
    host.write("etc/zk.service.d/zookeeper-java.conf", OF_2_0_0)
    assert change(["-Xmx300m"]) == change([]) == ([], [])
    apply(host, "-Xmx384m")
    assert host.start(DIRECT).options[-3:] == ["-Xmx300m", "-Djute.maxbuffer=5", "-Xmx384m"]

    drop_in.write_text(drop_in.read_text().replace("maxbuffer=5", "maxbuffer=6", 1))
    assert change(["-Xmx384m"]) == (["-Djute.maxbuffer=5"], ["-Djute.maxbuffer=6"])
    apply(host)
    assert drop_in.read_text() == OF_2_0_0.replace("=5", "=6")


def test_a_new_server_gets_both_parts(host: Host) -> None:
    host.start(DIRECT)
    for _ in ("first attempt", "second attempt"):
        set_unit_flags("zk", ["-Djute.maxbuffer=5"], ["-Xmx384m"])
        assert host.start(DIRECT).options[-2:] == ["-Djute.maxbuffer=5", "-Xmx384m"]
        assert change(["-Xmx384m"]) == ([], [])


@pytest.mark.parametrize("file", ["etc/zk.service.d/zz.conf", "variables"])
def test_a_unit_that_overrides_the_variable_gets_no_flag(host: Host, file: str) -> None:
    host.write(file, "_JAVA_OPTIONS=-Xmx200m\n[Service]\nEnvironment=_JAVA_OPTIONS=-Xmx200m\n")
    host.start(DIRECT, "EnvironmentFile=-ROOT/variables")
    assert compare_unit_flags("zk", ["-Xmx384m"], ["-Xmx200m"]) == {"old": [], "new": [], "given": []}


@pytest.mark.parametrize("flag", ["-server", "--add-opens java.base/java.lang=ALL-UNNAMED"])
def test_an_option_of_the_launcher_is_not_given(host: Host, flag: str) -> None:
    host.start(DIRECT)
    assert planned_text("zk", [flag]) == ""
    assert compare_unit_flags("zk", [flag], ["-Xmx256m"])["given"] == []


def test_a_quoted_flag_stays_one_flag(host: Host) -> None:
    host.start(DIRECT)
    asked, started = '-XX:OnOutOfMemoryError="kill -9 %p"', "-XX:OnOutOfMemoryError=kill -9 %p"
    assert change([asked], ["-Xmx256m", started]) == ([], [])
    assert change([asked], ["-Xmx256m"]) == ([], [started])
    apply(host, asked)
    assert change([asked], ["-Xmx256m", started]) == ([], [])
    assert unit_flags.options_by("zk", unit_flags.unit_settings("zk"))[-1] == started


def test_each_value_of_the_unit_s_variable_stays_private(host: Host, drop_in: Path) -> None:
    host.start(DIRECT, "Environment=_JAVA_OPTIONS=-Dapi.key=1")
    apply(host, "-Xmx384m")
    assert drop_in.stat().st_mode & 0o777 == 0o600


def test_a_password_in_the_unit_s_variable_stays_private(host: Host, drop_in: Path) -> None:
    host.start(DIRECT, "Environment=_JAVA_OPTIONS=-Dssl.keyStore.password=first")
    apply(host, "-Xmx384m")
    assert drop_in.stat().st_mode & 0o777 == 0o600
    host.start(DIRECT, "Environment=_JAVA_OPTIONS=-Dssl.keyStore.password=second")
    old, new = change(["-Xmx384m"])
    assert old and new and "first" not in old[0] and "second" not in new[0]


@pytest.mark.parametrize(
    ("line", "new"),
    [("# Written by zkprov", []), ("# it reads jvm_flags", ["-Xmx384m"])],
    ids=["ours", "reads the file"],
)
def test_no_flag_reaches_a_unit_twice(host: Host, line: str, new: list[str]) -> None:
    host.start(DIRECT, line)
    assert change(["-Xmx384m", AGENT], ["-Xmx256m"])[1] == new
