"""zkprov's `Tasks` without threads: work that would run side by side runs one piece after the other."""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Executor, Future
from functools import partial
from typing import Any


class SequentialTasks:
    def pool(self, size: int) -> Executor:
        return _Pool()

    def start(self, work: Callable[[], object], name: str, wait_s: float = 0.0) -> None:
        work()

    def repeat(self, work: Callable[[], object], name: str, every_s: float, until: threading.Event) -> None:
        """The caller's own work is never interrupted, so it has ended before the first repetition."""


class _Pool(Executor):
    """A call runs when its result is first asked for, or at the end of the pool.

    So in a handover the leader is stopped before its vote is given back, as it is on real hosts.
    """

    def __init__(self) -> None:
        self._calls: list[_Call] = []

    def submit(self, work: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        self._calls.append(_Call(partial(work, *args, **kwargs)))
        return self._calls[-1]

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        for call in self._calls:
            call.run()


class _Call(Future[Any]):
    def __init__(self, work: Callable[[], Any]) -> None:
        super().__init__()
        self._work = work

    def run(self) -> None:
        if self.done():
            return
        try:
            self.set_result(self._work())
        except BaseException as error:  # as in a thread of a pool; `result` raises it again
            self.set_exception(error)

    def result(self, timeout: float | None = None) -> Any:
        self.run()
        return super().result()

    def add_done_callback(self, fn: Callable[[Future[Any]], object]) -> None:
        self.run()
        super().add_done_callback(fn)

    def cancel(self) -> bool:
        """A real pool with enough threads has started every call."""
        return False
