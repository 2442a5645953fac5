"""Measures whether a server that has counted digest mismatches still counts them.

A server compares its data with the leader's digest after every transaction (`DataTree.compareDigest`),
also after the one that opens a session (`PrepRequestProcessor.pRequest2Txn`, 3.6 to 3.9). So the
count grows for as long as the data differs. It never falls.

The count also grows while a server applies the transactions that it missed during a sync, and it
serves already then. So growth counts only after the server has answered a `sync`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, Protocol, TypeVar

from zkprov.connect.dial import Dialer, QuestionFailed
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import MISMATCHES, Fact, FactOutcome
from zkprov.observe.four_letter_words import WHOLE, ask, parse_mntr, parse_srvr
from zkprov.observe.long_answers import LongAnswers
from zkprov.observe.session import Session

T = TypeVar("T")

ROUNDS = 3
"""The count must grow in so many rounds in a row. The first may still belong to a sync."""


def mismatches_in(mntr: Mapping[str, str]) -> int | None:
    """None if `mntr` has no such number."""
    count = mntr.get(MISMATCHES, "")
    return int(count) if WHOLE.fullmatch(count) else None


class _Sessions(Protocol):
    """What is needed of `observe.sessions.Sessions`."""

    long_answers: LongAnswers

    async def session(self, at: HostPort, dialer: Dialer) -> Session: ...
    async def commit_in_new_session(self, at: HostPort, dialer: Dialer) -> None: ...


class _Reading(NamedTuple):
    """A count, and a zxid that was read after it."""

    mismatches: int
    zxid: int


class MismatchGrowth:
    """Remembers what it has measured, so that a steady count costs no transaction in later surveys.

    Use it on the event loop of `sessions` only.
    """

    def __init__(self, sessions: _Sessions) -> None:
        self._sessions = sessions
        self._steady: dict[HostPort, int] = {}
        self._idle: dict[HostPort, _Reading] = {}

    async def measure(self, dialer: Dialer, at: HostPort, counted: int) -> Fact[int]:
        """By how much a new transaction raises the count, which was `counted`. ABSENT if the server has applied none."""
        return await dialer.fact(f"mismatches@{at}", lambda: self._growth(dialer, at, counted))

    async def _growth(self, dialer: Dialer, at: HostPort, counted: int) -> int:
        if self._steady.get(at) == counted:
            return 0
        growth = 0
        for _ in range(ROUNDS):
            growth = await self._growth_by_one_transaction(dialer, at, counted)
            if not growth:
                self._steady[at] = counted
                break
            session = await self._sessions.session(at, dialer)
            await session.sync()
            counted = await self._count(dialer, at)
        return growth

    async def _growth_by_one_transaction(self, dialer: Dialer, at: HostPort, counted: int) -> int:
        before = self._idle.pop(at, None)
        if before is None or before.mismatches != counted:
            before = _Reading(counted, await self._zxid(dialer, at))
        await self._sessions.commit_in_new_session(at, dialer)
        zxid = await self._zxid(dialer, at)
        count = await self._count(dialer, at)
        if count < counted:
            raise QuestionFailed(FactOutcome.NOT_SERVING, "the server has restarted")
        if zxid == before.zxid:
            # the server has refused the transaction, so wait for one until a later survey
            self._idle[at] = before
            raise QuestionFailed(FactOutcome.ABSENT, "no transaction was compared")
        return count - counted

    async def _zxid(self, dialer: Dialer, at: HostPort) -> int:
        return _value_of(await ask(dialer, at, "srvr", parse_srvr)).zxid

    async def _count(self, dialer: Dialer, at: HostPort) -> int:
        mntr = _value_of(await self._sessions.long_answers.ask(dialer, at, "mntr", parse_mntr))
        count = mismatches_in(mntr)
        if count is None:
            raise QuestionFailed(FactOutcome.ABSENT, "mntr has no count of mismatches")
        return count


def _value_of(fact: Fact[T]) -> T:
    if fact.value is None:
        raise QuestionFailed(fact.outcome, fact.detail)
    return fact.value
