"""Draws the ids of plans, ensembles and processes.

The source of chance is passed in, so that a simulation can be repeated.
"""

from __future__ import annotations

import random
import uuid


class Ids:
    """`source`: by default, the operating system's."""

    def __init__(self, source: random.Random | None = None) -> None:
        self._source = source or random.SystemRandom()

    def token(self, size: int) -> str:
        """`size` random bytes, as twice as many hexadecimal digits."""
        return self._source.randbytes(size).hex()

    def uuid(self) -> str:
        return str(uuid.UUID(bytes=self._source.randbytes(16), version=4))


SYSTEM_IDS = Ids()
