"""`zkprov discover` reports wrong usage before it asks any server."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from zkprov.cli import zkprov
from zkprov.cli.inspect.discover import _is_manager_stopped, discover
from zkprov.model.errors import BadInput


def run(*words: str) -> Result:
    return CliRunner().invoke(zkprov, ["discover", *words])


@pytest.mark.parametrize(
    ("words", "told"),
    [
        (["--connect", "zk1:2181", "zk2"], "discover takes no argument, but got 'zk2'"),
        (["--connect", "zk1:2181", "-i", "hosts.yml"], "use either --connect"),
        (["-i", "hosts.yml", "--out", "new.yml"], "need --connect"),
        (["--connect", "zk1:2181", "-E", "kafka-zk"], "cannot be a group in Ansible"),
        (["--connect", "zk1:2181", "--foreign-config-manager", "no"], "'stopped', 'running'"),
    ],
)
def test_a_wrong_use_is_explained(words: list[str], told: str) -> None:
    done = run(*words)
    assert done.exit_code == 2
    assert told in " ".join(done.output.split())


@pytest.mark.parametrize(
    ("out", "told", "remedy"),
    [
        ("missing/hosts.yml", "there is no folder", "mkdir -p"),
        ("hosts.ini", "the inventory is YAML", "hosts.yml"),
        ("there.yml", "the file exists", "--overwrite"),
        ("folder", "this is a folder", "folder/hosts.yml"),
    ],
)
def test_an_unwritable_file_is_reported_before_any_server_is_asked(
    tmp_path: Path, out: str, told: str, remedy: str
) -> None:
    (tmp_path / "there.yml").write_text("mine")
    (tmp_path / "folder").mkdir()
    done = run("--connect", "zk1:2181", "--out", str(tmp_path / out))
    assert isinstance(done.exception, BadInput)
    assert told in str(done.exception) and remedy in done.exception.remedy
    assert (tmp_path / "there.yml").read_text() == "mine"


def test_semicolons_between_servers_are_explained() -> None:
    done = run("--connect", "zk1:2181;zk2:2181")
    assert isinstance(done.exception, BadInput)
    assert "zk1:2181,zk2:2181" in done.exception.remedy


@pytest.mark.parametrize(("word", "stopped"), [("none", True), ("stopped", True), ("running", False)])
def test_none_is_another_word_for_stopped(word: str, stopped: bool) -> None:
    given = discover.make_context("discover", ["--foreign-config-manager", word]).params
    assert _is_manager_stopped(given["manager"], None, may_ask=False) is stopped


def test_without_an_ensemble_the_error_lists_how_to_select_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert "ansible.cfg, in ZKPROV_INVENTORY or in zkprov.toml" in run().exception.remedy
