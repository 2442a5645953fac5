"""Ports that pass connections on to servers, as a load balancer does."""

from __future__ import annotations

import asyncio
import contextlib
import random
import threading

from zkprov.model.cluster.server import HostPort


class Relay:
    """Passes each new connection on to one of `servers`, at random. Without any, it closes the connection."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.servers: list[HostPort] = []
        listening = asyncio.start_server(self._relay, "127.0.0.1", 0, backlog=2000)
        self._listener = asyncio.run_coroutine_threadsafe(listening, loop).result()
        self.address = HostPort("127.0.0.1", self._listener.sockets[0].getsockname()[1])

    async def _relay(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, IndexError):
            server = random.choice(self.servers)
            answers, requests = await asyncio.open_connection(server.host, server.port)
            await asyncio.gather(_copy(reader, requests), _copy(answers, writer))


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError):
        while piece := await reader.read(65536):
            writer.write(piece)


def relays(count: int) -> list[Relay]:
    """They last as long as this process."""
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return [Relay(loop) for _ in range(count)]
