"""Turns an error of PyYAML into one that names the file, the line and the cause, and quotes no value."""

from __future__ import annotations

import re

import yaml

from zkprov.model.errors import BadInput
from zkprov.model.saved_text import odd_character

# a password that begins with * or ! is read as an alias or a tag
_QUOTED_NAME = re.compile(r"""(alias|tag|handle) ['"].*""")


def not_yaml(error: yaml.YAMLError, text: str, name: str) -> BadInput:
    """The error for the file `name`, whose `text` PyYAML has rejected."""
    if isinstance(error, yaml.reader.ReaderError):
        number = text.count("\n", 0, text.find(chr(error.character))) + 1
        remedy = "save the file as plain text in UTF-8"
        return BadInput("not YAML: the line has a control character", place=f"{name}:{number}", remedy=remedy)
    assert isinstance(error, yaml.MarkedYAMLError) and error.problem_mark  # noqa: S101 — as each other error of a loader
    lines = text.splitlines()
    number = min(error.problem_mark.line + 1, len(lines))
    start = error.context_mark.line + 1 if error.context_mark else number

    problem = "not YAML: " + _QUOTED_NAME.sub(r"\1", str(error.problem))
    if start < number:
        problem += f" ({error.context} that starts in line {start})"
    place = f"{name}:{number}"
    # YAML often notices a missing blank only in the next line
    for near in (number, min(start, number), max(1, number - 1)):
        if odd := odd_character(lines[near - 1]):
            return BadInput(f"{problem}; line {near} has {odd}", place=place, remedy=f"type line {near} again")
    return BadInput(problem, place=place, remedy="correct that line; a value that begins with a symbol needs quotes")
