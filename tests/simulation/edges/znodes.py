"""Reads the identity and the ledger of a simulated tree with zkprov's own readers, which are coroutines."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from functools import cache
from typing import Any

from kazoo.protocol.states import ZnodeStat

from tests.simulation.world.tree import Tree
from zkprov.connect.dial import Unanswered
from zkprov.ensemble.acls import acl_of
from zkprov.model.facts import Identity, Outcome
from zkprov.model.ledger_entries import LedgerEntries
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


def identity_of(tree: Tree) -> Identity | Outcome:
    if "identity" not in tree.derived:
        tree.derived["identity"] = _answer(znodes.read_identity(TreeSession(tree)))
    return tree.derived["identity"]


def ledger_of(tree: Tree) -> LedgerEntries | Outcome:
    if "ledger" not in tree.derived:
        tree.derived["ledger"] = _answer(znodes.read_ledger(TreeSession(tree), []))
    return tree.derived["ledger"]


def _answer(reading: Coroutine[Any, Any, Any]) -> Any:
    try:
        return _loop().run_until_complete(reading)
    except Unanswered as why:
        return why.outcome


@cache
def _loop() -> asyncio.AbstractEventLoop:
    return asyncio.new_event_loop()
