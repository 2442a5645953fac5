"""Prints an error as a JSON document, so that `--output json` always gives one."""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from itertools import pairwise

from zkprov.model.rules import Rule
from zkprov.model.suggestion import manual_step
from zkprov.reports.terminal import Guarded

_OPTION = re.compile(r"--output|-[yvK]*o")
"""Also at the end of a group of short flags, as in `-yo json`."""
_JOINED = re.compile(r"(?:--output=|-[yvK]*o)(.+)")


def print_error_document(words: Sequence[str], problem: str, remedy_lines: Sequence[str], exit_code: int) -> None:
    """Print the error as a refusal, if JSON was requested and nothing is on stdout yet."""
    if not wants_json(words) or (isinstance(sys.stdout, Guarded) and sys.stdout.wrote):
        return
    from zkprov.cli.common.output import print_json
    from zkprov.plan.plan import Refusal
    from zkprov.reports.documents import ChangeDocument

    headline = "; ".join(line.strip() for line in problem.splitlines() if line.strip())
    next_steps = tuple(manual_step(line) for line in remedy_lines)
    print_json(ChangeDocument(refusal=Refusal(Rule.NONE, headline, next=next_steps, exit_code=exit_code)))


def wants_json(words: Sequence[str]) -> bool:
    return requested_output(words) == "json"


def requested_output(words: Sequence[str]) -> str | None:
    """The value of `--output`. The arguments are not parsed, because a parsing error may be what is printed."""
    options = list(words[: words.index("--")]) if "--" in words else list(words)
    values = []
    for before, word in pairwise(["", *options]):
        if _OPTION.fullmatch(before):
            values.append(word)
        elif joined := _JOINED.fullmatch(word):
            values.append(joined[1])
    return values[-1] if values else None
