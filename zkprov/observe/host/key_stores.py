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
    stores = {}
    for field, setting in LOCATIONS.items():
        if settings.get(setting):
            path = folder / settings[setting]
            file = files.store(path, keys=_kind(field) is KeyStore)
            stores[field] = _interpret_store(path, file, field)
    return Stores(**stores)  # type: ignore[arg-type]


def inventory_stores(host: InventoryHost, files: Files | None = None) -> Stores:
    """The stores that the inventory names for a future server."""
    return stores_of(tls_settings(host), Path(host.config_dir), files or LocalFiles())


def unread_stores(host: InventoryHost, why: str) -> Stores:
    """The stores that the inventory names, for a host that could not be asked."""
    wished = tls_settings(host)
    stores = {field: _kind(field)(wished[key], problem=why) for field, key in LOCATIONS.items() if key in wished}
    return Stores(**stores)  # type: ignore[arg-type]


def _kind(field: str) -> type[KeyStore | TrustStore]:
    return KeyStore if field.endswith("_keys") else TrustStore


def _interpret_store(path: Path, file: StoreFile, field: str) -> KeyStore | TrustStore:
    problem, missing = _problem(file)
    if problem:
        return _kind(field)(str(path), problem=problem, missing=missing)
    certificates, parse_problem = certificates_of(file.pem)
    damage = file.damage or parse_problem
    if _kind(field) is TrustStore:
        return TrustStore(str(path), certificates, file.key != KeyForm.NOT_PEM, damage)
    form = KeyForm(file.key) if file.key in set(KeyForm) else KeyForm.OTHER
    return KeyStore(str(path), form, file.matches, certificates, damage, unmatched=file.why)


def _problem(file: StoreFile) -> tuple[str, bool]:
    """Why the store could not be read, and whether it is missing."""
    if file.errno is not None:
        return file.refused or os.strerror(file.errno), file.errno in (errno.ENOENT, errno.ENOTDIR)
    if file.size is not None:
        return f"too large ({file.size} bytes); not read", False
    if file.kind:
        return "not a file", False
    return "", False


@lru_cache(maxsize=64)
def certificates_of(pem: str) -> tuple[tuple[Certificate, ...], str]:
    """The certificates in a PEM text, and what is wrong with one of them.

    Cached, because every survey brings the same texts.
    """
    from cryptography import x509

    certificates = []
    parse_problem = ""
    for number, block in enumerate(filter(None, pem.split(_END)), 1):
        text = block + _END
        try:
            parsed = x509.load_pem_x509_certificate(text.encode())
            certificates.append(_certificate(parsed, text))
        except ValueError:
            parse_problem = parse_problem or f"certificate {number} of it cannot be parsed"
    return tuple(certificates), parse_problem


def _certificate(parsed: x509.Certificate, pem: str) -> Certificate:
    """Raises ValueError if a field of the certificate cannot be parsed."""
    from cryptography import x509
    from cryptography.hazmat.primitives.hashes import SHA256

    try:
        sans = parsed.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        names = tuple(sans.get_values_for_type(x509.DNSName))
        addresses = tuple(str(a) for a in sans.get_values_for_type(x509.IPAddress))
    except (x509.ExtensionNotFound, x509.DuplicateExtension):
        names = ()
        addresses = ()
    return Certificate(
        subject=parsed.subject.rfc4514_string(),
        issuer=parsed.issuer.rfc4514_string(),
        not_before=int(parsed.not_valid_before_utc.timestamp()),
        not_after=int(parsed.not_valid_after_utc.timestamp()),
        sha256=parsed.fingerprint(SHA256()).hex(),
        pem=pem,
        names=names,
        addresses=addresses,
    )
