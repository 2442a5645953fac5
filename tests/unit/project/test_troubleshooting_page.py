"""The test of the bad week runs each command in the first table of docs/repair/troubleshooting.md."""

from __future__ import annotations

import ast
import re
import shlex
from collections.abc import Iterator

from tests.unit.project.repository import ROOT

RUNS_ZKPROV = {"week.zkprov", "week.change_members"}


def commands_of_the_table() -> list[list[str]]:
    paragraphs = (ROOT / "docs/repair/troubleshooting.md").read_text().split("\n\n")
    table = next(paragraph for paragraph in paragraphs if paragraph.startswith("|"))
    return [shlex.split(command) for command in re.findall(r"`zkprov ([^`]+)`", table)]


def commands_of_the_bad_week() -> Iterator[list[str]]:
    """A variable such as `name` becomes `NAME`. Unpacked options, such as `*QUICK`, are left out."""
    source = (ROOT / "tests/hosts/test_bad_week.py").read_text()
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Call) and ast.unparse(node.func) in RUNS_ZKPROV:
            words = [word for word in node.args if not isinstance(word, ast.Starred)]
            yield [str(word.value) if isinstance(word, ast.Constant) else ast.unparse(word).upper() for word in words]


def test_the_bad_week_runs_each_command_of_the_table() -> None:
    advised = commands_of_the_table()
    tested = list(commands_of_the_bad_week())
    assert advised
    assert [command for command in advised if command not in tested] == []
