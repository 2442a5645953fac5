"""Insists on the answer of a host that a survey has shown to be alive, so that no plan takes its silence for "nothing".

A host that is dead in the survey is left to the gates. So is one that zkprov may not or cannot ask.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar

from zkprov.checks.copies.copy import was_read
from zkprov.model.errors import NotHealthyError, UnreachableError, ZkprovError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import IN_WORDS, Fact, FactOutcome, Survey

T = TypeVar("T")


def is_alive(survey: Survey, name: str) -> bool:
    """Whether the host has answered the survey, even if it has no server."""
    return was_read(survey.by_name(name))


def is_missed(survey: Survey, name: str, answer: Fact[Any] | ZkprovError) -> bool:
    """Whether a host that is alive has left this question without a result."""
    if isinstance(answer, UnreachableError):
        answer = Fact(name, FactOutcome(answer.outcome))
    return isinstance(answer, Fact) and answer.is_worth_repeating and is_alive(survey, name)


def ask_host(survey: Survey, name: str, ask: Callable[[], T]) -> T:
    """The result of `ask`, which is called again if the first answer is missed. Raises what `ask` raises."""
    try:
        return ask()
    except UnreachableError as error:
        if not is_missed(survey, name, error):
            raise
    return ask()


def ask_hosts(
    survey: Survey, hosts: Sequence[InventoryHost], ask: Callable[[Sequence[InventoryHost]], dict[str, Fact[T]]]
) -> dict[str, Fact[T]]:
    """Host → its answer. The hosts whose first answer is missed are asked again, and dead ones are not asked."""
    dead = {facts.name: facts.disk for facts in survey.servers if facts.shows_no_life and facts.disk.is_unanswered}
    answers = ask([host for host in hosts if host.name not in dead])
    for host in hosts:
        if disk := dead.get(host.name):
            answers[host.name] = Fact(disk.source, disk.outcome, detail=disk.detail)
    again = [host for host in hosts if is_missed(survey, host.name, answers[host.name])]
    return answers | ask(again) if again else answers


def required(survey: Survey, what: str, answers: Mapping[str, Fact[T]]) -> dict[str, T]:
    """Host → the value of its answer, if it has one. Raises `NotHealthyError` if an answer is missed."""
    for name, answer in answers.items():
        if is_missed(survey, name, answer):
            remedy = manual_step(f"repeat the command when {name} answers; -v shows each question")
            why = answer.detail or IN_WORDS[answer.outcome]
            raise NotHealthyError(f"cannot determine {what}: {why}", place=name, remedy=remedy)
    return {name: answer.value for name, answer in answers.items() if answer.value is not None}
