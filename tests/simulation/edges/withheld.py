"""What zkprov gets in place of an answer that is withheld."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from tests.simulation.support.process import Process
from tests.simulation.world.withholding import LATE_S, Way
from zkprov.model.errors import UnreachableError
from zkprov.model.survey.facts import IN_WORDS, Fact, FactOutcome

PROGRAM_LIMIT_S = 10.0
"""For so long zkprov waits for a program on a host."""
OUTCOMES = {Way.LOST: FactOutcome.TIMEOUT, Way.FAILING: FactOutcome.TRUNCATED}
TAKES_S = {Way.LATE: LATE_S, Way.LOST: PROGRAM_LIMIT_S, Way.FAILING: 0.0}


def in_survey(fact: Fact[Any], way: Way | None) -> Fact[Any]:
    """It takes no time, because the survey waits for all answers at once."""
    if way is None:
        return fact
    return replace(fact, at=LATE_S) if way is Way.LATE else Fact(fact.source, OUTCOMES[way])


def program_error(process: Process, question: str, name: str) -> UnreachableError | None:
    """Waits for the answer of a program on a host. Returns the error that takes its place, or None if it arrives."""
    way = process.world.answers.ask(question, name)
    if way is None:
        return None
    process.spend(TAKES_S[way])
    if way is Way.LATE:
        return None
    return UnreachableError(IN_WORDS[OUTCOMES[way]], outcome=OUTCOMES[way].value, place=name)
