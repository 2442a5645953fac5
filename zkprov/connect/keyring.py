"""Holds zkprov's passwords for servers, and decides which addresses get them.

A configuration, a znode or an answer can name any address, and a digest password travels in clear. So code that
opens a session takes a `Keyring`, never a password.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, NamedTuple

from zkprov.connect.digest_md5 import DigestMd5
from zkprov.model.cluster.server import HostPort

if TYPE_CHECKING:
    from zkprov.connect.kerberos import Gssapi, Kerberos


class Credentials(NamedTuple):
    """What one server gets. `auth`: (scheme, credential). `sasl`: (user, password).

    `former_auth`: is sent after `auth`, for the servers that still have the former password
    """

    auth: tuple[str, str] | None = None
    sasl: tuple[str, str] | None = None
    kerberos: Kerberos | None = None
    former_auth: tuple[str, str] | None = None

    @property
    def auths(self) -> list[tuple[str, str]]:
        return [auth for auth in (self.auth, self.former_auth) if auth]

    @property
    def uses_sasl(self) -> bool:
        return self.sasl is not None or self.kerberos is not None

    def begin_sasl(self, at: HostPort) -> DigestMd5 | Gssapi | None:
        """The exchange with the server at `at`; None without SASL. With Kerberos, this may wait, and raise `Refused`."""
        if self.kerberos is not None:
            return self.kerberos.begin(at)
        return DigestMd5(*self.sasl, secrets.token_hex(16)) if self.sasl else None

    def __repr__(self) -> str:
        # a traceback may print values
        return "Credentials(hidden)"


ANONYMOUS = Credentials()


class Keyring:
    """Credentials, and the addresses that may get them. `is_listed`: whether the operator has named an address."""

    def __init__(self, credentials: Credentials, is_listed: Callable[[HostPort], bool]) -> None:
        self._credentials = credentials
        self._is_listed = is_listed

    @classmethod
    def for_addresses(cls, addresses: Iterable[HostPort], credentials: Credentials) -> Keyring:
        return cls(credentials, frozenset(addresses).__contains__)

    def credentials_for(self, at: HostPort) -> Credentials:
        """What the server at `at` gets. This is the only way to the passwords."""
        return self._credentials if self._is_listed(at) else ANONYMOUS

    def withholds_from(self, at: HostPort) -> bool:
        """Whether there are credentials, but not for this address."""
        return self.credentials_for(at) != self._credentials


NO_KEYS = Keyring.for_addresses((), ANONYMOUS)
"""For sessions without credentials, which may go to any address."""
