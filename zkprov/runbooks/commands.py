"""Builds the command lines of zkprov's own commands for a runbook, and reads what these commands print."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from pathlib import Path

from zkprov.engine.child_process import ChangeOutput
from zkprov.model.suggestion import Command
from zkprov.stored.advice import read_with_advice
from zkprov.system.this_zkprov import this_zkprov

LONGEST_MESSAGE = 300
"""How many characters of what a command printed go into the record of a step."""


def zkprov_command_line(words: Sequence[str], journal: Path) -> list[str]:
    return this_zkprov(["--journal", str(journal), *words])


def command_to_type(command: Command, journal: Path) -> Command:
    """The command for an operator whose shell may have another environment than this process."""
    return command if is_usual_journal(journal) else command._replace(journal=str(journal.absolute()))


def is_usual_journal(journal: Path) -> bool:
    """Whether zkprov finds this journal without an option or a variable."""
    return journal == Path.home() / ".local" / "state" / "zkprov" / "journal.db"


def last_line(text: str) -> str:
    """The last line that is not blank, with printable characters only."""
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    if not lines:
        return ""
    return "".join(character if character.isprintable() else "?" for character in lines[-1][:LONGEST_MESSAGE])


def change_output(text: str) -> ChangeOutput:
    """The JSON document that a change printed; empty if it printed none."""
    with contextlib.suppress(ValueError, RecursionError):
        return read_with_advice(text, ChangeOutput)
    return ChangeOutput()
