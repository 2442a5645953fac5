"""A command whose reader has gone ends with its own exit code, and a change still reports its result."""

from __future__ import annotations

import os
import pty
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.pace import patient

pytestmark = pytest.mark.programs

CHANGE = """
import sys, click
from zkprov.cli import main, LazyGroup
from zkprov.cli.common.confirm import ask_to_apply
from zkprov.cli.common.output import exit_with
from zkprov.cli.common.signal_handler import SignalHandler
from zkprov.reports.text import console

@click.command()
@click.option("--yes", is_flag=True)
@click.option("--plan", default="")
def change(yes, plan):
    console().print(plan, end="")
    ask_to_apply(yes)
    SignalHandler()
    print("progress", file=sys.stderr)
    console().print("the result")
    exit_with(4)

LazyGroup.get_command = lambda *_: change
main()
"""
WARNING = "warning: the output was closed; the change continues, and reports here"


@pytest.fixture
def closed() -> Iterator[int]:
    reading, writing = os.pipe()
    os.close(reading)
    yield writing
    os.close(writing)


def run(*words: str, **streams: int) -> subprocess.CompletedProcess[str]:
    streams = {"stdin": subprocess.DEVNULL, "stderr": subprocess.PIPE, **streams}
    return subprocess.run([sys.executable, *words], **streams, text=True, timeout=patient(60), check=False)


@pytest.mark.parametrize("line", ["--help", "completion bash", "lab break --list"])
def test_a_command_that_reads_ends_silently(closed: int, line: str) -> None:
    ended = run("-m", "zkprov", *line.split(), stdout=closed)
    assert (ended.returncode, ended.stderr) == (0, "")


def test_an_error_keeps_its_exit_code(closed: int, tmp_path: Path) -> None:
    ended = run("-m", "zkprov", "show", str(tmp_path / "missing"), "--json", stdout=closed, stderr=closed)
    assert ended.returncode == 2


@pytest.mark.parametrize("options", [["--plan", "the plan"], []], ids=["during the plan", "during the run"])
def test_a_change_reports_on_stderr(closed: int, options: list[str]) -> None:
    ended = run("-c", CHANGE, "restart", "--yes", *options, stdout=closed)
    assert ended.returncode == 4
    assert sorted(ended.stderr.splitlines()) == ["progress", "the result", WARNING]


def test_a_change_without_any_reader_runs_to_its_end(closed: int) -> None:
    assert run("-c", CHANGE, "restart", "--yes", stdout=closed, stderr=closed).returncode == 4


def test_a_question_goes_to_the_terminal_or_is_not_asked(closed: int) -> None:
    keyboard, terminal = pty.openpty()
    words = ("-c", CHANGE, "restart", "--plan", "the plan")
    try:
        assert run(*words, stdin=terminal, stdout=closed, stderr=closed).returncode == 2
        os.write(keyboard, b"y\n")
        assert run(*words, stdin=terminal, stdout=closed, stderr=terminal).returncode == 4
        assert b"Apply?" in os.read(keyboard, 4096)
    finally:
        os.close(keyboard)
        os.close(terminal)
