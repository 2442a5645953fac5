"""Markdown for GitHub and GitLab.

Texts from servers and people are escaped, so that a name cannot become a link,
or an image that is fetched.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from zkprov.model.text.printable import printable

MOST_LINES = 60
MARKDOWN = re.compile(r"([\\`*_\[\]<>|~#&$@]|:(?=//)|(?<=[wW]{3})\.)")
"""Characters that have a meaning in GitHub's Markdown within a line."""


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(head) + " |", "|" + " --- |" * len(head)]
    return "\n".join((*lines, *("| " + " | ".join(inline(cell) for cell in row) + " |" for row in rows)))


def inline(text: str) -> str:
    return MARKDOWN.sub(r"\\\1", printable(text)[:2000])


def fenced(lines: Sequence[str]) -> str:
    """A block with the lines as they are. Its fence is longer than any in the lines, so
    nothing in them has a meaning.
    """
    printed = [printable(line) for line in lines[:MOST_LINES]]
    longest = max((len(run) for line in printed for run in re.findall("`+", line)), default=0)
    fence = "`" * max(3, longest + 1)
    return "\n".join((f"{fence}text", *printed, fence))
