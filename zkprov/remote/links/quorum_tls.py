"""Asks a running server at its election port whether it would talk to a server that starts with this host's files.

A server without TLS takes the first eight bytes for a server id. So only a server that has shown TLS gets that many.
"""

import contextlib
import socket
import time

from ..files.safe_files import open_file
from ..process.working_folder import working_folder
from ..stores.content import Content, NotOpened
from ..stores.opening import load_key_pair, open_store
from ..stores.pem import certificates_text
from ..stores.settings import QUORUM_KEYS, QUORUM_TRUST, StoreSettings, flags_of_server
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
NO_CHECK_TIME = 0x200000
"""OpenSSL's flag with which a certificate is valid at any time."""
REJECTIONS = ("CERTIFICATE_UNKNOWN", "BAD_CERTIFICATE", "UNKNOWN_CA", "CERTIFICATE_EXPIRED", "CERTIFICATE_REQUIRED")
MOST_STORE_BYTES = 1_000_000
NOT_TRUSTED = "its certificate is not trusted"
REJECTS = "rejects the certificate"
EXPIRED = "its certificate has expired"
NOT_YET_VALID = "its certificate is not valid yet"
CA_NOT_VALID = "its CA is not valid"


class Contexts:
    """All show this host's certificate.

    `verifying` has its trust store, `timeless` has it too but ignores dates, and `trusting` accepts every server.
    """

    def __init__(self, keys: Content, password: str, trusted: str) -> None:
        self.verifying = context_of(keys, password, trusted)
        self.timeless = context_of(keys, password, trusted, NO_CHECK_TIME)
        self.trusting = context_of(keys, password, trusted=None)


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


def try_tls(connect_and: "Callable[[Callable[[socket.socket], str]], str]", contexts: "Contexts | None") -> str:
    """Without `contexts`, only the use of TLS is tried."""
    outcome = connect_and(provoke_alert)
    if outcome != "open":
        return outcome
    if contexts is None:
        return "certificates not tried"
    outcome = connect_and(lambda connection: shake_hands(connection, contexts.verifying))
    if outcome != NOT_TRUSTED:
        return outcome
    outcome = connect_and(lambda connection: shake_hands(connection, contexts.timeless))
    if outcome != NOT_TRUSTED:
        return CA_NOT_VALID if outcome == "open" else outcome
    # if both ends reject each other, a change of the CA lacks its first stage
    is_mutual = connect_and(lambda connection: shake_hands(connection, contexts.trusting)) == REJECTS
    return REJECTS if is_mutual else NOT_TRUSTED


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


def contexts_of(settings: "dict[str, str]", pid: int, folder: str) -> "Contexts | None":
    """None if a store does not open. `pid`: of the server whose flags may have more settings."""
    flags = flags_of_server(pid)
    folder = working_folder(pid, folder)
    key_store = StoreSettings(QUORUM_KEYS, settings, flags, folder)
    trust_store = StoreSettings(QUORUM_TRUST, settings, flags, folder)
    try:
        keys = content_of(key_store)
        password = key_store.read_password()
        trusted = certificates_text(content_of(trust_store))
        return Contexts(keys, password, trusted)
    except (ImportError, OSError, ValueError, NotOpened):
        return None


def content_of(store: StoreSettings) -> Content:
    with open_file(store.path) as file:
        return open_store(file.read(MOST_STORE_BYTES), store.type, store.read_password(), store.has_keys)


def context_of(keys: Content, password: str, trusted: "str | None", flags: int = 0) -> "ssl.SSLContext":
    """`trusted`: certificates as PEM; None to accept every server."""
    import ssl

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # the gate `certificates` compares the names, by ZooKeeper's rules
    context.check_hostname = False
    context.verify_flags |= PARTIAL_CHAIN | flags
    with contextlib.suppress(ssl.SSLError):
        context.set_ciphers("DEFAULT:@SECLEVEL=0")
    if trusted is None:
        context.verify_mode = ssl.CERT_NONE
    else:
        context.load_verify_locations(cadata=trusted)
    load_key_pair(context, keys, password)
    return context


def shake_hands(connection: socket.socket, context: "ssl.SSLContext") -> str:
    import ssl

    try:
        with context.wrap_socket(connection) as secured:
            shown = secured.getpeercert()
            # with TLS 1.3, the server rejects a certificate only after the handshake
            secured.sendall(MAGIC)
            secured.recv(1)
    except ssl.SSLError as error:
        reason = getattr(error, "reason", None) or ""
        if reason == "CERTIFICATE_VERIFY_FAILED":
            return NOT_TRUSTED
        return REJECTS if reason.endswith(REJECTIONS) else "certificates not tried"
    except OSError:
        return "certificates not tried"
    return judge_dates(str(shown["notBefore"]), str(shown["notAfter"])) if shown else "open"


def judge_dates(not_before: str, not_after: str) -> str:
    import ssl

    if time.time() > ssl.cert_time_to_seconds(not_after):
        return EXPIRED
    return NOT_YET_VALID if time.time() < ssl.cert_time_to_seconds(not_before) else "open"
