"""A client that records its reconfigs. Whether ZooKeeper accepts them is tested on real servers."""

from __future__ import annotations

from typing import Any


class EmptyAnswer:
    def ready(self) -> bool:
        return True

    def wait(self, timeout: float) -> None: ...

    def get(self, block: bool) -> None:
        return None


class RecordingClient:
    def __init__(self) -> None:
        self.asked: list[tuple[Any, ...]] = []

    def reconfig_async(self, *asked: Any) -> EmptyAnswer:
        self.asked.append(asked)
        return EmptyAnswer()
