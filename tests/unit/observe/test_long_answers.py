"""Servers with very many names under `/`, or too busy to answer: what a survey takes of `mntr`, and what it leaves to them."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter

import pytest

from tests.real.driver import wait_for
from tests.support.peers import SRVR, TIMEOUT_S, Stubs, stubs
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import FactOutcome, ServerFacts
from zkprov.observe.long_answers import LONG, needed_of_mntr
from zkprov.observe.sessions import Sessions
from zkprov.observe.survey import take_survey
from zkprov.observe.target import Target

__all__ = ["stubs"]  # the fixture

HEAD = "zk_version\t3.9.5-1, built on x\nzk_server_state\tfollower\nzk_uptime\t9000\nzk_digest_mismatches_count\t4\n"
LINES = "".join(f"zk_avg_app-{n}_write_per_namespace\t18.0\n" for n in range(20_000))
LEADER = "zk_synced_followers\t2\nzk_synced_non_voting_followers\t0\nzk_synced_observers\t1\n"


class Busy:
    """Sends the lines for the names under `/` slowly. `whole`: answers to `mntr` that were read to their end."""

    def __init__(self, stubs: Stubs) -> None:
        self.asked: Counter[str] = Counter()
        self.whole = 0
        self.hangs = False
        self.at = stubs.listen(self.handle)

    async def handle(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        word = (await reader.read(4)).decode("latin-1")
        self.asked[word] += 1
        if word == "srvr":
            writer.write(SRVR)
        if word != "mntr":
            return
        while self.hangs:
            await asyncio.sleep(0.01)
        writer.write(HEAD.encode())
        for start in range(0, len(LINES), LONG):
            writer.write(LINES[start : start + LONG].encode())
            await writer.drain()
            await asyncio.sleep(0.05)
        writer.write(b"zk_last\t1\n")
        await writer.drain()
        writer.write_eof()
        # whoever had hung up before would have failed a write by now
        with contextlib.suppress(ConnectionError):
            await reader.read(1)
        self.whole += 1


def look(at: HostPort, sessions: Sessions | None, timeout_s: float = TIMEOUT_S) -> ServerFacts:
    (server,) = take_survey(
        [Target("zk1", at)], ensemble="t", timeout_s=timeout_s, sessions=sessions, want_sessions=False, words=("mntr",)
    ).servers
    return server


def test_the_beginning_of_a_long_mntr_is_enough_and_the_rest_is_read_to_its_end(stubs: Stubs) -> None:
    busy = Busy(stubs)
    with Sessions() as sessions:
        found = [look(busy.at, sessions).mntr for _ in range(3)]
    assert [(f.value or {}).get("zk_digest_mismatches_count") for f in found] == ["4"] * 3
    assert not any("per_namespace" in key for key in found[0].value or {})
    assert busy.asked == {"srvr": 3, "mntr": 1}
    wait_for(lambda: busy.whole == 1, what="an answer that is read to its end")


def test_one_survey_reads_a_long_answer_to_its_end_too(stubs: Stubs) -> None:
    busy = Busy(stubs)
    assert look(busy.at, None).mntr.outcome is FactOutcome.OK
    wait_for(lambda: busy.whole == 1, what="an answer that is read to its end")


def test_a_server_that_has_not_answered_is_not_asked_again(stubs: Stubs) -> None:
    busy = Busy(stubs)
    busy.hangs = True
    with Sessions() as sessions:
        found = [look(busy.at, sessions, 0.3).mntr.outcome for _ in range(3)]
        assert (found, busy.asked["mntr"]) == ([FactOutcome.TIMEOUT] * 3, 1)
        busy.hangs = False
        assert look(busy.at, sessions).mntr.outcome is FactOutcome.OK


@pytest.mark.parametrize(
    ("state", "more", "enough"),
    [("follower", "", True), ("leader", "", False), ("leader", LEADER, True), ("observer", "", True)],
)
def test_a_long_mntr_is_reduced_to_the_needed_lines(state: str, more: str, enough: bool) -> None:
    text = HEAD.replace("follower", state) + more + LINES[:1000]
    assert bool(needed_of_mntr(text.encode())) is enough
    assert not needed_of_mntr(text.replace("zk_digest", "zk_other").encode())
