"""Asks `mntr`, `conf` and `cons`, whose answers can be very long.

Each answer is read to its end, and a server gets only one question of each kind at a time.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable
from typing import TypeVar

from zkprov.connect.dial import Dialer, QuestionFailed
from zkprov.connect.shared_result import shared_result
from zkprov.model.cluster.server import HostPort
from zkprov.model.limits import MAX_ANSWER
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.four_letter_words import LAST_LINES, VALUE, parse_or_raise

T = TypeVar("T")

LONG = 64 * 1024
"""Bytes from which an answer counts as long. `mntr` has about 20 kB without the lines for names under `/`."""
USED_S = 10.0
"""How long a long `mntr` is reused: syncLimit × tickTime by default. A leader, too, counts a
silent follower for that long.
"""
REST_S = 60.0
SILENT_S = 10.0
"""Time limits for a whole answer, and between two pieces of it. If the server's host was reset, no more pieces come."""
END_S = 10.0
"""How long to wait for unfinished long answers at the end of a command."""
PAUSE_S = 0.02
"""Pause between two reads of the rest. If the reader woke for each piece, a busy server
would need three times as long.
"""
NEEDED = {"zk_uptime", "zk_digest_mismatches_count"}
NEEDED_OF_LEADER = NEEDED | {"zk_synced_followers", "zk_synced_non_voting_followers", "zk_synced_observers"}
LEFT_OUT = ("_per_namespace", "_sync_processor_")
"""The lines for names under `/`, and the counters for the gate `pace`, which stand still while an answer is reused."""


class _Answer:
    """One question that was sent.

    `reply`: the answer, or the beginning of a long `mntr` with everything that zkprov needs.
    """

    def __init__(self, dialer: Dialer, at: HostPort, word: str) -> None:
        self.asked = time.monotonic()
        self.sent = False
        self.size = 0
        self.reply: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()
        self.reading = asyncio.create_task(self._read(dialer, at, word))

    async def _read(self, dialer: Dialer, at: HostPort, word: str) -> None:
        """Send `word` and read the answer to its end."""
        try:
            async with asyncio.timeout(REST_S), dialer.connect(at) as (reader, writer):
                # exactly four bytes: if the server left one unread, it would reset the connection
                writer.write(word.encode("ascii"))
                self.sent = True
                received = b""
                while part := await asyncio.wait_for(reader.read(1 << 20), SILENT_S):
                    self.size += len(part)
                    if self.reply.done():
                        await asyncio.sleep(PAUSE_S)
                        continue
                    received += part
                    if len(received) > MAX_ANSWER:
                        raise QuestionFailed(FactOutcome.TOO_LARGE, f"more than {MAX_ANSWER} bytes")
                    is_long_mntr = word == "mntr" and len(received) > LONG
                    if is_long_mntr and (enough := needed_of_mntr(received)):
                        self.reply.set_result(enough)
                    if dialer.ends_late(at) and LAST_LINES[word].search(part):
                        break
                if not self.reply.done():
                    self.reply.set_result(received)
        except Exception as error:
            if not self.reply.done():
                self.reply.set_exception(error)


class LongAnswers:
    """The last answer of each server to each word. Use it on one event loop only.

    `mntr` has ten lines for each name directly under `/` that clients ever wrote and read: 6 MB
    for 25,000 names. ZooKeeper sends an answer in pieces of 8 kB, from one of the few threads
    that also serve clients. If the reader hangs up, the server logs an error with a stack trace
    for each piece that is left. Therefore a survey uses the beginning of a long answer, and the
    rest is read in the background.
    """

    def __init__(self) -> None:
        self._last: dict[tuple[HostPort, str], _Answer] = {}

    async def ask(self, dialer: Dialer, at: HostPort, word: str, parse: Callable[[str], T]) -> Fact[T]:
        """Like `four_letter_words.ask`. If the server is still sending its last answer to `word`,
        wait for the end of that first.
        """

        async def question() -> T:
            last = self._last.get((at, word))
            if last and not last.reading.done():
                await asyncio.wait({last.reading})
            answer = _Answer(dialer, at, word)
            self._last[at, word] = answer
            try:
                text = await shared_result(answer.reply)
            finally:
                if not answer.sent:
                    answer.reading.cancel()
            return parse_or_raise(word, text.decode("utf-8", "replace"), parse)

        return await dialer.fact(f"{word}@{at}", question)

    def recent_mntr(self, at: HostPort) -> str:
        """What zkprov needs of a long `mntr` that was requested less than `USED_S` ago; otherwise empty."""
        last = self._last.get((at, "mntr"))
        if last is None or last.size <= LONG or time.monotonic() - last.asked > USED_S or not last.reply.done():
            return ""
        return "" if last.reply.exception() else last.reply.result().decode("utf-8", "replace")

    async def end(self) -> None:
        """Wait up to `END_S` for the rest of long answers, and cancel all others."""
        reading = {a.reading: a.size > LONG for a in self._last.values() if not a.reading.done()}
        if long := [task for task, is_long in reading.items() if is_long]:
            await asyncio.wait(long, timeout=END_S)
        for task in reading:
            task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.gather(*reading, return_exceptions=True)
        self._last.clear()


def needed_of_mntr(received: bytes) -> bytes:
    """The lines of `mntr`, except those in `LEFT_OUT`; empty while a line that zkprov needs is missing."""
    text = received[: received.rfind(b"\n") + 1].decode("utf-8", "replace")
    values = dict(VALUE.findall(text))
    needed = NEEDED_OF_LEADER if values.get("zk_server_state") == "leader" else NEEDED
    if not text.startswith("zk_version\t") or not needed <= values.keys():
        return b""
    kept = [key for key in values if not any(part in key for part in LEFT_OUT)]
    return "".join(f"{key}\t{values[key]}\n" for key in kept).encode()
