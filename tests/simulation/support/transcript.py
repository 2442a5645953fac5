"""Keeps what a command prints. Tables and paragraphs are rendered only if the text is read, because rich is slow."""

from __future__ import annotations

import io
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from zkprov.reports.terminal import guarded


class Transcript:
    def __init__(self) -> None:
        self._stream = _new_stream()
        self._deferred: list[tuple[int, Callable[[], object]]] = []
        """Each with the number of bytes that were printed before it."""

    @contextmanager
    def recording(self) -> Iterator[None]:
        """Within this block stdout and stderr come here, and stdin is empty and no terminal."""
        with _redirected(self._stream):
            yield

    def defer(self, print_it: Callable[[], object]) -> None:
        self._deferred.append((self._stream.buffer.tell(), print_it))

    def text(self) -> str:
        printed = self._stream.buffer.getvalue()
        whole = _new_stream()
        done = 0
        with _redirected(whole):
            for position, print_it in self._deferred:
                whole.buffer.write(printed[done:position])
                done = position
                print_it()
        whole.buffer.write(printed[done:])
        return whole.buffer.getvalue().decode()


def _new_stream() -> io.TextIOWrapper[io.BytesIO]:
    return io.TextIOWrapper(io.BytesIO(), encoding="utf-8", write_through=True)


@contextmanager
def _redirected(stream: io.TextIOWrapper[io.BytesIO]) -> Iterator[None]:
    before = sys.stdin, sys.stdout, sys.stderr
    sys.stdin = io.StringIO()
    sys.stdout = stream
    sys.stderr = stream
    try:
        with guarded():
            yield
    finally:
        sys.stdin, sys.stdout, sys.stderr = before
