"""`--help` starts fast, every command has a help text, and a misspelt command gets a suggestion."""

from __future__ import annotations

import re
from collections.abc import Iterator

import click
import pytest
from click.testing import CliRunner

from tests.unit.project.repository import run_python
from zkprov.cli import COMMANDS, zkprov


def test_help_imports_nothing_heavy() -> None:
    code = "import sys; sys.argv = ['zkprov', '--help']; from zkprov.cli import main\ntry: main()\nfinally: print(*sys.modules)"
    done = run_python("-c", code)
    assert "Usage: zkprov" in done.stdout, done.stderr
    loaded = {name.partition(".")[0] for name in done.stdout.splitlines()[-1].split()}
    assert "click" in loaded
    assert not loaded & {"kazoo", "ansible", "rich", "msgspec", "jinja2", "yaml", "asyncio", "sqlite3", "jgo"}


def commands(of: click.Command, name: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    yield name
    if isinstance(of, click.Group):
        context = click.Context(of)
        for sub in of.list_commands(context):
            command = of.get_command(context, sub)
            assert command, sub
            yield from commands(command, (*name, sub))


@pytest.mark.parametrize("name", [(), *((name,) for name in COMMANDS)], ids=" ".join)
def test_every_command_explains_itself(name: tuple[str, ...]) -> None:
    root = zkprov.get_command(click.Context(zkprov), name[0]) if name else None
    for path in commands(root, name) if root else [name]:
        done = CliRunner().invoke(zkprov, [*path, "--help"], prog_name="zkprov")
        assert done.exit_code == 0, (path, done.exception)
        assert " ".join(("Usage: zkprov", *path[:1])) in done.output
        assert len(done.output.splitlines()) > 4, f"{path} has no text"
        assert not re.search(r"(?<!\[ARGS\])\.\.\.$", done.output, re.MULTILINE), f"{path}: a text is cut off"


@pytest.mark.parametrize(
    ("typed", "meant"), [("statsu", "status"), ("add", "add-node"), ("remove", "remove-node"), ("xyzzy", "")]
)
def test_a_misspelt_command_names_the_nearest(typed: str, meant: str) -> None:
    done = CliRunner().invoke(zkprov, [typed], prog_name="zkprov")
    assert done.exit_code == 2
    assert f"There is no command '{typed}'." in done.output and "zkprov --help" in done.output
    assert (f"Did you mean {meant}" in done.output) if meant else ("mean" not in done.output)
