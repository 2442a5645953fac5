"""The help of every command: its headings, its examples and its width. The manual shows the same."""

from __future__ import annotations

import re
import shlex
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import click
import pytest
from click.testing import CliRunner

from tools.docs_generator import man_page
from tools.docs_generator.commands import pages, shared_options
from tools.docs_generator.navigation import on_config, on_page_content
from zkprov.cli import zkprov
from zkprov.cli.help.examples import ANY_SCENARIO, EXAMPLES
from zkprov.cli.help.options import HEADINGS, OWN, parameter_name
from zkprov.cli.help.pages import COMMANDS_OF_PAGE, CONTENTS, listed_pages, page_of
from zkprov.cli.options.shared import prepare

COMMANDS = list(man_page.commands())
every_command = pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)


def help_of(*path: str, option: str = "--help", lines: int = 24) -> str:
    done = CliRunner(env={"LINES": str(lines)}).invoke(zkprov, [*path, option], prog_name="zkprov", terminal_width=78)
    assert done.exit_code == 0, done.output
    return done.output


def options_by_heading(text: str) -> dict[str, list[str]]:
    sections = re.findall(r"^(\w.*):\n((?:  .*\n)+)", text + "\n", re.MULTILINE)
    return {heading: re.findall(r"^  (?:-\w, )?(--[\w-]+)", rows, re.MULTILINE) for heading, rows in sections}


def parse(line: str) -> tuple[str, ...]:
    """The command that the line calls, which is not run. Raises `UsageError` like zkprov itself."""
    program, *words = shlex.split(line.partition(" > ")[0])
    assert program == "zkprov"
    command: click.Command = zkprov
    if words == ["--version"]:
        return ()  # the parser itself would print it and exit
    ctx = command.make_context(program, list(words))
    path: tuple[str, ...] = ()
    while isinstance(command, click.Group):
        _, words, _ = command.make_parser(ctx).parse_args(words)
        if not words:
            break
        name, below, words = command.resolve_command(ctx, words)
        assert name and below
        command = below
        path = (*path, name)
        ctx = command.make_context(name, list(words), parent=ctx)
    return path


