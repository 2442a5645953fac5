"""Reads the binary form of SSH keys and certificates (RFC 4251, and OpenSSH's PROTOCOL.certkeys)."""

from __future__ import annotations

import base64

CERTIFICATE = "-cert-v01@openssh.com"
"""How the type of a certificate ends."""


def split_string(data: bytes) -> tuple[bytes, bytes]:
    """The first field, and the rest."""
    end = 4 + int.from_bytes(data[:4], "big")
    return data[4:end], data[end:]


def kind_of(blob: bytes) -> str:
    """Such as `ssh-ed25519`."""
    kind, _ = split_string(blob)
    return kind.decode(errors="replace")


def is_certificate_of(certificate: bytes, key: bytes) -> bool:
    """A certificate has its type, a random field, and then the fields of its key."""
    _, after_kind = split_string(certificate)
    _, certified = split_string(after_kind)
    _, fields = split_string(key)
    return kind_of(certificate).endswith(CERTIFICATE) and certified.startswith(fields)


def names_key(listed: bytes, key: bytes) -> bool:
    """Whether an entry of a list of revoked keys is this key, or a certificate of it."""
    return listed == key or is_certificate_of(listed, key)


def key_in_line(line: bytes) -> bytes:
    """The key or certificate in a line of a `.pub` file; empty for any other text."""
    try:
        kind, encoded, *_ = line.decode(errors="replace").split()
        blob = base64.b64decode(encoded, validate=True)
    except ValueError:
        return b""
    return blob if kind_of(blob) == kind else b""
