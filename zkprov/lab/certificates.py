"""The certificates of a lab with TLS: its own authority, one for all servers, and one for clients."""

from __future__ import annotations

import ssl
from pathlib import Path

from zkprov.connect.tls import context_of
from zkprov.lab.record import write_private
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.tls_mode import ClientFiles

SERVER = "server.pem"
CA = "ca.pem"
CERT = "client.pem"
KEY = "client.key"


def make(folder: Path, address: str = "127.0.0.1") -> str:
    """Write the certificates. Returns the client's subject as ZooKeeper has it (RFC 2253)."""
    import trustme
    from cryptography import x509

    folder.mkdir(mode=0o700, exist_ok=True)
    authority = trustme.CA()
    server = authority.issue_cert(address, "localhost")
    # own names, because Java escapes some characters of trustme's in its own way
    client = authority.issue_cert(
        "zkprov", common_name="zkprov", organization_name="zkprov", organization_unit_name="lab"
    )
    chain = b"".join(part.bytes() for part in server.cert_chain_pems)
    write_private(folder / SERVER, (_pkcs8(server.private_key_pem.bytes()) + chain).decode())
    write_private(folder / CA, authority.cert_pem.bytes().decode())
    write_private(folder / CERT, client.cert_chain_pems[0].bytes().decode())
    write_private(folder / KEY, _pkcs8(client.private_key_pem.bytes()).decode())
    return x509.load_pem_x509_certificate(client.cert_chain_pems[0].bytes()).subject.rfc4514_string()


def _pkcs8(pem: bytes) -> bytes:
    """The key in the only form that ZooKeeper reads from PEM."""
    from cryptography.hazmat.primitives import serialization

    key = serialization.load_pem_private_key(pem, None)
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def client_files(folder: Path) -> ClientFiles:
    return ClientFiles(str(folder / CA), str(folder / CERT), str(folder / KEY))


def context_for(host: InventoryHost) -> ssl.SSLContext | None:
    """The context for a client of this server; None if the server does not use TLS for clients."""
    if not host.posture.clients:
        return None
    return context_of(client_files(Path(host.trust_store).parent))
