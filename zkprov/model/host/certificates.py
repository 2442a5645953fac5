"""Certificates, key stores and trust stores as found on a host. No value contains a private key."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from enum import StrEnum

import msgspec

from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.sasl import FIPS, is_true
from zkprov.model.security.tls_mode import SUPER_DN

STORE_NAMES = {
    "quorum_keys": "ssl.quorum.keyStore",
    "quorum_trust": "ssl.quorum.trustStore",
    "client_keys": "ssl.keyStore",
    "client_trust": "ssl.trustStore",
}
"""Field of `Stores` → how the names of its settings begin."""
LOCATIONS = {field: f"{name}.location" for field, name in STORE_NAMES.items()}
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
    """Format of a private key, by the label of its PEM block. JKS and PKCS#12 stores have PKCS#8.

    ZooKeeper accepts only PKCS#8. It also accepts encrypted PKCS#8 if it knows the password.
    """

    PKCS8 = "pkcs8"
    ENCRYPTED = "encrypted pkcs8"
    PBES2 = "pbes2"  # encrypted in a way that only a newer Java reads
    PKCS1 = "pkcs1"  # -----BEGIN RSA PRIVATE KEY-----
    SEC1 = "sec1"  # -----BEGIN EC PRIVATE KEY-----
    OTHER = "other"
    NONE = "none"
    UNREAD = "unread"


class Lock(StrEnum):
    """Why the password in a server's settings does not open a store."""

    NO_PASSWORD = "no password"  # noqa: S105 - it may also be where zkprov does not look, such as JAVA_TOOL_OPTIONS
    WRONG_PASSWORD = "wrong password"  # noqa: S105
    WRONG_FLAG = "wrong flag"  # a flag of the running server; its next start may have other flags
    KEY_PASSWORD = "key password"  # noqa: S105 - the key has another password than the store
    NEEDLESS_PASSWORD = "needless password"  # noqa: S105 - ZooKeeper would decrypt a key that is not encrypted


class Store(msgspec.Struct, frozen=True, kw_only=True):
    """What is known of a key store or a trust store besides its content.

    `problem`: why the file could not be read; all other fields are then unknown
    `missing`: whether there is no such file
    `damage`: why ZooKeeper could not load it, whatever the password
    `lock`: why its password does not open it; its content is then unknown
    `unchecked`: why zkprov cannot open it, although ZooKeeper may; its content is then unknown
    `is_unanswered`: whether the `problem` is that the program which opens the store gave no result
    `changed_s`: when the file last changed, in seconds since 1970 by the host's clock; None if unknown
    `unwatched_s`: when it last changed behind a link, where a server that reloads its stores does not notice; 0 if never
    `is_newer`, `is_unwatched`: whether these times are after the start of the running server
    """

    problem: str = ""
    missing: bool = False
    damage: str = ""
    lock: Lock | None = None
    unchecked: str = ""
    is_unanswered: bool = False
    changed_s: float | None = None
    unwatched_s: float = 0.0
    is_newer: bool = False
    is_unwatched: bool = False


class KeyStore(Store, frozen=True):
    """A file with a private key and its certificate chain, the server's own certificate first.

    `matches`: whether the key belongs to the first certificate; None if unknown, and `unmatched`
        may say why
    """

    path: str
    form: KeyForm = KeyForm.UNREAD
    matches: bool | None = None
    chain: tuple[Certificate, ...] = ()
    unmatched: str = ""

    @property
    def leaf(self) -> Certificate | None:
        return self.chain[0] if self.chain else None


class TrustStore(Store, frozen=True):
    """A file with CA certificates."""

    path: str
    certificates: tuple[Certificate, ...] = ()


class Stores(msgspec.Struct, frozen=True):
    """The stores that a server's settings name; None if they name none."""

    quorum_keys: KeyStore | None = None
    quorum_trust: TrustStore | None = None
    client_keys: KeyStore | None = None
    client_trust: TrustStore | None = None

    @property
    def by_field(self) -> dict[str, KeyStore | TrustStore]:
        return {field: store for field, store in msgspec.structs.asdict(self).items() if store is not None}

    def loaded_at(self, loaded_s: float) -> Stores:
        """The stores with `is_newer`, for a server that has loaded them at this time."""
        newer = {
            field: msgspec.structs.replace(store, is_newer=True, is_unwatched=store.unwatched_s > loaded_s)
            for field, store in self.by_field.items()
            if store.changed_s is not None and store.changed_s > loaded_s
        }
        return msgspec.structs.replace(self, **newer)

    def used_with(self, settings: Mapping[str, str]) -> dict[str, KeyStore | TrustStore]:
        """`by_field`, without the stores that a server with these settings never opens."""
        for_servers = quorum_tls(settings) or is_true(settings, "portUnification")
        for_clients = client_tls(settings) or is_true(settings, "client.portUnification")
        stores = self.by_field.items()
        return {field: store for field, store in stores if (for_servers if _is_for_servers(field) else for_clients)}

    def outdated_with(self, settings: Mapping[str, str]) -> tuple[str, ...]:
        """The paths of the changed stores that a server with these settings loads only when it restarts."""
        paths = []
        for field, store in self.used_with(settings).items():
            reloads = is_true(settings, "sslQuorumReloadCertFiles" if _is_for_servers(field) else "client.certReload")
            if store.is_unwatched or (store.is_newer and not reloads):
                paths.append(store.path)
        return tuple(dict.fromkeys(paths))


def _is_for_servers(field: str) -> bool:
    return field.startswith("quorum_")


def quorum_tls(settings: Mapping[str, str]) -> bool:
    """Whether zoo.cfg turns on TLS between servers."""
    return is_true(settings, "sslQuorum")


def client_tls(settings: Mapping[str, str]) -> bool:
    """Whether zoo.cfg opens a TLS port for clients."""
    return bool(settings.get("secureClientPort", "").strip())


def of_stores(settings: Mapping[str, str]) -> dict[str, str]:
    """Those of the settings that give the location, the type or the password of a store."""
    return {key: value for key, value in settings.items() if key.rpartition(".")[0] in STORE_NAMES.values()}


def store_settings(host: InventoryHost) -> dict[str, str]:
    """The settings for stores that the inventory gives a host. They have real passwords, so they are never printed."""
    in_flags = dict(flag.removeprefix("-Dzookeeper.").partition("=")[::2] for flag in host.jvm_flags)
    return of_stores(in_flags | host.posture_settings | host.settings)


def tls_settings(host: InventoryHost) -> dict[str, str]:
    """The TLS settings that the inventory gives a host; empty without TLS.

    The host's own settings override those of its TLS mode, which override its JVM flags.
    """
    settings = flags_of(host.jvm_flags).settings | host.posture_settings | host.settings
    named = ("sslQuorum", "secureClientPort", FIPS, *ACCESS_SETTING_DEFAULTS)
    return {key: value for key, value in settings.items() if value and (key.startswith("ssl.") or key in named)}
