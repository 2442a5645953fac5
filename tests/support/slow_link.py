"""A TCP relay on loopback that makes a server far away: every byte arrives later, in both directions."""

from __future__ import annotations

import asyncio
import contextlib

from tests.support.peers import Stubs
from zkprov.model.cluster.server import HostPort

ROUND_TRIP_S = 0.3


def far_away(stubs: Stubs, at: HostPort, round_trip_s: float = ROUND_TRIP_S) -> HostPort:
    """Where `at` is reached with this round trip. Only the first packets of TCP itself are not delayed: the kernel answers them."""

    async def carry(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        pieces: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def read() -> None:
            while piece := await reader.read(65536):
                pieces.put_nowait((loop.time() + round_trip_s / 2, piece))
            pieces.put_nowait((loop.time() + round_trip_s / 2, b""))

        reading = asyncio.create_task(read())
        try:
            while True:
                due, piece = await pieces.get()
                await asyncio.sleep(due - loop.time())
                if not piece:
                    break
                writer.write(piece)
                await writer.drain()
        finally:
            reading.cancel()
            with contextlib.suppress(OSError, RuntimeError):
                writer.write_eof()

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        there, back = await asyncio.open_connection(at.host, at.port)
        try:
            await asyncio.gather(carry(reader, back), carry(there, writer))
        finally:
            back.close()

    return stubs.listen(relay)
