"""Switches one of zkprov's rules off, to show that it is needed. The product itself has no such switch."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def without_rule(rule: str) -> Iterator[None]:
    assert not rule
    yield
