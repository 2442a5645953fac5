"""The line that carries a program and its request to `remote/worker.py`."""

from collections.abc import Mapping
from typing import TypedDict

class WorkerRequest(TypedDict):
    number: int
    program: str | None  # a module; None asks only for a sign of life
    arguments: Mapping[str, object]
    sources: dict[str, str]  # those that no earlier request had
    not_after: float  # in seconds since the worker's start
