"""SASL for kazoo clients.

kazoo's own SASL needs another library, and reports a wrong password only at the first request.
"""

from __future__ import annotations

import secrets
import threading
from typing import TYPE_CHECKING

from kazoo.exceptions import AuthFailedError, ConnectionDropped
from kazoo.protocol.connection import ConnectionHandler
from kazoo.protocol.serialization import SASL

from zkprov.connect.digest_md5 import NOT_KNOWN, DigestMd5, Refused

if TYPE_CHECKING:
    import logging

    from kazoo.client import KazooClient

MECHANISM = "DIGEST-MD5"


class SaslConnection(ConnectionHandler):  # type: ignore[misc]  # kazoo has no types
    """`settled`: set when the first attempt has ended. `refused`: why an attempt failed, or empty."""

    def __init__(self, client: KazooClient, user: str, password: str, logger: logging.Logger) -> None:
        super().__init__(client, client._conn_retry.copy(), logger=logger, sasl_options={"mechanism": MECHANISM})
        self._user = user
        self._password = password
        self.settled = threading.Event()
        self.refused = ""

    def _authenticate_with_sasl(self, host: str, timeout: float) -> None:
        """Called by kazoo for each connection. Raises `AuthFailedError`, which ends the client."""
        exchange = DigestMd5(self._user, self._password, secrets.token_hex(16))
        message = b""
        xid = 0
        try:
            while not exchange.done:
                xid += 1
                self._submit(SASL(message), timeout, xid)
                header, buffer, offset = self._read_header(timeout)
                if header.err in NOT_KNOWN:
                    raise AuthFailedError(
                        f"the servers refuse the SASL user {self._user}: unknown, or a wrong password"
                    )
                if header.err or header.xid != xid:
                    raise ConnectionDropped(f"error {header.err} in SASL")
                challenge, _ = SASL.deserialize(buffer, offset)
                if challenge is None:
                    break
                message = exchange.answer(bytes(challenge))
        except (Refused, AuthFailedError) as error:
            self.refused = f"SASL: {error}" if isinstance(error, Refused) else str(error)
            self.settled.set()
            raise AuthFailedError(self.refused) from None
        self.settled.set()


def use_sasl(client: KazooClient, user: str, password: str, logger: logging.Logger) -> SaslConnection:
    """Make a client authenticate by SASL. Call this before the client is started."""
    connection = SaslConnection(client, user, password, logger)
    client._connection = connection
    return connection
