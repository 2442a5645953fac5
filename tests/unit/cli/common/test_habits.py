"""The command line accepts what people type from habit, and everything that it accepted before."""

from __future__ import annotations

import re
from collections.abc import Iterator

import click
import pytest
from click.testing import CliRunner

from zkprov import __version__
from zkprov.cli import CHANGES, COMMANDS, zkprov
from zkprov.cli.common.json_error import wants_json
from zkprov.cli.options.duration_types import Duration, Milliseconds
from zkprov.cli.options.shared import with_subcommands
from zkprov.cli.runbook.verbs import verbs
from zkprov.engine.journal.search import parse_time
from zkprov.model.text.durations import duration_s


def every_option() -> Iterator[tuple[str, click.Option]]:
    for name in COMMANDS:
        for path, command in with_subcommands(zkprov.get_command(click.Context(zkprov), name), (name,)):
            yield from ((" ".join(path), param) for param in command.params if isinstance(param, click.Option))


def parsed(line: str) -> dict:
    """The values that the command would get."""
    command = zkprov
    context = click.Context(zkprov)
    words = line.split()
    while isinstance(command, click.Group):
        name, command, words = command.resolve_command(context, words)
    return command.make_context(name, words, parent=context).params


def printed(line: str, code: int = 0) -> str:
    done = CliRunner().invoke(zkprov, line.split(), prog_name="zkprov")
    assert done.exit_code == code, done.output
    return done.output


@pytest.mark.parametrize("command", ["", "add-node", "backup create", "plan add-node", "lab break outage"])
def test_help_is_the_same_as_the_option(command: str) -> None:
    assert printed(f"help {command}") == printed(f"{command} --help")


def test_help_for_an_unknown_command_names_the_nearest() -> None:
    assert "Did you mean restart?" in printed("help restrat", 2)


def test_version_is_the_same_as_the_option() -> None:
    assert printed("version") == printed("--version") == f"zkprov, version {__version__}\n"


@pytest.mark.parametrize(("long", "short", "but"), [("--yes", "-y", []), ("--output", "-o", ["salvage from"])])
def test_short_options_exist_everywhere(long: str, short: str, but: list[str]) -> None:
    assert [path for path, option in every_option() if long in option.opts and short not in option.opts] == but


@pytest.mark.parametrize("line", ["resume", "abort", "discover", "heal", "runbook run FILE", "apply FILE"])
def test_commands_that_can_ask_accept_yes(line: str) -> None:
    assert parsed(line.replace("FILE", __file__) + " -y")["yes"] is True


@pytest.mark.parametrize(
    ("line", "wanted"),
    [
        ("-o json", True),
        ("-yo json", True),
        ("-vojson", True),
        ("-ojson", True),
        ("--output=json", True),
        ("-o json -o text", False),
        ("-- -o json", False),
    ],
)
def test_errors_are_json_with_each_form_of_the_option(line: str, wanted: bool) -> None:
    assert wants_json(["status", *line.split()]) is wanted


@pytest.mark.parametrize("command", CHANGES)
def test_a_change_has_one_name_for_running_planning_and_runbooks(command: str) -> None:
    short = CHANGES[command][0]
    assert f"plan {command}" in printed(f"plan {command} -h")
    assert short == command or f"Did you mean {command}?" in printed(f"plan {short} zk4", 2)
    assert verbs()[command].command == verbs()[short].command == ("plan", command)


def test_plan_of_a_change_without_a_plan_file_names_the_dry_run() -> None:
    assert "zkprov recover -E b --dry-run -i a.yml" in printed("-i a.yml plan recover -E b", 2)


def test_servers_of_a_restart_need_one_ensemble() -> None:
    assert parsed("restart zk2 zk3")["servers"] == ("zk2", "zk3")
    assert "SERVER works with one ensemble only" in printed("restart zk2 --all", 2)


def test_limit_only_selects_ensembles() -> None:
    assert {option.name for _, option in every_option() if "--limit" in option.opts} == {"fleet_limit"}


def test_every_option_for_a_duration_has_the_shared_type() -> None:
    others = [
        f"{path} {option.opts[0]}"
        for path, option in every_option()
        if re.search(r"_m?s$|timeout|interval|settle", option.name)
        and not isinstance(option.type, Duration | Milliseconds)
    ]
    assert others == []


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("5", 5),
        ("0.5", 0.5),
        ("5s", 5),
        ("500ms", 0.5),
        ("1.5M", 90),
        ("15 min", 900),
        ("1h30m", 5400),
        (" 2 hours ", 7200),
        ("1w", 604800),
        ("1e2s", 100),
    ],
)
def test_each_form_of_a_duration_is_accepted(text: str, seconds: float) -> None:
    assert duration_s(text) == seconds


@pytest.mark.parametrize("text", ["", "s", "5x", "1h30", "-1s", "nan", "inf", "31d", "1,5s", "5 s!"])
def test_other_text_is_refused_as_a_duration(text: str) -> None:
    with pytest.raises(ValueError, match=r"not a duration|not between"):
        duration_s(text)


def test_timeout_and_tick_take_units_and_plain_numbers() -> None:
    assert parsed("status --timeout 5s")["timeout_s"] == parsed("status --timeout 5")["timeout_s"] == 5
    assert parsed("lab up --tick 0.5s")["tick_ms"] == parsed("lab up --tick 500")["tick_ms"] == 500
    assert "10m is not between 0.05s and 300s" in printed("status --timeout 10m", 2)


def test_an_age_takes_the_same_forms_without_a_limit() -> None:
    assert parse_time("1h30m", 10_000) == 4600
    assert parse_time("90d", 90 * 86400) == 0
