"""Reads the identity and the ledger of a simulated tree with zkprov's own readers, which are coroutines."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine
from functools import lru_cache
from typing import Any

from kazoo.protocol.states import ZnodeStat

from tests.simulation.world.tree import Tree
from zkprov.connect.dial import QuestionFailed
from zkprov.ensemble.acls import acl_of
from zkprov.model.survey.facts import FactOutcome, HistoryIdentity
from zkprov.model.survey.ledger_entries import LedgerEntries
from zkprov.observe import znodes


class TreeSession:
    """The part of `observe.session.Session` that the readers use."""

    def __init__(self, tree: Tree) -> None:
        self._tree = tree

    async def data(self, path: str) -> tuple[bytes, ZnodeStat] | None:
        znode = self._tree.get(path)
        return (znode.data, self._tree.stat(path)) if znode else None

    async def stat(self, path: str) -> ZnodeStat | None:
        return self._tree.stat(path) if self._tree.get(path) else None

    async def children(self, path: str) -> list[str] | None:
        return self._tree.children(path) if self._tree.get(path) else None

    async def acl(self, path: str) -> Any:
        znode = self._tree.get(path)
        return acl_of(znode.acl) if znode else None


def identity_of(tree: Tree) -> HistoryIdentity | FactOutcome:
    if "identity" not in tree.derived:
        tree.derived["identity"] = _read_identity(tree)
    return tree.derived["identity"]


def ledger_of(tree: Tree) -> LedgerEntries | FactOutcome:
    if "ledger" not in tree.derived:
        tree.derived["ledger"] = _read_ledger(tree)
    return tree.derived["ledger"]


# scenarios that begin alike pass through equal trees
@lru_cache(maxsize=4096)
def _read_identity(tree: Tree) -> Any:
    return _answer(znodes.read_identity(TreeSession(tree)))


@lru_cache(maxsize=4096)
def _read_ledger(tree: Tree) -> Any:
    return _answer(znodes.read_ledger(TreeSession(tree), []))


def _answer(reading: Coroutine[Any, Any, Any]) -> Any:
    loop = _EagerLoop()
    outer = asyncio._get_running_loop()
    asyncio._set_running_loop(loop)
    try:
        return loop.create_task(reading).result()
    except QuestionFailed as why:
        return why.outcome
    finally:
        asyncio._set_running_loop(outer)


class _EagerLoop(asyncio.AbstractEventLoop):
    """Runs each task to its end when it is created. That is enough for `gather`, because a tree answers at once.

    The usual loop opens a pair of sockets, and takes much longer.
    """

    def __init__(self) -> None:
        self._callbacks: deque[tuple[Callable[..., object], tuple[Any, ...]]] = deque()

    def get_debug(self) -> bool:
        return False

    def call_soon(self, callback: Callable[..., object], *args: Any, context: object = None) -> Any:
        self._callbacks.append((callback, args))

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task(self, coro: Any, **_: Any) -> Any:
        task = self.create_future()
        try:
            while True:
                self._complete(coro.send(None))
        except StopIteration as end:
            task.set_result(end.value)
        except Exception as error:
            task.set_exception(error)
        return task

    def _complete(self, awaited: asyncio.Future[Any]) -> None:
        while self._callbacks:
            callback, args = self._callbacks.popleft()
            callback(*args)
        assert awaited.done(), "a reader waits for something other than the tree"
