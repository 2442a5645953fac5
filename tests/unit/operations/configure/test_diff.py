"""Drift compares what a server reads from its files, not their text. Each way of reading them gives the same result."""

from __future__ import annotations

import os
import random
import tempfile
from pathlib import Path
from typing import Any

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.host_readers import real_machines, ssh_reader
from tests.unit.remote.read.test_host_facts import Here
from zkprov.engine.journal.plan_file import load_plan
from zkprov.hosts.systemd_unit import OURS, render_unit
from zkprov.hosts.templates import render_host
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import ClientAddress, Server, ServerAddress
from zkprov.model.config.secrets import Seal
from zkprov.model.errors import BadInput, UnreachableError
from zkprov.model.host.installed import Installed
from zkprov.model.inventory.hosts import Access, InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.operations.configure.diff import Kind, WantedFiles, drift_of, flags_in, settings_in, unit_settings

SEAL = Seal(b"one command's")
SERVER = Server(1, (ServerAddress("zk1", 2888, 3888),), client=ClientAddress(2181))
KEYS = st.from_regex(r"[a-z][a-zA-Z0-9.]{0,12}", fullmatch=True).filter(
    lambda k: not k.startswith(("server.", "group.", "weight.", "version", "admin.", "data", "client", "db."))
)
VALUES = st.text(st.characters(min_codepoint=32, exclude_categories=("C", "Zl", "Zp")), max_size=20).map(str.strip)
SETTINGS = st.dictionaries(KEYS | st.sampled_from(["ssl.keyStore.password", "syncEnabled"]), VALUES, max_size=6)
FLAGS = st.lists(st.sampled_from(["-Xmx1g", "-XX:+UseG1GC", "-Dx=y", "-Dz", "-Xss512k"]), unique=True)


def rendered(folder: Path, given_settings: dict[str, str], flags: list[str]) -> tuple[InventoryHost, dict[str, str]]:
    host = InventoryHost(
        "zk1",
        "zk1",
        config_dir=str(folder / "conf"),
        data_dir=str(folder / "data"),
        data_log_dir=str(folder / "data"),
        install_dir=str(folder / "opt"),
        settings=given_settings,
        jvm_flags=tuple(flags),
        access=Access("zk1"),
    )
    files = render_host(host, Members.of(SERVER), release=Release(3, 9, 5), server_id=1)
    for name, text in files.items():
        place = folder / ("data" if name == "myid" else "conf") / name
        place.parent.mkdir(exist_ok=True)
        # as hosts write them
        place.write_bytes(text.encode())
    return host, files


def read_local_installed(host: InventoryHost) -> Fact[Installed]:
    return real_machines().reader(msgspec.structs.replace(host, connection="local")).installed(SEAL)


def sealed(files: dict[str, str]) -> dict[str, str]:
    return {name: SEAL.text(name, text) for name, text in files.items()}


