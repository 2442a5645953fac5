"""Measures whether a server that has counted digest mismatches still counts them.

A server compares its data with the leader's digest after every transaction (`DataTree.compareDigest`), also after the one that opens a
session (`PrepRequestProcessor.pRequest2Txn`, 3.6 to 3.9). So the count grows for as long as the data differs. It never falls.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import TypeVar

from zkprov.connect.dial import Dialer, Unanswered
from zkprov.model.facts import MISMATCHES, Fact, Outcome
from zkprov.model.server import HostPort
from zkprov.observe.four_letter_words import ask, parse_mntr, parse_srvr
from zkprov.observe.sessions import Sessions

T = TypeVar("T")


def mismatches_in(mntr: Mapping[str, str]) -> int | None:
    """None if `mntr` has no such number. With the metrics provider for Prometheus, it has a decimal point."""
    count = re.fullmatch(r"([0-9]{1,18})(\.0)?", mntr.get(MISMATCHES, "").strip())
    return int(count[1]) if count else None


async def new_mismatches(sessions: Sessions, dialer: Dialer, at: HostPort, counted: int) -> Fact[int]:
    """By how much the count has grown from `counted` after a new transaction. ABSENT if the server has applied none."""

    async def answer(word: str, parse: Callable[[str], T]) -> T:
        fact = await ask(dialer, at, word, parse)
        if fact.value is None:
            raise Unanswered(fact.outcome, fact.detail)
        return fact.value

    async def measure() -> int:
        before = await answer("srvr", parse_srvr)
        await sessions.open_anew(at, dialer)
        after = await answer("srvr", parse_srvr)
        count = mismatches_in(await answer("mntr", parse_mntr))
        if after.zxid == before.zxid or count is None:
            # with localSessionsEnabled, a session is no transaction
            raise Unanswered(Outcome.ABSENT, "no transaction was compared")
        if count < counted:
            raise Unanswered(Outcome.NOT_SERVING, "the server has restarted")
        return count - counted

    return await dialer.fact(f"mismatches@{at}", measure)
