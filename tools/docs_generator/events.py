"""Makes the page about events, from the docstrings in `zkprov/engine/journal/event_kinds.py`."""

from __future__ import annotations

import re

import msgspec

from zkprov.engine.journal.event_kinds import BODY_OF_KIND, WritesCounted
from zkprov.ensemble.canary.numbers import Account

INTRODUCTION = """\
# Events

`--events FILE` writes one [JSON document](../schema/event.json) on each line. Each event has `time` (RFC 3339, UTC), `run`,
`step` (0 for the whole run), `kind` and `evidence`. An event leaves out the keys that do not apply to it.

The events of a wait are repeated, and say that `left_s` seconds remain of `of_s`. `progress` comes about once a second, and
the journal keeps one a minute for each phase.

| kind | meaning | keys of `evidence` |
|---|---|---|"""


def page() -> str:
    rows = []
    for kind, body in BODY_OF_KIND.items():
        fields = msgspec.structs.fields(Account if body is WritesCounted else body)
        keys = ", ".join(f"`{field.encode_name}`" for field in fields)
        rows.append(f"| `{kind}` | {_meaning(body.__doc__ or '')} | {keys} |")
    return "\n".join([INTRODUCTION, *rows])


def _meaning(docstring: str) -> str:
    """The first sentence, with the kinds of events in place of their classes."""
    sentence = re.split(r"(?<=\.)\s", docstring)[0]
    for kind, body in BODY_OF_KIND.items():
        sentence = sentence.replace(f"`{body.__name__}`", f"`{kind}`")
    return sentence
