"""Reads the commands of the quick start and of the creation of an ensemble, and says which test runs each block."""

from __future__ import annotations

import re
from enum import Enum
from pathlib import Path
from typing import NamedTuple

PAGE = Path(__file__).parents[2] / "docs/start/quick-start.md"
LAB_SCREEN = "<!-- screen: tour -->"
HOSTS_PAGE = Path(__file__).parents[2] / "docs/start/inventory.md"
HOSTS_HEADING = "Create an ensemble"
LEFT_OUT = ("…", "[…]")


class Place(Enum):
    """Where the commands of a block are tested."""

    LAB = "tests/real/test_quick_start.py"
    HOSTS = "tests/hosts/test_second_tour.py"
    NOWHERE = "no test"


class Block(NamedTuple):
    place: Place
    text: str


class Typed(NamedTuple):
    """A command of the page, and the lines of its output that the page shows, with single spaces."""

    command: str
    seen: tuple[str, ...]


def blocks(page: str) -> list[Block]:
    """All fenced blocks, also those with a language and those in a list."""
    all_blocks = []
    heading = ""
    above = ""
    lines = iter(page.splitlines())
    for line in lines:
        if line.startswith("## "):
            heading = line.removeprefix("## ")
        elif _is_fence(line):
            text = ""
            while not _is_fence(inner := next(lines)):
                text += inner + "\n"
            all_blocks.append(Block(_place(heading, above), text))
        above = line
    return all_blocks


def commands_for(place: Place, page: str) -> list[Typed]:
    """The commands that the test of that place runs, in the order of the page."""
    texts = [block.text for block in blocks(page) if block.place is place]
    assert texts and all(text.startswith("$ ") for text in texts), "a tested block has commands, and what they print"
    typed = []
    for part in re.split(r"^\$ ", "".join(texts), flags=re.MULTILINE)[1:]:
        command, *lines = part.splitlines()
        shown = [line for line in lines if line and line not in LEFT_OUT]
        typed.append(Typed(command, tuple(" ".join(line.split()) for line in shown)))
    return typed


def _is_fence(line: str) -> bool:
    return line.lstrip().startswith(("```", "~~~"))


def _place(heading: str, line_above: str) -> Place:
    if line_above == LAB_SCREEN:
        return Place.LAB
    return Place.HOSTS if heading == HOSTS_HEADING else Place.NOWHERE
