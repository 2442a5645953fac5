"""The configuration file gives defaults to options, and each mistake in it is named."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from zkprov.cli import zkprov
from zkprov.cli.common.arguments import arguments_from
from zkprov.cli.options import config_file
from zkprov.cli.options.selected_ensemble import inventory_of
from zkprov.cli.options.target import InventoryOptions
from zkprov.model.errors import BadInput
from zkprov.model.inventory.defaults import KEYS
from zkprov.model.inventory.hosts import Inventory

PAGE = Path(__file__).parents[4] / "docs/reference/configuration.md"


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.delenv("ZKPROV_CONFIG")
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "own"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(config_file, "OF_THE_MACHINE", tmp_path / "etc.toml")
    monkeypatch.chdir(tmp_path)
    return tmp_path


def write(text: str | bytes, name: str = "zkprov.toml") -> None:
    path = Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(text.encode() if isinstance(text, str) else text)
    path.chmod(0o644)


def values(line: str) -> dict:
    """What the command would get, with the inventory and group that it would read."""
    found = {}
    command = zkprov
    for word in line.split():
        if isinstance(command, click.Group):
            command = command.get_command(click.Context(command), word)

    def record(**given) -> None:
        found.update(given)
        if config_file.configured_value(click.get_current_context(), "inventory"):
            found["target"] = inventory_of(arguments_from(InventoryOptions, given))

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(command, "callback", record)
        patch.setattr("zkprov.inventory.read.read_inventory", lambda path, group, **_: (path, group))
        CliRunner().invoke(zkprov, line.split(), catch_exceptions=False)
    return found


def test_the_example_of_the_manual_works(folder: Path) -> None:
    write(re.search(r"```toml\n(.*?)```", PAGE.read_text(), re.DOTALL)[1])
    added = values("add-node zk4")
    assert added["target"] == (str(folder / "hosts.yml"), "kafka_zk")
    assert (added["season_s"], added["settle_s"]) == (1800, 30)
    assert values("restart")["settle_s"] == values("plan restart")["settle_s"] == 120


def test_the_manual_names_every_key() -> None:
    assert [key for key in KEYS if f"`{key}`" not in PAGE.read_text()] == []


def test_an_option_overrides_a_table_which_overrides_the_shared_key() -> None:
    write('settle = 5\nlock_timeout = "1m"\n[add-node]\nsettle = "7s"')
    assert values("remove-node zk1")["settle_s"] == 5
    assert values("add-node zk4")["settle_s"] == values("plan add-node zk4")["settle_s"] == 7
    assert values("add-node zk4 --settle 0")["settle_s"] == 0
    assert values("add-node zk4")["lock_timeout_s"] == 60


def test_a_table_reaches_the_commands_of_a_group() -> None:
    write("[backup]\nstep-timeout = 9")
    assert values("backup restore")["step_timeout_s"] == 9


def test_options_with_another_meaning_keep_their_defaults() -> None:
    write("timeout = 9\nstep-timeout = 99\nsettle = 77")
    assert values("prove")["timeout_s"] is None
    assert (values("resume")["timeout_s"], values("resume")["step_timeout_s"]) == (9, None)
    assert values("lab demo")["settle_s"] == 2


def test_the_ensemble_belongs_to_the_inventory_of_the_file(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write('inventory = ["a.yml", "/b.yml"]\nensemble = "kafka"')
    assert values("status -E other")["target"] == (f"{folder}/a.yml,/b.yml", "other")
    assert values("status -i c.yml")["target"] == ("c.yml", None)
    monkeypatch.setenv("ZKPROV_INVENTORY", "d.yml")
    assert values("status")["target"] == ("d.yml", None)


def test_only_the_first_file_counts_and_its_paths_begin_in_its_folder(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write("timeout = 1\nsettle = 1", "etc.toml")
    assert values("status")["timeout_s"] == 1
    write('timeout = 2\nplaybooks = "."', "own/zkprov/config.toml")
    restart = values("restart")
    assert (restart["timeout_s"], restart["settle_s"], restart["playbooks"]) == (2, 0, folder / "own/zkprov")
    write("timeout = 4")
    assert values("status")["timeout_s"] == 4
    monkeypatch.setenv("ZKPROV_CONFIG", os.devnull)
    assert values("status")["timeout_s"] == 3


@pytest.mark.parametrize("line", ["add-node zk4 --yes", "unpause", "canary", "backup create", "retired clear 4"])
def test_a_change_is_refused_while_a_lab_could_be_meant(
    line: str, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write('inventory = "production.yml"\nensemble = "kafka"')
    monkeypatch.setattr("zkprov.lab.fleet.running_labs", lambda: {"lab": "/labs/lab/hosts.yml"})
    with pytest.raises(BadInput, match="a lab is running") as refused:
        values(line)
    assert "-i /labs/lab/hosts.yml" in refused.value.remedy
    assert "production.yml -E kafka" in refused.value.remedy
    assert values("status")["target"] == values("backup list")["target"] == (str(folder / "production.yml"), "kafka")
    assert values("add-node zk4 -i production.yml")["target"][0] == "production.yml"


@pytest.mark.parametrize(
    "content",
    [
        b'\xef\xbb\xbfSeason = "20 min"\r\n',
        b"season = 1200",
    ],
)
def test_files_are_read_as_people_write_them(content: bytes) -> None:
    write(content)
    assert values("add-node zk4")["season_s"] == 1200


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("season = 20m", "line 1"),
        ("season: 20m", "not TOML"),
        ('season\u00a0= "20m"', "the file has a no-break space"),
        ("a = " + "[" * 5000, "nested too deeply"),
        ('seasn = "20m"', "write season"),
        ('season = "soon"', "not a duration"),
        ('season = "1m"', "shorter than 15 min"),
        ("samples = 0", "samples: 0 is not"),
        ("settle = true", "neither a text nor a number"),
        ('inventory = ""', "empty"),
        ('inventory = [["a"]]', "a list in its list"),
        ('ensemble = "kafka"', "needs `inventory`"),
        ('templates = "missing"', "does not exist"),
        ("yes = true", "cannot be a default"),
        ("step_timeout = 1\nstep-timeout = 2", "set twice"),
        ("[add-nod]", "write [add-node]"),
        ("[defaults]", "above the first table"),
        ("[restart]\ndrain = 1", "restart has no option --drain"),
        ("[restart]\nlock-timeout = 5", "the same for all commands"),
        ('[restart]\ninventory = "a"', "move it above"),
        ("#" * 70_000, "the limit is 64 kB"),
    ],
    ids=lambda value: value[:20],
)
def test_config_names_each_mistake(text: str, named: str) -> None:
    write(text)
    wrong = CliRunner().invoke(zkprov, ["config"]).exception
    assert isinstance(wrong, BadInput)
    assert wrong.place == "zkprov.toml"
    assert named in f"{wrong} {wrong.remedy}"


@pytest.mark.parametrize("line", ["help status", "status --help", "version", "completion bash"])
def test_help_works_with_a_broken_file(line: str) -> None:
    write("broken")
    assert CliRunner().invoke(zkprov, line.split()).exit_code == 0


def test_config_shows_the_file_and_what_overrides_it(folder: Path) -> None:
    assert f"  {folder}/own/zkprov/config.toml" in CliRunner().invoke(zkprov, ["config"]).output
    write('inventory = "hosts.yml"\n[restart]\nsettle = "2m"')
    assert CliRunner(env={"ZKPROV_INVENTORY": "x"}).invoke(zkprov, ["config"]).output.splitlines() == [
        f"# {folder}/zkprov.toml",
        f'inventory = "{folder}/hosts.yml"',
        "",
        "[restart]",
        'settle = "2m"',
        "warning: ZKPROV_INVENTORY is set, and overrides `inventory`",
    ]


@pytest.mark.parametrize("opened", [".", "zkprov.toml"])
def test_a_file_that_everybody_can_write_must_be_named(opened: str, monkeypatch: pytest.MonkeyPatch) -> None:
    write("timeout = 9")
    Path(opened).chmod(0o777)
    with pytest.raises(BadInput, match="every user may write"):
        values("status")
    monkeypatch.setenv("ZKPROV_CONFIG", "zkprov.toml")
    assert values("status")["timeout_s"] == 9


def test_a_file_of_another_user_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    write("timeout = 9")
    if os.geteuid() == 0:
        os.chown("zkprov.toml", 4242, -1)
    else:
        monkeypatch.setattr(os, "geteuid", lambda: 4242)
    with pytest.raises(BadInput, match="another user"):
        values("status")


def test_a_named_file_must_exist(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ZKPROV_CONFIG", "missing.toml")
    with pytest.raises(BadInput, match="No such file"):
        values("status")


@pytest.mark.programs
def test_a_broken_file_is_unknown_for_nagios() -> None:
    write("setle = 1")
    done = subprocess.run(
        [sys.executable, "-m", "zkprov", "check", "-o", "nagios"], check=False, capture_output=True, text=True
    )
    assert done.returncode == 3
    assert "UNKNOWN" in done.stdout and "setle" in done.stdout


RUNBOOK = """
runbook: r
window: {time_zone: UTC, start: 2020-01-01T00:00:00, recurrence: FREQ=DAILY, length: 8h}
steps: [{wait: {for: 1s}}]
"""


def test_a_dry_run_of_a_runbook_reports_a_missing_inventory_of_the_file() -> None:
    write(RUNBOOK, "r.yml")
    line = ["runbook", "run", "r.yml", "--dry-run", "-y"]
    assert CliRunner().invoke(zkprov, line).exit_code == 0
    write('inventory = "missing.yml"')
    assert "missing.yml" in str(CliRunner().invoke(zkprov, line).exception)


def test_a_timer_keeps_the_file(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write(RUNBOOK, "r.yml")
    write("settle = 1", "own/zkprov/config.toml")
    monkeypatch.setattr("zkprov.cli.runbook.command.inventory_for", lambda *_: Inventory("kafka", "hosts", (), ""))
    printed = CliRunner().invoke(zkprov, ["runbook", "schedule", "r.yml", "--user", "other"]).stdout
    assert f'Environment="ZKPROV_CONFIG={folder}/own/zkprov/config.toml"' in printed
