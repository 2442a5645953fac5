"""A cache for parsed answers and files, because a run reads the same ones in every survey."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache, wraps
from typing import ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")

USUAL = 20_000
"""Characters. Longer texts are rare and would take the memory of many others, so they are not cached."""


def cached(read: Callable[P, T]) -> Callable[P, T]:
    """Cache the results of `read(text, …)`, but not its exceptions.

    A result must depend on the arguments only, and must be immutable.
    """
    read_cached = lru_cache(maxsize=1024)(read)

    @wraps(read)
    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        is_usual_size = len(args[0]) <= USUAL  # type: ignore[arg-type]
        return read_cached(*args, **kwargs) if is_usual_size else read(*args, **kwargs)  # type: ignore[arg-type]

    return call