@pytest.fixture
def files_of_examples(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The files and folders that the parser looks for."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    for folder in ("templates", "copies/zk1", "copies/zk4"):
        (tmp_path / folder).mkdir(parents=True)
    for file in ("hosts.yml", "plan.json", "patching.yml", "upgrade.yml", "writes"):
        (tmp_path / file).touch()


@every_command
@pytest.mark.usefixtures("files_of_examples")
def test_has_examples_that_the_parser_accepts(command: man_page.Command) -> None:
    assert 2 <= len(command.examples) <= 3, "write two or three in zkprov/cli/help/examples.py"
    called = [parse(line) for _, line in command.examples]
    assert any(path[: len(command.path)] == command.path for path in called), "no example calls this command"
    assert all(purpose.endswith(".") for purpose, _ in command.examples)


@pytest.mark.parametrize(
    "line",
    [
        "zkprov add-node zk4 --renamed",
        "zkprov add-node zk4 --settle soon",
        "zkprov plan upgrade",
        "zkprov lab break kill",
        "zkprov backup renamed",
    ],
)
def test_a_wrong_example_would_be_noticed(line: str) -> None:
    with pytest.raises(click.UsageError):
        parse(line)


def test_no_example_belongs_to_a_command_that_is_gone() -> None:
    assert set(EXAMPLES) - {command.name for command in COMMANDS} == {" ".join(("zkprov", *ANY_SCENARIO))}


@every_command
def test_help_fits_80_columns_and_ends_with_the_examples_and_the_page(command: man_page.Command) -> None:
    text = help_of(*command.path)
    to_copy = [f"  {line}" for _, line in command.examples]
    assert not [line for line in text.splitlines() if len(line) > 80 and line not in to_copy]
    *examples, last = text.partition("\nExamples:\n")[2].splitlines()
    assert last == f"In the manual: zkprov help {page_of(command.path)}"
    assert [line for line in examples if line and not line.startswith("  # ")] == to_copy


@every_command
def test_short_help_fits_one_screen(command: man_page.Command) -> None:
    text = help_of(*command.path, option="-h")
    assert sum(max(1, -(-len(line) // 80)) for line in text.splitlines()) <= 23, "the prompt needs the last line"
    words = " ".join(text.split())
    assert " ".join(command.text[0].split()) in words
    assert f"  {command.examples[0][1]}\n" in text
    assert f"`{command.name} --help`" in words and f"`zkprov help {page_of(command.path)}`" in words
    assert ":\n\n" not in text or all(" ".join(part.strip("\b").split()) in words for part in command.text)
    if command.path:
        own = {*own_options(command.path), *(name for name, _ in command.commands)}
        assert own <= set(re.findall(r"[\w-]+", text.partition("\nExamples:")[0]))
        assert "--verbose" not in text


def own_options(path: tuple[str, ...]) -> list[str]:
    shared = {name for heading, names in HEADINGS.items() if heading != OWN for name in names}
    options = [option for option in options_of(path) if not option.hidden]
    return [option.opts[-1] for option in options if option.required or parameter_name(option) not in shared]


def options_of(path: tuple[str, ...]) -> list[click.Option]:
    found: click.Command | None = zkprov
    for word in path:
        assert isinstance(found, click.Group)
        found = found.get_command(click.Context(found), word)
    assert found
    return [param for param in found.get_params(click.Context(found)) if isinstance(param, click.Option)]


@every_command
def test_short_help_uses_a_high_terminal(command: man_page.Command) -> None:
    text = help_of(*command.path, option="-h", lines=70)
    assert all(" ".join(part.strip("\b").split()) in " ".join(text.split()) for part in command.text)
    assert all(line in text for _, line in command.examples)


def test_short_help_explains_the_options_of_all_but_two_commands() -> None:
    only_names = re.compile(r"^  --[\w-]+, --", re.MULTILINE)
    found = [command.name for command in COMMANDS if only_names.search(help_of(*command.path, option="-h"))]
    assert found == ["zkprov lab break", "zkprov lab up"]


@pytest.mark.parametrize("words", [[], ["-h"], ["--help"]], ids=str)
def test_the_overview_begins_with_the_commands_of_every_day(words: list[str]) -> None:
    first_screen = "\n".join(CliRunner().invoke(zkprov, words, prog_name="zkprov").output.splitlines()[:23])
    daily = ["status", "restart", "upgrade", "add-node", "remove-node", "replace-node", "sync", "backup"]
    assert re.findall(r"^  ([a-z-]+)  ", first_screen, re.MULTILINE)[:8] == daily
    for searched in ("split-brain", "rolling restart", "rolling upgrade", "dynamic reconfig", "rotate", "decommission"):
        assert searched in first_screen.lower()


def test_each_command_has_a_page_that_exists() -> None:
    assert COMMANDS_OF_PAGE.keys() <= set(listed_pages())
    named = [f"zkprov {name}" for names in COMMANDS_OF_PAGE.values() for name in names]
    assert len(named) == len(set(named)) and set(named) <= {command.name for command in COMMANDS}
    assert [command.name for command in COMMANDS if page_of(command.path) == CONTENTS] == ["zkprov", "zkprov help"]


def test_the_sidebar_groups_the_commands_like_the_overview() -> None:
    (entry,) = on_config(SimpleNamespace(nav=[{"Commands": "commands/"}])).nav
    _, *groups = entry["Commands"]
    in_sidebar = [
        (heading, [name for page in below for name in page]) for one in groups for heading, below in one.items()
    ]
    in_help = re.findall(r"^(\w.*):\n((?:  .*\n)+)", help_of().partition("\nOptions:")[0], re.MULTILINE)
    assert in_sidebar == [(heading, re.findall(r"^  (\S+)", rows, re.MULTILINE)) for heading, rows in in_help]


def test_the_site_keeps_names_in_one_piece() -> None:
    block = "<pre><span></span><code>--wait</code></pre>"
    marked = on_page_content(f"<code>--samples N</code>{block}")
    assert marked == f'<code><span class="name">--samples</span> N</code>{block}'
    outside_code = re.sub(r"```.*?```|`[^`]+`", "", "".join(pages().values()), flags=re.DOTALL)
    assert not re.findall(r"--[a-z]+", outside_code)


@every_command
def test_help_explains_each_option_in_words(command: man_page.Command) -> None:
    assert not [option for option, text in command.options if not text or text.startswith("[")]
    assert not re.search(r"INTEGER|FLOAT|RANGE|\bTEXT\b|x[<>]=", help_of(*command.path))


def test_no_name_is_split_at_its_hyphen() -> None:
    assert not [command.name for command in COMMANDS if re.search(r"\w-\n", help_of(*command.path))]


def test_own_options_come_first_and_shared_ones_have_headings() -> None:
    found = options_by_heading(help_of("add-node"))
    assert next(iter(found)) == "Options"
    assert found["Options"] == ["--all-missing", "--role", "--wait", "--dry-run", "--yes"]
    assert found["Selecting the ensemble"] == ["--inventory", "--ensemble"]
    assert {"--settle", "--season", "--step-timeout"} <= set(found["Pace and time limits"])
    assert found["Accepting risks"] == ["--accept", "--override", "--reason"]


def test_a_command_with_few_options_has_one_list() -> None:
    assert list(options_by_heading(help_of("unpause"))) == ["Options", "Examples"]


def test_an_option_with_the_flag_of_a_shared_one_stays_with_its_command() -> None:
    assert options_by_heading(help_of("history"))["Options"][1:3] == ["--since", "--until"]


def test_a_new_option_is_listed_first_without_further_edits() -> None:
    add_node = zkprov.get_command(click.Context(zkprov), "add-node")
    assert add_node
    new = prepare(click.Command("new", params=[*add_node.params, click.Option(["--new"], help="New.")]), ("new",))
    found = options_by_heading(CliRunner().invoke(new, ["--help"]).output)
    assert found["Options"][-3:] == ["--new", "--dry-run", "--yes"]


def test_headings_name_only_options_that_exist() -> None:
    existing = {parameter_name(option) for command in COMMANDS for option in options_of(command.path)}
    assert {name for names in HEADINGS.values() for name in names} <= existing


def test_the_manual_has_the_same_headings_and_examples() -> None:
    troff = man_page.man_page("1.0").replace(r"\-", "-").replace(r"\(aq", "'").replace(r"\(ti", "~")
    markdown = pages()
    for command in COMMANDS[1:]:
        in_troff = troff.partition(f"\n.SS {' '.join(command.path)}\n")[2].partition("\n.SS ")[0]
        in_markdown = markdown[f"{command.path[0]}.md"].partition(f"# {command.name}\n")[2].partition("\n##")[0]
        headings = [heading for heading in options_by_heading(help_of(*command.path)) if heading != "Commands"]
        assert re.findall(r"^\.I (.*):$", in_troff, re.MULTILINE) == headings
        only_shared = {group.heading for group in command.groups if set(group.options) <= shared_options().keys()}
        own_headings = [heading for heading in headings if heading not in only_shared]
        assert re.findall(r"^\*\*(.*)\*\*$", in_markdown, re.MULTILINE) == own_headings
        for purpose, line in command.examples:
            assert purpose in in_troff and f"\n{line}\n" in in_troff
            assert f"# {purpose}\n{line}\n" in in_markdown


@pytest.mark.programs
def test_a_command_that_runs_does_not_load_the_help() -> None:
    code = "import sys; from zkprov.cli import main\ntry: main()\nfinally: print(*sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", code, "completion", "fish"], capture_output=True, text=True, check=True
    )
    assert "zkprov.cli.options.shared" in done.stdout
    assert "zkprov.cli.common.help_" not in done.stdout
