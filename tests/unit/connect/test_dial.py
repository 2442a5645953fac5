"""The connections of a survey: an abandoned name lookup leaves no traceback."""

from __future__ import annotations

import asyncio
import gc
import socket
import time
from typing import Any

import pytest

from zkprov.connect.dial import Dialer
from zkprov.model.cluster.server import HostPort


def test_a_name_that_is_not_resolved_in_time_leaves_no_traceback(monkeypatch: pytest.MonkeyPatch) -> None:
    """Server lines of containers have names that this machine does not know, and a name server may take long to say so."""
    mistakes: list[dict[str, Any]] = []
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: time.sleep(0.3))

    async def ask() -> None:
        asyncio.get_running_loop().set_exception_handler(lambda _, context: mistakes.append(context))
        dialer = Dialer(0.1)
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.01):
                await dialer.resolve(HostPort("zk-0.zk-headless", 2181))
        await asyncio.sleep(0.5)
        del dialer
        gc.collect()

    asyncio.run(ask())
    assert mistakes == []
