"""Replies to a batch of questions, in whatever pieces they arrive."""

from __future__ import annotations

import asyncio
import struct
from unittest.mock import Mock

import pytest

from zkprov.model.cluster.server import HostPort
from zkprov.observe import znode_stats
from zkprov.observe.session import PING_XID
from zkprov.observe.znode_stats import BATCH_XID, BatchSession, Reply


def frame(body: bytes, error: int = 0, xid: int = BATCH_XID) -> bytes:
    return struct.pack(">iiqi", 16 + len(body), xid, 7, error) + body


def replies_in(stream: bytes, questions: int, piece: int) -> list[Reply]:
    async def ask() -> list[Reply]:
        session = BatchSession(HostPort("zk1", 2181), 10)
        reader = asyncio.StreamReader()
        session._writer = Mock()
        asked = asyncio.create_task(session.ask_all([b""] * questions))
        receiving = asyncio.create_task(session._receive(reader, 10))
        for at in range(0, len(stream), piece):
            await asyncio.sleep(0)
            reader.feed_data(stream[at : at + piece])
        found = await asked
        receiving.cancel()
        return found

    return asyncio.run(ask())


@pytest.mark.parametrize("piece", [17, 4096, 10**6])
def test_short_and_long_replies_keep_their_order(piece: int) -> None:
    long = bytes(range(256)) * 800
    stream = frame(b"one") + frame(b"", xid=PING_XID) + frame(long) + frame(b"", -101)
    assert replies_in(stream, 3, piece) == [(0, b"one"), (0, long), (-101, b"")]


def test_a_reply_that_is_too_long_is_dropped_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(znode_stats, "MOST_BYTES", 100_000)
    assert replies_in(frame(bytes(300_000)) + frame(b"next"), 2, 4096) == [(0, None), (0, b"next")]
