"""Finds the znodes that a path with `*` and `**` stands for. What cannot be read is noted, and the search continues."""

from __future__ import annotations

import asyncio
import zlib
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, NamedTuple, TypeVar

from zkprov.connect.dial import QuestionFailed
from zkprov.model.survey.facts import NO_RIGHT, FactOutcome
from zkprov.observe.session import Session

T = TypeVar("T")

MOST_CHILDREN = 30_000
"""A longer list of names may exceed the limit for one answer, which would end the session."""
MOST_DATA = 256 * 1024
"""The data of a larger znode is not read, for the same reason."""
DEEPEST = 6
"""How many names `**` stands for at most."""


class Most(NamedTuple):
    """How many znodes a `*` may stand for. Of more, a search takes a sample.

    `folders`: in the middle of a path, where each one takes several requests
    `members`: at its end
    """

    folders: int
    members: int


class ZnodeSearch:
    """Reads znodes through one session. Its methods raise `QuestionFailed` only if the session has ended."""

    def __init__(self, session: Session, most: Most) -> None:
        self._session = session
        self._most = most
        self.unread: dict[str, str] = {}
        """Path → why it could not be read."""
        self.folders: set[str] = set()
        """The znodes that the last `*` in the middle of a path stood for."""
        self.is_sample = False

    async def matching(self, pattern: str) -> list[str]:
        """The paths that `pattern` stands for. One that ends with a fixed name may not exist."""
        parts = pattern.strip("/").split("/")
        last_folder = max((depth for depth, part in enumerate(parts[:-1]) if part == "*"), default=-1)
        paths = [""]
        for depth, part in enumerate(parts):
            if part == "*":
                most = self._most.members if depth == len(parts) - 1 else self._most.folders
                paths = self._sampled(await self._children_of_all(paths), most)
            elif part == "**":
                paths = await self._parents_of(parts[depth + 1], paths)
            else:
                paths = [f"{path}/{part}" for path in paths]
            if depth == last_folder:
                self.folders.update(paths)
        return paths

    async def stat(self, path: str) -> Any | None:
        """kazoo's `ZnodeStat`; None if there is no such znode, or if it cannot be read."""
        return await self._read(self._session.stat, path)

    async def data(self, path: str, stat: Any) -> bytes:
        """The data of a znode that has this stat; empty if it is very large, or cannot be read."""
        if not 0 < stat.dataLength <= MOST_DATA:
            return b""
        try:
            znode = await self._session.data(path)
        except QuestionFailed:
            if not self._session.alive:
                raise
            return b""
        return znode[0] if znode else b""

    async def children(self, path: str) -> list[str]:
        """The sorted names below `path`; none if they cannot be read."""
        stat = await self.stat(path or "/")
        if stat is None or not stat.numChildren:
            return []
        if stat.numChildren > MOST_CHILDREN:
            self.unread[path or "/"] = f"it has {stat.numChildren:,} children, and zkprov lists up to {MOST_CHILDREN:,}"
            return []
        return await self._read(self._session.children, path or "/") or []

    async def _read(self, ask: Callable[[str], Awaitable[T | None]], path: str) -> T | None:
        try:
            return await ask(path)
        except QuestionFailed as reason:
            if not self._session.alive:
                raise
            is_denied = reason.outcome is FactOutcome.DENIED
            self.unread[path] = NO_RIGHT if is_denied else reason.detail.removeprefix(f"{path}: ")
            return None

    async def _children_of_all(self, paths: Sequence[str]) -> list[str]:
        names = await asyncio.gather(*map(self.children, paths))
        return [f"{path}/{name}" for path, each in zip(paths, names, strict=True) for name in each]

    async def _parents_of(self, name: str, roots: Sequence[str]) -> list[str]:
        """The znodes below `roots` that have a child `name`. Their other children are not searched."""
        parents = list[str]()
        level = self._sampled(await self._children_of_all(roots), self._most.folders)
        for _ in range(DEEPEST):
            below = await self._children_of_all(level)
            matches = {path.removesuffix(f"/{name}") for path in below if path.endswith(f"/{name}")}
            parents += sorted(matches)
            level = self._sampled(
                [path for path in below if path.rpartition("/")[0] not in matches], self._most.folders
            )
        return self._sampled(parents, self._most.folders)

    def _sampled(self, paths: list[str], most: int) -> list[str]:
        """All paths, or `most` of them. By their checksums, a sample covers all shards, and hardly changes."""
        if len(paths) <= most:
            return paths
        self.is_sample = True
        return sorted(paths, key=lambda path: zlib.crc32(path.encode(errors="replace")))[:most]
