"""Types the lab commands of docs/start/quick-start.md as they are written, in an empty home, and compares what they print."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.pace import patient
from tests.support.quick_start import PAGE, Place, Typed, commands_for
from tools.docs_generator.screens import LEFT_OUT, masked, run_on_terminal

pytestmark = [pytest.mark.real, pytest.mark.always]

NONZERO_EXITS = [("zkprov add-node zk7 --yes", 3), ("zkprov status", 3)]
"""The commands that the page expects to fail, in its order: the refusal, and the outage."""
KEY_LINE = re.compile(r"Done:|Apply\?|next |risk |with zk\d")
"""Lines that the page asks its reader to look at. The first line of each output is a key line too."""
_VARYING = re.compile(r"\b[0-9a-f]{6}\b|\bepoch \d+")


def key_lines(typed: Typed) -> list[str]:
    return [line for number, line in enumerate(typed.seen) if number == 0 or KEY_LINE.match(line)]


def comparable(line: str) -> str:
    """The line without ids, times and the choice of the leader, and without the part that the page cuts off."""
    return masked(_VARYING.sub("#", line.removesuffix(LEFT_OUT)))


def from_each_line(printed: str) -> Iterator[str]:
    """The rest of the output from each of its lines on. Where a line breaks depends on the widest label around it."""
    lines = [comparable(line) for line in printed.splitlines()]
    for number in range(len(lines)):
        yield " ".join(lines[number:])


@pytest.mark.timeout(600)
def test_the_quick_start_runs_as_written(tmp_path: Path) -> None:
    config = tmp_path / "patient.toml"
    config.write_text(f'timeout = "{min(patient(5), 60):.0f}s"\nstep-timeout = "{patient(60):.0f}s"\n')
    nonzero_exits = []
    try:
        for typed in commands_for(Place.LAB, PAGE.read_text()):
            line = f"export ZKPROV_CONFIG={shlex.quote(str(config))}; {typed.command}"
            code, printed = run_on_terminal(line, str(tmp_path))
            told = f"$ {typed.command}\n{printed}\nexit code {code}"
            if code != 0:
                nonzero_exits.append((typed.command, code))
                assert nonzero_exits == NONZERO_EXITS[: len(nonzero_exits)], told
            assert typed.seen, f"the page shows no output of {typed.command}"
            rest = from_each_line(printed)  # an iterator, so that the order counts
            for key_line in key_lines(typed):
                assert any(found.startswith(comparable(key_line)) for found in rest), f"no {key_line!r} in\n{told}"
        assert nonzero_exits == NONZERO_EXITS
        assert not list(tmp_path.glob(".local/state/zkprov/labs/*")), "the page ends with its lab removed"
    finally:
        run_on_terminal("zkprov lab down --all", str(tmp_path))
