"""An expensive set-up that the tests of one file share."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from typing import Generic, TypeVar

import pytest

T = TypeVar("T")


class SharedSetup(Generic[T]):
    """It is built for the first test that uses it, and again after a test has failed with it."""

    def __init__(self, build: Callable[[], AbstractContextManager[T]]) -> None:
        self._build = build
        self._built: T | None = None
        self._ending = ExitStack()

    @contextmanager
    def used_by(self, request: pytest.FixtureRequest) -> Iterator[T]:
        """For a fixture of one test. A test that passes must leave the set-up fit for the next one."""
        if self._built is None:
            self._built = self._ending.enter_context(self._build())
        failed_before = request.session.testsfailed
        yield self._built
        if request.session.testsfailed > failed_before:
            self.close()

    def close(self) -> None:
        self._built = None
        self._ending.close()
