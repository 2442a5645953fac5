"""What a client with certain credentials may change."""

from __future__ import annotations

from zkprov.connect.kazoo_client import close, connect
from zkprov.connect.keyring import Credentials, Keyring
from zkprov.ensemble import acls
from zkprov.model.cluster.server import HostPort


def administered_znodes(at: HostPort, credentials: Credentials) -> list[str]:
    """Of the configuration and the whole ledger, the znodes whose ACL the client may set."""
    client = connect([at], Keyring.for_addresses([at], credentials))
    try:
        return [path for path in (acls.CONFIG, *acls.below(client, acls.LEDGER)) if acls.may_write(client, path)]
    finally:
        close(client)
