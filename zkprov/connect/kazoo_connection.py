"""Gives the requests of a kazoo client the numbers of `own_xids.py`."""

from __future__ import annotations

from kazoo.protocol.connection import ConnectionHandler

from zkprov.connect.own_xids import own_xid


class OwnConnection(ConnectionHandler):  # type: ignore[misc]  # kazoo has no types
    """kazoo assigns `_xid` before each request, and then sends what it reads there."""

    _assignments = 0

    @property
    def _xid(self) -> int:
        return own_xid(self._assignments)

    @_xid.setter
    def _xid(self, _ignored: int | None) -> None:
        self._assignments += 1
