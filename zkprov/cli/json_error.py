"""Prints an error as a JSON document, so that `--output json` always gives one."""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from itertools import pairwise

from zkprov.reports.terminal import Guarded

_JOINED = re.compile(r"(?:--output=|-o)(.+)")


def error_document(problem: str, remedy: str, exit_code: int) -> None:
    """Print the error as a refusal, if JSON was requested and nothing is on stdout yet."""
    if not wants_json(sys.argv[1:]) or (isinstance(sys.stdout, Guarded) and sys.stdout.wrote):
        return
    from zkprov.cli.output import print_json
    from zkprov.plan.plan import Refusal
    from zkprov.reports.documents import ChangeDocument

    headline = "; ".join(line.strip() for line in problem.splitlines() if line.strip())
    following = tuple(("", line) for line in remedy.splitlines())
    print_json(ChangeDocument(refusal=Refusal("", headline, next=following, exit_code=exit_code)))


def wants_json(words: Sequence[str]) -> bool:
    """Whether the arguments request JSON. They are not parsed, because a parsing error may be what is printed."""
    options = list(words[: words.index("--")]) if "--" in words else list(words)
    given = []
    for before, word in pairwise(["", *options]):
        if before in ("-o", "--output"):
            given.append(word)
        elif joined := _JOINED.fullmatch(word):
            given.append(joined[1])
    return given[-1:] == ["json"]
