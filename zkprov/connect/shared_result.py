"""Waits for work that continues after its caller has given up."""

from __future__ import annotations

import asyncio
from typing import TypeVar

T = TypeVar("T")


async def shared_result(work: asyncio.Future[T]) -> T:
    """Like `asyncio.shield`, which from Python 3.14 on prints a traceback if the work fails after the caller has left."""
    if not work.done():
        # without a reader of its exception, asyncio prints a traceback too
        work.add_done_callback(lambda done: done.cancelled() or done.exception())
        await asyncio.wait({work})
    return work.result()
