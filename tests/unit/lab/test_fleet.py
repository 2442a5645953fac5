"""Several labs without servers: which one a command gets, how they form a fleet, and `lab list`."""

from __future__ import annotations

import json
from pathlib import Path

import click
import msgspec
import pytest
from click.testing import CliRunner, Result

from zkprov.cli import zkprov
from zkprov.cli.lab.simulate import status_words
from zkprov.lab.fleet import default_lab, own_labs, read_labs
from zkprov.lab.founding import inventory_document
from zkprov.lab.home import labs_home
from zkprov.lab.lab import Lab
from zkprov.lab.record import LabRecord, write_private
from zkprov.lab.spec import host_from
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import STOPPED, InventoryHost

pytestmark = [pytest.mark.matrix(keep=8, of="fleets of labs"), pytest.mark.programs]


def write_lab(name: str, port: int) -> Lab:
    """The files of a lab with the host zk1. No test here connects to its port."""
    lab = Lab(labs_home() / name)
    lab.folder.mkdir(parents=True)
    example = InventoryHost(
        "zk1",
        "127.0.0.1",
        connection="local",
        release="3.9.5",
        java="/usr/bin/java",
        classpath="/zk.jar",
        foreign_config_manager=STOPPED,
        client_host="127.0.0.1",
        admin_address="127.0.0.1",
    )
    hosts = (host_from(example, lab.folder, number=1, port=port),)
    write_private(lab.auth_file, "digest:super:secret\n")
    write_private(lab.inventory_path, inventory_document(name, hosts, str(lab.auth_file)))
    write_private(lab.folder / "lab.json", msgspec.json.encode(LabRecord(name, "3.9.5", 1, hosts)).decode())
    return lab


@pytest.fixture
def running(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> set[str]:
    """The names of the labs that seem to run. There are two labs, a and b."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    write_lab("a", 20000)
    write_lab("b", 21000)
    names = {"a", "b"}
    monkeypatch.setattr(Lab, "processes", lambda lab: (Process(),) if lab.name in names else ())
    return names


class Process:
    pid = 1
    zoo_cfg = ""


def run(*words: str) -> Result:
    return CliRunner().invoke(zkprov, words)


def refusal(*words: str) -> str:
    """The message and the remedy of a command that is refused as bad input."""
    error = run(*words).exception
    assert isinstance(error, BadInput)
    return f"{error}; {error.remedy}"


def both() -> list[str]:
    return [word for path in own_labs().values() for word in ("-i", path)]


def test_an_error_names_the_labs_and_both_ways(running: set[str]) -> None:
    assert refusal("status") == "there are several labs: a, b; add -E a for one lab, or --all for all of them"
    assert "a command that has --all" in refusal("add-node", "zk4")
    assert "there is no lab 'c'; the labs are: a, b" in refusal("status", "-E", "c")


def test_a_stopped_lab_is_no_default_but_can_be_named(running: set[str]) -> None:
    running.remove("a")
    assert default_lab() == own_labs()["b"]
    assert default_lab("a") == own_labs()["a"]


@pytest.mark.parametrize(("name", "port"), [("a", 20000), ("b", 21000)])
@pytest.mark.parametrize("named", [False, True])
def test_each_lab_keeps_its_own_zk1(running: set[str], name: str, port: int, named: bool) -> None:
    done = run("render", "zk1", "--offline", "-E", name, *(both() if named else ()))
    assert f";127.0.0.1:{port}\n" in done.stdout, done.output


def test_a_named_inventory_wins_over_a_lab_of_that_name(running: set[str]) -> None:
    assert "there is no group 'a'" in refusal("render", "zk1", "--offline", "-E", "a", "-i", own_labs()["b"])


def test_refuses_to_merge_labs_with_another_inventory(running: set[str], tmp_path: Path) -> None:
    (tmp_path / "more.yml").write_text("all: {vars: {zkprov_release: 3.8.6}}")
    said = refusal("render", "zk1", "--offline", "-E", "a", *both(), "-i", str(tmp_path / "more.yml"))
    assert "hosts with the same names" in said


@pytest.mark.parametrize(("limit", "names"), [(None, ["a", "b"]), ("b", ["b"]), ("!b", ["a"]), ("b:a", ["a", "b"])])
def test_a_pattern_selects_labs(running: set[str], limit: str | None, names: list[str]) -> None:
    fleet = read_labs(own_labs(), limit)
    assert [one.name for one in fleet.ensembles] == names
    assert all(one.inventory and one.inventory.path == own_labs()[one.name] for one in fleet.ensembles)


def test_a_misspelt_pattern_is_refused(running: set[str]) -> None:
    with pytest.raises(BadInput, match="'c' matches no group"):
        read_labs(own_labs(), "a:c")


def test_a_damaged_lab_is_an_error_of_its_own_in_the_fleet(running: set[str]) -> None:
    Path(own_labs()["a"]).write_text("all: [")
    damaged, whole = read_labs(own_labs()).ensembles
    assert damaged.error is not None
    assert whole.inventory is not None


def test_the_status_command_selects_the_lab(running: set[str], monkeypatch: pytest.MonkeyPatch) -> None:
    lab = Lab.open("b")
    with click.Context(zkprov):
        assert str(status_words(lab)) == "zkprov status -E b"
        running.remove("a")
        assert str(status_words(lab)) == "zkprov status"
        monkeypatch.setenv("ZKPROV_INVENTORY", "production.yml")
        assert str(status_words(lab)) == f"zkprov status -i {lab.inventory_path} -E b"


def test_list_says_that_there_is_no_lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert run("lab", "list").stdout == "there is no lab\nnext   zkprov lab up\n"
    assert json.loads(run("lab", "list", "--output", "json").stdout) == {"labs": [], "format": 1}


@pytest.mark.parametrize(
    ("file", "content"),
    [("lab.json", "{"), ("lab.json", None), ("inventory.yml", None), ("load/record.json", "[]")],
)
def test_a_damaged_lab_does_not_hide_the_others(running: set[str], file: str, content: str | None) -> None:
    damaged = labs_home() / "a" / file
    damaged.parent.mkdir(exist_ok=True)
    if content is None:
        damaged.unlink()
    else:
        damaged.write_text(content)

    done = run("lab", "list")
    assert done.exit_code == 0, done.output
    assert "lab a: cannot be read" in done.stdout
    assert "zkprov lab down --name a" in done.stdout
    assert "lab b: ZooKeeper 3.9.5, 1 of 1 servers up" in done.stdout
    first, second = json.loads(run("lab", "list", "--output", "json").stdout)["labs"]
    assert first["problem"]
    assert (second["problem"], second["connect"]) == ("", "127.0.0.1:21000")
