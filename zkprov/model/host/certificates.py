"""Certificates, key stores and trust stores as found on a host. No value contains a private key."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from enum import StrEnum

import msgspec

from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.sasl import FIPS
from zkprov.model.security.tls_mode import SUPER_DN

LOCATIONS = {
    "quorum_keys": "ssl.quorum.keyStore.location",
    "quorum_trust": "ssl.quorum.trustStore.location",
    "client_keys": "ssl.keyStore.location",
    "client_trust": "ssl.trustStore.location",
}
"""Field of `Stores` → the setting that names its file."""


class Certificate(msgspec.Struct, frozen=True):
    """One certificate.

    `subject`, `issuer`: in the order of RFC 2253
    `not_before`, `not_after`: seconds since 1970
    `sha256`: fingerprint in hex
    `pem`: the complete certificate
    `names`, `addresses`: DNS names and IP addresses among its subject alternative names (SANs)
    """

    subject: str
    issuer: str
    not_before: int
    not_after: int
    sha256: str
    pem: str
    names: tuple[str, ...] = ()
    addresses: tuple[str, ...] = ()

    @property
    def sans(self) -> tuple[str, ...]:
        return (*self.names, *self.addresses)

    def covers(self, host: str) -> bool:
        """Whether a SAN matches `host`, a name or address from a server line.

        `*` matches one whole first label.
        """
        address = ip_in(host)
        if address is not None:
            return any(ip_in(a) == address for a in self.addresses)
        name = host.lower().removesuffix(".")
        first, dot, rest = name.partition(".")
        wildcard = f"*.{rest}" if first and dot and rest else name
        return any(san.lower().removesuffix(".") in (name, wildcard) for san in self.names)


def ip_in(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """The address that `text` is; None for a name."""
    try:
        address = ipaddress.ip_address(text.partition("%")[0])
    except ValueError:
        return None
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return mapped or address


ACCESS_SETTING_DEFAULTS = {
    "enforce.auth.enabled": "false",
    "enforce.auth.schemes": "",
    SUPER_DN: "",
    "portUnification": "false",
    "client.portUnification": "false",
    "ssl.clientAuth": "need",
    "ssl.quorum.clientAuth": "need",
}
"""Settings that, besides certificates, decide which clients get access, and ZooKeeper's defaults.

Authentication providers are not included, because they can have any name.
"""


class KeyForm(StrEnum):
    """Format of a private key, by the label of its PEM block.

    ZooKeeper accepts only PKCS#8. It also accepts encrypted PKCS#8 if it knows the password.
    """

    PKCS8 = "pkcs8"
    ENCRYPTED = "encrypted pkcs8"
    PKCS1 = "pkcs1"  # -----BEGIN RSA PRIVATE KEY-----
    SEC1 = "sec1"  # -----BEGIN EC PRIVATE KEY-----
    OTHER = "other"
    NONE = "none"
    NOT_PEM = "not PEM"  # a Java key store or PKCS#12, which zkprov does not open
    UNREAD = "unread"


class KeyStore(msgspec.Struct, frozen=True):
    """A file with a private key and its certificate chain, the server's own certificate first.

    `matches`: whether the key belongs to the first certificate; None if unknown, and `unmatched`
        may say why
    `damage`: what in the file is not valid PEM
    `problem`: why the file could not be read; all other fields are then unknown
    `missing`: whether there is no such file
    """

    path: str
    form: KeyForm = KeyForm.UNREAD
    matches: bool | None = None
    chain: tuple[Certificate, ...] = ()
    damage: str = ""
    problem: str = ""
    missing: bool = False
    unmatched: str = ""

    @property
    def pem_file(self) -> bool:
        """False for a Java key store or PKCS#12, which zkprov does not open."""
        return self.form is not KeyForm.NOT_PEM

    @property
    def leaf(self) -> Certificate | None:
        return self.chain[0] if self.chain else None

    @property
    def pem(self) -> str:
        return "".join(c.pem for c in self.chain)


class TrustStore(msgspec.Struct, frozen=True):
    """A file with CA certificates. For `damage`, `problem` and `missing`, see `KeyStore`."""

    path: str
    certificates: tuple[Certificate, ...] = ()
    pem_file: bool = True
    damage: str = ""
    problem: str = ""
    missing: bool = False


class Stores(msgspec.Struct, frozen=True):
    """The stores that a server's settings name; None if they name none."""

    quorum_keys: KeyStore | None = None
    quorum_trust: TrustStore | None = None
    client_keys: KeyStore | None = None
    client_trust: TrustStore | None = None


def quorum_tls(settings: Mapping[str, str]) -> bool:
    """Whether zoo.cfg turns on TLS between servers."""
    return settings.get("sslQuorum", "").strip().lower() == "true"


def client_tls(settings: Mapping[str, str]) -> bool:
    """Whether zoo.cfg opens a TLS port for clients."""
    return bool(settings.get("secureClientPort", "").strip())


def tls_settings(host: InventoryHost) -> dict[str, str]:
    """The TLS settings that the inventory gives a host; empty without TLS.

    The host's own settings override those of its TLS mode, which override its JVM flags.
    """
    settings = flags_of(host.jvm_flags).settings | host.posture_settings | host.settings
    named = ("sslQuorum", "secureClientPort", FIPS, *ACCESS_SETTING_DEFAULTS)
    return {key: value for key, value in settings.items() if value and (key.startswith("ssl.") or key in named)}
