"""Opens the clients through which zkprov changes an ensemble."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING
from weakref import WeakSet

from zkprov.connect.keyring import Keyring
from zkprov.ensemble.servers.credentials import OwnCredentials
from zkprov.ensemble.servers.protocol import Servers
from zkprov.model.cluster.server import HostPort
from zkprov.model.security.acls import Identity

if TYPE_CHECKING:
    from kazoo.client import KazooClient


class ChangeClients:
    """`ensemble.clients`."""

    def __init__(self, servers: Servers, credentials: OwnCredentials) -> None:
        self._servers = servers
        self._credentials = credentials
        self._clients: WeakSet[KazooClient] = WeakSet()
        self._kept: dict[frozenset[HostPort], KazooClient] = {}
        """At most one client, by its endpoints."""

    def connect(self, endpoints: Sequence[HostPort], stop: threading.Event | None = None) -> KazooClient:
        """A client that is connected to any of `endpoints`. Raises like `connect.kazoo_client.connect`."""
        kept = self._kept.get(frozenset(endpoints))
        if kept is not None and kept.connected:
            self._kept.clear()
            return kept
        self.close()
        return self._connect(endpoints, self._credentials.for_changes(), stop)

    def keep(self, client: KazooClient, endpoints: Sequence[HostPort]) -> None:
        """Leave the client open for the next `connect` to the same endpoints. It must not own an ephemeral znode."""
        self.close()
        self._kept[frozenset(endpoints)] = client

    def close(self) -> None:
        """Close the client that was kept."""
        while self._kept:
            _, client = self._kept.popitem()
            self._servers.disconnect(client)

    def connect_as(self, identity: Identity, endpoints: Sequence[HostPort]) -> KazooClient:
        """Like `connect`, but authenticated only as `identity`, and by zkprov's certificate if it has one."""
        return self._connect(endpoints, self._credentials.for_identity(identity), stop=None)

    @contextlib.contextmanager
    def session_at(self, at: HostPort, keyring: Keyring | None = None) -> Iterator[KazooClient]:
        """A client that stays on one server. `keyring`: other credentials than those for changes."""
        client = self._servers.connect([at], keyring or self._credentials.for_changes(), None)
        try:
            yield client
        finally:
            self._servers.disconnect(client)

    def _connect(self, endpoints: Sequence[HostPort], keyring: Keyring, stop: threading.Event | None) -> KazooClient:
        client = self._servers.connect(endpoints, keyring, stop)
        self._clients.add(client)
        return client

    def use_endpoints(self, endpoints: Sequence[HostPort]) -> None:
        """Set where all clients reconnect to, because members come and go during a run."""
        for client in list(self._clients):
            self._servers.redirect(client, endpoints)