@pytest.mark.programs
@settings(max_examples=settings().max_examples // 5)
@given(SETTINGS, FLAGS)
def test_what_was_rendered_and_is_read_back_is_no_drift(given_settings: dict[str, str], flags: list[str]) -> None:
    with tempfile.TemporaryDirectory() as name:
        host, files = rendered(Path(name), given_settings, flags)
        local = read_local_installed(host)
        remote = ssh_reader(Here(), host).installed(SEAL)
    assert local.value is not None and remote.value is not None
    assert local.value.files == remote.value.files
    for there in (local.value, remote.value):
        assert drift_of(WantedFiles(sealed(files)), there) == ()


@given(SETTINGS, st.randoms(use_true_random=False))
def test_order_and_comments_are_no_drift(given_settings: dict[str, str], rng: random.Random) -> None:
    lines = [f"{k}={v}" for k, v in given_settings.items() if "\\" not in v]
    again = [*lines, "# a comment", "", "! another", "dynamicConfigFile=/x/zoo.cfg.dynamic.1a"]
    rng.shuffle(again)
    want, there = (SEAL.text("zoo.cfg", "\n".join(x) + "\n") for x in (lines, again))
    assert drift_of(WantedFiles({"zoo.cfg": want}), Installed({"zoo.cfg": there})) == ()


@given(SETTINGS.filter(bool), st.data())
def test_one_setting_is_one_difference(given_settings: dict[str, str], data: st.DataObject) -> None:
    plain = {k: v.replace("\\", "/") for k, v in given_settings.items()}
    key = data.draw(st.sampled_from(sorted(plain)))
    other = data.draw(st.none() | VALUES.map(lambda v: v.replace("\\", "/")))
    changed = {k: v for k, v in {**plain, key: other}.items() if v is not None}

    def text(values: dict[str, str]) -> str:
        return SEAL.text("zoo.cfg", "".join(f"{k}={v}\n" for k, v in values.items()))

    same = other is not None and settings_in(text(plain)).get(key) == settings_in(text(changed)).get(key)
    found = drift_of(WantedFiles({"zoo.cfg": text(plain)}), Installed({"zoo.cfg": text(changed)}))
    assert [(s.key, f.restart) for f in found for s in f.settings] == ([] if same else [(key, True)])


def test_a_secret_that_differs_is_reported_without_its_value() -> None:
    want = SEAL.text("zoo.cfg", "ssl.keyStore.password=c4nary\n")
    there = SEAL.text("zoo.cfg", "ssl.keyStore.password=other-c4nary\n")
    (found,) = drift_of(WantedFiles({"zoo.cfg": want}), Installed({"zoo.cfg": there}))
    assert str(found.settings[0]) == "ssl.keyStore.password differs, a secret"
    assert "c4nary" not in repr(found) and "(hidden:" not in repr(found)


def test_a_file_without_flags_need_not_be_there() -> None:
    assert drift_of(WantedFiles({"jvm_flags": "\n# none\n"}), Installed({})) == ()
    (found,) = drift_of(WantedFiles({"jvm_flags": "-Xmx1g\n"}), Installed({}))
    assert (found.kind, found.restart) == (Kind.MISSING, True)
    assert drift_of(WantedFiles({"jvm_flags": "-Xmx1g\n"}, optional=frozenset({"jvm_flags"})), Installed({})) == ()


def test_jvm_flags_are_parsed_into_names_and_values() -> None:
    assert flags_in(" -Xmx1g\n#no\n-XX:-UsePerfData\n-Da=b=c\n-Xmx2g\n-Xlog:cds=off\n-ea\n") == {
        "-Xmx": "2g",
        "-XX:UsePerfData": "off",
        "-Da": "b=c",
        "-Xlog:cds": "off",
        "-ea": "",
    }


def test_a_unit_is_parsed_into_settings() -> None:
    text = "# x\n[Unit]\nAfter=a\nAfter=b\n[Service]\nExecStart=java \\\n   -cp x\n; y\n"
    assert unit_settings(text) == {"Unit.After": "a; b", "Service.ExecStart": "java -cp x"}


def test_the_flags_of_a_server_that_has_no_such_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    host, _ = rendered(tmp_path, {}, ["-Xmx1g"])
    (tmp_path / "conf" / "jvm_flags").unlink()
    line = ("java", "-Xmx2g", "-Dlogback.configurationFile=x", "-cp", "y", "Main", "zoo.cfg")
    monkeypatch.setattr("zkprov.hosts.local.host.LocalHost.processes", lambda *_: [line] if line is not None else [])
    monkeypatch.setattr("zkprov.hosts.local.processes.command_line", lambda words: words)
    found = read_local_installed(host).value
    assert found and found.flags_of_process and found.files["jvm_flags"] == "-Xmx2g"
    for other in (None, (), ("java", "-cp", "y", "Main")):
        line = other
        found = read_local_installed(host).value
        assert found and not found.flags_of_process and "jvm_flags" not in found.files


@pytest.mark.programs
def test_an_unreadable_file_is_reported_and_is_no_difference(tmp_path: Path) -> None:
    host, files = rendered(tmp_path, {}, ["-Xmx1g"])
    conf = tmp_path / "conf"
    (conf / "zoo.cfg").write_bytes(b"password=\\uZZZZ c4nary\n")
    (conf / "jvm_flags").unlink()
    os.mkfifo(conf / "jvm_flags")
    (conf / "logback.xml").write_bytes(b"x" * 1_000_001)
    (tmp_path / "data" / "myid").unlink()
    (tmp_path / "data" / "myid").mkdir()
    for fact in (read_local_installed(host), ssh_reader(Here(), host).installed(SEAL)):
        assert fact.value is not None
        assert fact.value.unread["myid"] == "not a file"
        assert fact.value.unread["jvm_flags"] == "not a file"
        assert "too large" in fact.value.unread["logback.xml"]
        assert "c4nary" not in repr(fact) and "zoo.cfg" in fact.value.unread
        assert drift_of(WantedFiles(sealed(files)), fact.value) == ()


@pytest.mark.programs
def test_the_software_of_a_host(tmp_path: Path) -> None:
    host, _ = rendered(tmp_path, {}, [])
    for release in ("3.9.4", "3.9.5"):
        lib = tmp_path / "opt" / f"apache-zookeeper-{release}-bin" / "lib"
        lib.mkdir(parents=True)
        (lib / "zookeeper.jar").touch()
    (tmp_path / "opt" / "apache-zookeeper-3.9.6-bin").mkdir()
    (tmp_path / "opt" / "current").symlink_to("apache-zookeeper-3.9.4-bin")
    found = ssh_reader(Here(), host).installed(SEAL).value
    assert found and (found.current, found.releases) == ("3.9.4", ("3.9.4", "3.9.5"))
    assert found.memory_kb > 100_000
    (tmp_path / "opt" / "current").unlink()
    (tmp_path / "opt" / "current").symlink_to("apache-zookeeper-9-bin")
    found = ssh_reader(Here(), host).installed(SEAL).value
    assert found and found.current == ""


class Odd(Here):
    def __init__(self, answer: Any) -> None:
        super().__init__()
        self.odd = answer

    def run(self, *_: Any, **__: Any) -> Any:
        if isinstance(self.odd, Exception):
            raise self.odd
        return self.odd


@pytest.mark.parametrize(
    "answer",
    [
        None,
        {},
        {"files": {"zoo.cfg": {"data": "%"}}, "unit": None, "current": "", "releases": [], "java": "", "memory_kb": 1},
    ],
)
def test_an_odd_answer_is_a_fact(tmp_path: Path, answer: Any) -> None:
    assert ssh_reader(Odd(answer), InventoryHost("zk1", "zk1")).installed(SEAL).outcome is FactOutcome.JUNK


def test_a_host_that_is_not_reached_is_a_fact() -> None:
    lost = UnreachableError("no answer in time", outcome="timeout", place="zk1", remedy="try again")
    fact: Fact[Installed] = ssh_reader(Odd(lost), InventoryHost("zk1", "zk1")).installed(SEAL)
    assert (fact.outcome, fact.detail) == (FactOutcome.TIMEOUT, "no answer in time (try again)")


# -- the unit


def unit_of(host: InventoryHost, playbooks: Path | None = None) -> str:
    control = f"/var/lib/zkprov/{host.name}"
    return render_unit(host, control=control, java="/usr/bin/java", memory_kb=8_000_000, playbooks=playbooks)


def test_the_unit() -> None:
    host = InventoryHost("zk1", "zk1", data_log_dir="/srv/log", unit="zk")
    text = unit_of(host)
    assert OURS in text
    found = unit_settings(text)
    assert "-Xmx2560m" in found["Service.ExecStart"] and found["Service.SyslogIdentifier"] == "zk"
    assert found["Service.ReadWritePaths"] == "/etc/zookeeper /var/lib/zookeeper /srv/log /var/log/zookeeper"
    assert found["Service.ProtectHome"] == "yes"
    at_home = msgspec.structs.replace(host, classpath="/home/zk/lib/*", heap="77m")
    found = unit_settings(unit_of(at_home))
    assert found["Service.ProtectHome"] == "read-only" and "-Xmx77m" in found["Service.ExecStart"]


@pytest.mark.parametrize("field", ["config_dir", "data_dir", "data_log_dir", "log_dir", "install_dir"])
def test_the_unit_hides_no_folder_of_the_server(field: str) -> None:
    host = InventoryHost("zk1", "zk1", **{field: "/home/ubuntu/zookeeper"})
    assert unit_settings(unit_of(host))["Service.ProtectHome"] == "read-only"


def test_a_unit_of_the_operator_s(tmp_path: Path) -> None:
    (tmp_path / "templates").mkdir()
    template = tmp_path / "templates" / "zookeeper.service.j2"
    template.write_text("[Service]\nUser={{ zkprov_user }}\n")
    assert unit_of(InventoryHost("zk1", "zk1"), tmp_path) == "[Service]\nUser=zookeeper\n"
    for needs_ansible in ("{{ my_variable }}", "{{ zkprov_user | regex_replace('a', 'b') }}", "{% if %}"):
        template.write_text(needs_ansible)
        with pytest.raises(BadInput, match="cannot be rendered without Ansible"):
            unit_of(InventoryHost("zk1", "zk1"), tmp_path)


def test_apply_takes_no_drift(tmp_path: Path) -> None:
    file = tmp_path / "drift.json"
    file.write_text('{"drift": {}, "format": 1}')
    with pytest.raises(BadInput, match="cannot be applied"):
        load_plan(file)


def test_the_flag_that_zkprov_adds_for_a_new_server_is_no_difference() -> None:
    there = Installed({"jvm_flags": "-XX:+IgnoreUnrecognizedVMOptions\n-XX:+UseSerialGC\n"})
    assert drift_of(WantedFiles({"jvm_flags": "-XX:+UseSerialGC\n"}), there) == ()
    assert drift_of(WantedFiles({"jvm_flags": "-XX:+UseG1GC\n"}), there) != ()
