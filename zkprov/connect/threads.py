"""Runs calls that may block in daemon threads, while an event loop waits for the results."""

from __future__ import annotations

import _thread
import asyncio
import contextlib
from collections import deque
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")

TURN_S = 0.05


async def in_thread(call: Callable[[], T], limit: asyncio.Semaphore) -> T:
    """The result of `call()`, which runs in a thread of its own. If this is cancelled, the thread ends by itself."""
    future, work = _future_of(call)
    async with limit:
        # `threading` would wait until the new thread runs, and all questions to all servers would wait with it.
        _thread.start_new_thread(work, ())
        return await future


class CallQueue:
    """Runs short calls of one event loop, one after the other in one thread.

    Many threads at once keep the interpreter's lock from each other, and from the loop. Reading the files of nine hosts
    on this machine took 17 ms of CPU time in nine threads, and 8 ms in one. If a call takes longer than `TURN_S` (a
    disk that hangs), another thread runs the others.
    """

    def __init__(self) -> None:
        self._waiting: deque[Callable[[], None]] = deque()
        self._watched = False

    async def read(self, call: Callable[[], T]) -> T:
        """The result of `call()`, when its turn has come."""
        future, work = _future_of(call)
        self._waiting.append(work)
        if not self._watched:
            self._watched = True
            loop = asyncio.get_running_loop()
            # not until all calls of this turn of the loop are in the queue
            loop.call_soon(self._start_thread, loop)
        return await future

    def _start_thread(self, loop: asyncio.AbstractEventLoop) -> None:
        """Start another thread, as long as calls are waiting."""
        self._watched = bool(self._waiting)
        if self._watched:
            _thread.start_new_thread(self._work, ())
            loop.call_later(TURN_S, self._start_thread, loop)

    def _work(self) -> None:
        while self._waiting:
            try:
                work = self._waiting.popleft()
            except IndexError:
                return  # another thread took the last call
            work()


def _future_of(call: Callable[[], T]) -> tuple[asyncio.Future[T], Callable[[], None]]:
    """A future for the result of `call`, and the function that runs it in any thread."""
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()

    def settle(set_outcome: Callable[[Any], None], outcome: object) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed, and its callers are gone
            loop.call_soon_threadsafe(lambda: None if future.done() else set_outcome(outcome))

    def work() -> None:
        try:
            result = call()
        except BaseException as error:
            settle(future.set_exception, error)
        else:
            settle(future.set_result, result)

    return future, work
