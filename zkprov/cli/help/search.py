"""Searches the manual for `zkprov help WORD…`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from zkprov.cli.help.layout import wrapped
from zkprov.cli.help.manual import LINK, anchor, blocks_of
from zkprov.cli.help.pages import listed_pages

_ENDING = "(?:ions?|ing|e[sd]?|s)"
"""What a search ignores, so that `rotate` finds `rotating`."""
_FILLERS = frozenset({"a", "an", "the", "to", "of", "how", "do", "i", "my"})
MOST_SHOWN = 8


class Found(NamedTuple):
    """A section, and how well it matches: the number of searched words that it lacks, and where it has the others."""

    lacking: int
    in_heading: int
    in_text: int
    title: str
    command: str


def search(query: str) -> list[Found]:
    """The best sections with all words. If there is none, those with most words, of which one is in the heading."""
    words = [word for word in re.findall(r"[^\W_]+", query.lower()) if word not in _FILLERS]
    stems = [re.sub(rf"(?<=\w{{3}}){_ENDING}$", "", word) for word in words]
    patterns = [re.compile(rf"(?<![a-z]){stem}{_ENDING}{{0,2}}(?![a-z])", re.IGNORECASE) for stem in stems]
    pages = [page for page in listed_pages() if not page.startswith("dev/")]
    sections = [section for page in pages for section in _sections(page, patterns) if section.in_text]
    found = [one for one in sections if not one.lacking] or [one for one in sections if one.in_heading]
    return sorted(found, key=lambda one: (one.lacking, -one.in_heading, -one.in_text))[:MOST_SHOWN]


def found_text(found: list[Found], width: int) -> str:
    """Each section's title, and the command that shows it."""
    lines = [f"{wrapped(one.title, width, '', '')}\n    {one.command}" for one in found]
    note = "No section has all of these words. These have some:\n\n" if found[0].lacking else ""
    return note + "\n".join(lines)


def _sections(page: str, patterns: list[re.Pattern[str]]) -> Iterator[Found]:
    """A word of the page's title counts for each section, and twice for the beginning of the page."""
    sections: list[list[str]] = []
    for block in blocks_of(page):
        if block.startswith("#"):
            sections.append([])
        sections[-1].append(LINK.sub(r"\1", block).lstrip("# "))
    title = sections[0][0]
    for blocks in sections:
        heading, text = blocks[0], " ".join(blocks)
        lacking = sum(not pattern.search(f"{title} {text}") for pattern in patterns)
        in_heading = sum(bool(pattern.search(heading)) for pattern in patterns)
        in_text = sum(len(pattern.findall(text)) for pattern in patterns)
        if heading == title:
            yield Found(lacking, 2 * in_heading, in_text, title, f"zkprov help {page}")
        else:
            yield Found(lacking, in_heading, in_text, f"{title} > {heading}", f"zkprov help {page} {anchor(heading)}")
