"""Foreign text that reaches a terminal or a CI log controls neither, and JSON keeps its meaning."""

from __future__ import annotations

import io
import json
import re
import sys
import threading
from pathlib import Path

import pytest
from click.testing import CliRunner
from hypothesis import given
from hypothesis import strategies as st

from tests.support.plans import plan
from zkprov.cli import zkprov
from zkprov.engine.journal.events import Event
from zkprov.engine.journal.store import Journal
from zkprov.model.text.printable import harmless, printable
from zkprov.reports.terminal import Guarded, coloured, guarded
from zkprov.reports.text import console
from zkprov.system.subprocesses import run

HOSTILE = "zk1\x1b[2J\r\nsafe \u202e\x9b1m ##[error]x"


def is_command(line: str) -> bool:
    """As GitHub's runner decides it (`ActionCommand.cs`), for each name that it could know."""
    at_start = re.match(r"::[A-Za-z][\w-]*( .*)?::", line.lstrip())
    return at_start is not None or re.search(r"##\[[A-Za-z][\w-]*( .*)?\]", line) is not None


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("::error::x", "\\u003a:error::x"),
        ("a\n  \t::add-mask::x", "a\n  \t\\u003a:add-mask::x"),
        ("::error title=a::x", "\\u003a:error title=a::x"),
        ("a ##[group]x ##vso[task.setvariable]", "a \\u0023#[group]x \\u0023#vso[task.setvariable]"),
        ("\x1b[0Ksection_start:1:x\r", "\\u001b[0Ksection_start:1:x\\u000d"),
        ("::1:2181 and ::2 are addresses, ## is none", "::1:2181 and ::2 are addresses, ## is none"),
        ("a\tb ü\n", "a\tb ü\n"),
    ],
)
def test_control_codes_and_ci_commands_are_escaped(text: str, shown: str) -> None:
    assert harmless(text) == shown


@given(
    st.lists(st.sampled_from([":", "::", "#", "[", "]", " ", "\n", "\t", "\r", "error", "\x1b", "\u202e"])).map("".join)
)
def test_no_line_is_a_command_and_json_stays_the_same(text: str) -> None:
    assert not any(map(is_command, harmless(text).split("\n")))
    assert "\x1b" not in harmless(text) and "\r" not in harmless(text) and "\u202e" not in harmless(text)
    document = json.dumps({text: [text]}, ensure_ascii=False, indent=2)
    assert json.loads(harmless(document)) == {text: [text]}
    assert printable(text).isprintable()


def test_history_prints_one_harmless_line_an_event(tmp_path: Path) -> None:
    journal = Journal(tmp_path / "journal.db")
    journal.begin(plan("4f1c00"), "hosts.yml", HOSTILE, 1.0)
    journal.record(Event("2026-11-24T22:00:00.000Z", "4f1c00", 1, "act", {"what": HOSTILE}))
    journal.close()
    for arguments in (["history", "4f1c00"], ["history"], ["history", "4f1c00", "--output", "json"]):
        done = CliRunner().invoke(
            zkprov, ["--journal", str(tmp_path / "journal.db"), *arguments], catch_exceptions=False
        )
        assert done.exit_code == 0 and "zk1" in done.output
        assert not any(c in done.output for c in "\x1b\r\x9b\u202e") and "##[" not in done.output
        assert not any(line.startswith("safe") for line in done.output.splitlines())
    assert json.loads(done.output)[0]["evidence"]["what"] == HOSTILE, "JSON output is exact"


def test_a_line_that_is_wrapped_begins_no_command(capsys: pytest.CaptureFixture[str]) -> None:
    with guarded():
        console().print("x" * 98 + " ::add-mask::x" + HOSTILE)
    said = capsys.readouterr().out
    assert "add-mask" in said and not any(map(is_command, said.split("\n")))
    assert not any(c in said for c in "\x1b\r\x9b\u202e")


def test_bytes_are_harmless_too(capfdbinary: pytest.CaptureFixture[bytes]) -> None:
    stream = Guarded(sys.__stdout__ or sys.stdout)
    stream.buffer.write("ü ##[error]\x1b\n".encode())
    stream.buffer.flush()
    assert capfdbinary.readouterr().out == "ü \\u0023#[error]\\u001b\n".encode()


def test_a_terminal_keeps_its_colours_and_gets_no_command() -> None:
    """As in a container with a terminal whose output is a CI log."""

    class Terminal(io.StringIO):
        def isatty(self) -> bool:
            return True

    stream = Terminal()
    Guarded(stream).write("\x1b")
    coloured(Guarded(stream)).write("\x1b[1m##[error]x")
    assert stream.getvalue() == "\\u001b\x1b[1m\\u0023#[error]x" and coloured(stream).isatty()


@pytest.mark.programs
def test_the_output_of_a_probe_is_made_harmless(capfd: pytest.CaptureFixture[str]) -> None:
    run(["printf", "50%%\\r100%%\\n##[error]x\\033[2J"], stop=threading.Event())
    run(["sh", "-c", "printf '50%%\\r100%%\\n##[error]x\\033[2J' >&2"], stop=threading.Event())
    assert capfd.readouterr().err == "50%\n100%\n\\u0023#[error]x\\u001b[2J"
