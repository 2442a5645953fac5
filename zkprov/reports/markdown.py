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
_MENTION = re.compile(r"(?<![^\W_])\\@(?=\w)")
"""GitHub notifies a user even if the `@` before the name is escaped."""
_ZERO_WIDTH_SPACE = "&#8203;"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(head) + " |", "|" + " --- |" * len(head)]
    return "\n".join((*lines, *("| " + " | ".join(inline(cell) for cell in row) + " |" for row in rows)))


def inline(text: str) -> str:
    escaped = MARKDOWN.sub(r"\\\1", printable(text)[:2000])
    return _MENTION.sub(rf"\g<0>{_ZERO_WIDTH_SPACE}", escaped)


def fenced(lines: Sequence[str], language: str = "text", most: int = MOST_LINES) -> str:
    """A block with the first `most` lines as they are. Its fence is longer than any in the lines, so
    nothing in them has a meaning.
    """
    printed = [printable(line) for line in lines[:most]]
    longest = max((len(run) for line in printed for run in re.findall("`+", line)), default=0)
    fence = "`" * max(3, longest + 1)
    return "\n".join((f"{fence}{language}", *printed, fence))
