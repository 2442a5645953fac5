"""Checks whether a certificate chain leads to a trusted certificate, by the rules of Java's trust manager.

Measured on 3.9.5 with Java 25: the issuer is searched in the trust store and among the certificates
that were sent along. The issuers' names must match, and the signatures must be valid. A certificate
outside the trust store must belong to a CA, and must be valid now, to sign another one.
Certificates in the trust store may have expired.

A server's certificate that is itself in a trust store is trusted too. But the server shows it only
to a peer whose trust store also names its issuer. That is true for a self-signed certificate, but
not for one of a CA that is missing there.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache

from zkprov.model.host.certificates import Certificate

MAX_CHAIN = 10


def leads_to(chain: Sequence[Certificate], trusted: Sequence[Certificate], now_s: float | None = None) -> bool:
    """Whether the first certificate of `chain` is trusted.

    `now_s`: seconds since 1970. Without it, no certificate has expired.
    """
    if chain and _is_trusted_itself(chain[0], trusted):
        return True

    reached = list(chain[:1])
    visited = set[str]()
    for _ in range(MAX_CHAIN):
        if any(_signed(certificate, anchor) for certificate in reached for anchor in trusted):
            return True
        visited |= {certificate.sha256 for certificate in reached}
        unvisited = [certificate for certificate in chain if certificate.sha256 not in visited]
        issuers = [issuer for issuer in unvisited if any(_signed(certificate, issuer) for certificate in reached)]
        reached = [issuer for issuer in issuers if _may_sign(issuer, now_s)]
    return False


def _is_trusted_itself(certificate: Certificate, trusted: Sequence[Certificate]) -> bool:
    is_in_store = any(anchor.sha256 == certificate.sha256 for anchor in trusted)
    return is_in_store and any(anchor.subject == certificate.issuer for anchor in trusted)


def _may_sign(issuer: Certificate, now_s: float | None) -> bool:
    return _is_ca(issuer) and (now_s is None or issuer.not_before <= now_s <= issuer.not_after)


def _signed(certificate: Certificate, by: Certificate) -> bool:
    return certificate.issuer == by.subject and _good_signature(certificate.pem, by.pem)


@lru_cache(maxsize=4096)
def _good_signature(pem: str, by: str) -> bool:
    """Each pair is computed once, because every survey of a run has the same pairs."""
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm

    try:
        issuer = x509.load_pem_x509_certificate(by.encode())
        x509.load_pem_x509_certificate(pem.encode()).verify_directly_issued_by(issuer)
    except (ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm):
        return False
    return True


def _is_ca(certificate: Certificate) -> bool:
    from cryptography import x509

    try:
        read = x509.load_pem_x509_certificate(certificate.pem.encode())
        return bool(read.extensions.get_extension_for_class(x509.BasicConstraints).value.ca)
    except (ValueError, x509.ExtensionNotFound, x509.DuplicateExtension):
        return False
