"""Follows the members of an ensemble, as a client does that watches `/zookeeper/config`."""

from __future__ import annotations

import asyncio
import random
import re

from kazoo.protocol import serialization as wire

from zkprov.connect.dial import Dialer, Limits, QuestionFailed
from zkprov.connect.keyring import Credentials, Keyring
from zkprov.connect.tls import Tls, context_of
from zkprov.lab.busy.client import Client, Endpoint, LoadAccess, LoadSession
from zkprov.lab.busy.sizes import MOST_SESSIONS
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import FactOutcome
from zkprov.system.waiting import Deadline

CONFIG = "/zookeeper/config"
_CONNECT_S = 5.0
_SERVER = re.compile(r"^server\.(\d+)=(?:([^:;\n]+):[^;\n]*;(?:([^:;\n]+):)?(\d+)$)?", re.MULTILINE)
_ANY_ADDRESS = (None, "0.0.0.0")  # noqa: S104


class MemberEndpoints:
    """The client endpoints of the members, by id."""

    def __init__(self, access: LoadAccess) -> None:
        self._access = access
        self._tls = context_of(access.tls) if access.tls else None
        self._limits = Limits(sockets=2 * MOST_SESSIONS)
        self.endpoints = {server: access.endpoints[server] for server in access.members}

    async def connect(self, session: LoadSession, endpoint: Endpoint | None = None) -> Client:
        """Connect to `endpoint`, or to a random member. Raises `QuestionFailed`.

        Like ZooKeeper's clients, a session does not go back at once to the server that it has lost.
        """
        members = list(self.endpoints.values())
        others = [member for member in members if member != session.last_tried]
        endpoint = session.last_tried = endpoint or random.choice(others or members)  # noqa: S311
        at = HostPort(*endpoint)
        client = Client(endpoint, session, Keyring.for_addresses([at], Credentials(sasl=self._access.sasl)))
        tls = Tls(self._tls, frozenset([at])) if self._tls else None
        try:
            async with asyncio.timeout(_CONNECT_S):
                await client.open(Dialer(_CONNECT_S, tls, limits=self._limits))
        except TimeoutError:
            raise QuestionFailed(FactOutcome.TIMEOUT, f"{at} opened no session in time") from None
        return client

    async def connect_within(self, timeout_s: float, endpoint: Endpoint | None = None) -> Client:
        """Open a new session, with as many attempts as fit into `timeout_s`. Raises the last `QuestionFailed`."""
        deadline = Deadline(timeout_s)
        while True:
            try:
                return await self.connect(LoadSession(), endpoint)
            except QuestionFailed:
                if deadline.is_over:
                    raise
            await asyncio.sleep(0.1)

    async def read(self, client: Client, *, watch: bool = False) -> None:
        """Take the members from the ensemble's configuration."""
        await client.ask(wire.Sync(CONFIG))
        config, _ = await client.ask(wire.GetData(CONFIG, watch))
        self.endpoints = endpoints_in((config or b"").decode(), self._access) or self.endpoints


def endpoints_in(config: str, access: LoadAccess) -> dict[int, Endpoint]:
    """The client endpoints of the servers in a configuration.

    A static configuration names no client ports, and no configuration names the port for TLS. `access` has those.
    """
    endpoints = {}
    for line in _SERVER.finditer(config):
        server_id = int(line[1])
        address = line[2]
        client_address = line[3]
        port = line[4]
        if port and not access.tls:
            endpoints[server_id] = (address if client_address in _ANY_ADDRESS else client_address, int(port))
        elif server_id in access.endpoints:
            endpoints[server_id] = access.endpoints[server_id]
    return endpoints
