"""Interprets what was read from key and trust stores. A damaged store is a value, not an exception."""

from __future__ import annotations

import errno
import os
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from zkprov.model.host.certificates import LOCATIONS, Certificate, KeyForm, KeyStore, Stores, TrustStore, tls_settings
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.files import Files, LocalFiles, StoreFile

if TYPE_CHECKING:
    from cryptography import x509

_END = "-----END CERTIFICATE-----\n"


def stores_of(settings: Mapping[str, str], folder: Path, files: Files) -> Stores:
    """The stores that a server's settings name. Relative paths start at the folder of zoo.cfg."""
    named = {field: folder / settings[key] for field, key in LOCATIONS.items() if settings.get(key)}
    stores = {f: _store(path, files.store(path, keys=f.endswith("_keys")), f) for f, path in named.items()}
    return Stores(**stores)  # type: ignore[arg-type]


def wished_stores(host: InventoryHost, files: Files | None = None) -> Stores:
    """The stores that the inventory names for a future server."""
    return stores_of(tls_settings(host), Path(host.config_dir), files or LocalFiles())


def unread_stores(host: InventoryHost, why: str) -> Stores:
    """The stores that the inventory names, for a host that could not be asked."""
    wished = tls_settings(host)
    stores = {field: _kind(field)(wished[key], problem=why) for field, key in LOCATIONS.items() if key in wished}
    return Stores(**stores)  # type: ignore[arg-type]


def _kind(field: str) -> type[KeyStore | TrustStore]:
    return KeyStore if field.endswith("_keys") else TrustStore


def _store(path: Path, found: StoreFile, field: str) -> KeyStore | TrustStore:
    problem, missing = _problem(found)
    if problem:
        return _kind(field)(str(path), problem=problem, missing=missing)
    certificates, odd = certificates_of(found.pem)
    damage = found.damage or odd
    if _kind(field) is TrustStore:
        return TrustStore(str(path), certificates, found.key != KeyForm.NOT_PEM, damage)
    form = KeyForm(found.key) if found.key in set(KeyForm) else KeyForm.OTHER
    return KeyStore(str(path), form, found.matches, certificates, damage, unmatched=found.why)


def _problem(found: StoreFile) -> tuple[str, bool]:
    """Why the store could not be read, and whether it is missing."""
    if found.errno is not None:
        return found.refused or os.strerror(found.errno), found.errno in (errno.ENOENT, errno.ENOTDIR)
    if found.size is not None:
        return f"too large ({found.size} bytes); not read", False
    return ("not a file" if found.kind else ""), False


@lru_cache(maxsize=64)
def certificates_of(pem: str) -> tuple[tuple[Certificate, ...], str]:
    """The certificates in a PEM text, and what is wrong with one of them.

    Cached, because every survey brings the same texts.
    """
    from cryptography import x509

    read = []
    odd = ""
    for number, one in enumerate(filter(None, pem.split(_END)), 1):
        try:
            read.append(_certificate(x509.load_pem_x509_certificate(f"{one}{_END}".encode()), f"{one}{_END}"))
        except ValueError:
            odd = odd or f"certificate {number} of it cannot be parsed"
    return tuple(read), odd


def _certificate(read: x509.Certificate, pem: str) -> Certificate:
    """Raises ValueError if a field of the certificate cannot be parsed."""
    from cryptography import x509
    from cryptography.hazmat.primitives.hashes import SHA256

    try:
        sans = read.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        names = tuple(sans.get_values_for_type(x509.DNSName))
        addresses = tuple(str(a) for a in sans.get_values_for_type(x509.IPAddress))
    except (x509.ExtensionNotFound, x509.DuplicateExtension):
        names = addresses = ()
    return Certificate(
        subject=read.subject.rfc4514_string(),
        issuer=read.issuer.rfc4514_string(),
        not_before=int(read.not_valid_before_utc.timestamp()),
        not_after=int(read.not_valid_after_utc.timestamp()),
        sha256=read.fingerprint(SHA256()).hex(),
        pem=pem,
        names=names,
        addresses=addresses,
    )
