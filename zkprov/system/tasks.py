"""Runs work side by side.

This is passed in, so that a simulation can run the same work in one thread.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from typing import Protocol, TypeVar

Item = TypeVar("Item")
Answer = TypeVar("Answer")

MOST_AT_ONCE = 32


class Tasks(Protocol):
    def pool(self, size: int) -> Executor:
        """Runs up to `size` calls at the same time. The end of its `with` block waits for all, except after Ctrl-C."""

    def start(self, work: Callable[[], object], name: str, wait_s: float = 0.0) -> None:
        """Start work that ends by itself, and wait up to `wait_s` seconds for it. zkprov may exit while it runs."""

    def repeat(self, work: Callable[[], object], name: str, every_s: float, until: threading.Event) -> None:
        """Call `work` in the background after every `every_s` seconds, until the event is set."""


class _Pool(ThreadPoolExecutor):
    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        is_interrupted = error_type is KeyboardInterrupt
        self.shutdown(wait=not is_interrupted, cancel_futures=is_interrupted)


class Threads:
    """Runs each piece of work in a thread."""

    def pool(self, size: int) -> Executor:
        return _Pool(size)

    def start(self, work: Callable[[], object], name: str, wait_s: float = 0.0) -> None:
        thread = threading.Thread(target=work, daemon=True, name=name)
        thread.start()
        if wait_s:
            thread.join(wait_s)

    def repeat(self, work: Callable[[], object], name: str, every_s: float, until: threading.Event) -> None:
        def loop() -> None:
            while not until.wait(every_s):
                work()

        self.start(loop, name)


THREADS = Threads()


def at_once(
    tasks: Tasks, ask: Callable[[Item], Answer], items: Sequence[Item], *, most: int = MOST_AT_ONCE
) -> list[Answer]:
    """The answers for `items`, in their order, from up to `most` calls at a time.

    If calls raise exceptions, the first is raised when the calls that have begun have ended.
    """
    if not items:
        return []
    with tasks.pool(min(most, len(items))) as pool:
        return list(pool.map(ask, items))
