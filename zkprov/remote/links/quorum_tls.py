"""Asks a running server at its election port whether it would talk to a server that starts with this host's files.

A server without TLS takes the first eight bytes for a server id. So only a server that has shown TLS gets that many.
"""

import contextlib
import socket

from .greeting import MAGIC

TYPE_CHECKING = False
if TYPE_CHECKING:
    import ssl
    from typing import Callable


BROKEN_RECORD = b"\x17\x03\x03\x00\x01\x00"
"""Data before any handshake, which a server with TLS answers with an alert."""
ALERT = b"\x15"
MODE_BYTES = 5
"""By so many bytes, ZooKeeper tells TLS from plain text."""
CLOSES_WITHIN_S = 0.2
PARTIAL_CHAIN = 0x80000
"""OpenSSL's flag with which each certificate of a trust store counts, as in Java."""
REJECTIONS = ("CERTIFICATE_UNKNOWN", "BAD_CERTIFICATE", "UNKNOWN_CA", "CERTIFICATE_EXPIRED", "CERTIFICATE_REQUIRED")


def try_plain_text(connection: socket.socket) -> str:
    """A server that demands TLS closes the connection, and any other waits for more."""
    connection.sendall(MAGIC[:MODE_BYTES])
    connection.settimeout(CLOSES_WITHIN_S)
    try:
        connection.recv(1)
    except socket.timeout:
        return "open"
    except ConnectionError:
        pass
    return "runs with TLS only"


def try_tls(connect_and: "Callable[[Callable[[socket.socket], str]], str]", key_store: str, trust_store: str) -> str:
    """The stores are PEM files. Without them, only the use of TLS is tried."""
    outcome = connect_and(provoke_alert)
    if outcome != "open":
        return outcome
    try:
        context = context_of(key_store, trust_store)
    except (ImportError, OSError):
        return "certificates not tried"
    return connect_and(lambda connection: shake_hands(connection, context))


def provoke_alert(connection: socket.socket) -> str:
    """A server without TLS reads to the end, and then closes in order. So a reset without an alert shows neither mode."""
    try:
        connection.sendall(BROKEN_RECORD)
        # a quick server has already sent its alert, and has reset the connection
        with contextlib.suppress(OSError):
            connection.shutdown(socket.SHUT_WR)
        return "open" if connection.recv(1) == ALERT else "runs without TLS"
    except ConnectionError:
        return "reset"


def context_of(key_store: str, trust_store: str) -> "ssl.SSLContext":
    import ssl

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # the gate `certificates` compares the names, by ZooKeeper's rules
    context.check_hostname = False
    context.verify_flags |= PARTIAL_CHAIN
    with contextlib.suppress(ssl.SSLError):
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_verify_locations(trust_store)
    context.load_cert_chain(key_store, password=lambda: "")
    return context


def shake_hands(connection: socket.socket, context: "ssl.SSLContext") -> str:
    import ssl

    try:
        with context.wrap_socket(connection) as secured:
            # with TLS 1.3, the server rejects a certificate only after the handshake
            secured.sendall(MAGIC)
            secured.recv(1)
    except ssl.SSLError as error:
        reason = getattr(error, "reason", None) or ""
        if reason == "CERTIFICATE_VERIFY_FAILED":
            return "its certificate is not trusted"
        return "rejects the certificate" if reason.endswith(REJECTIONS) else "certificates not tried"
    except OSError:
        return "certificates not tried"
    return "open"
