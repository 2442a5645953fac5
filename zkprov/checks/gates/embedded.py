"""Forbids the stop of a server that runs inside an application, because the application would end with it.

`ok-to-stop` does not ask this rule: an operator who stops the application needs the answer of the quorum.
"""

from __future__ import annotations

from collections.abc import Iterable

from zkprov.checks.blocker import Blocker
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import ServerFacts

MOVE_OUT = "give ZooKeeper a process of its own: see `zkprov help start/adopt embedded-servers`"


def refuse_embedded(servers: Iterable[ServerFacts | None]) -> Blocker | None:
    evidence = tuple(f"{one.name} runs inside {one.application}" for one in servers if one and one.application)
    if not evidence:
        return None
    what = "zkprov does not stop an application that has the server inside"
    return Blocker(Rule.NONE, what, evidence, (manual_step(MOVE_OUT),), code=ExitCode.NOT_HEALTHY)
