"""The file of a key on a FIDO device, as OpenSSH's PROTOCOL.u2f describes it. `ssh-keygen` would need the device."""

from __future__ import annotations

import base64


def _strings(*fields: bytes) -> bytes:
    return b"".join(len(field).to_bytes(4, "big") + field for field in fields)


def _key_file() -> str:
    public = _strings(b"sk-ssh-ed25519@openssh.com", bytes(range(32)), b"ssh:")
    private = bytes(8) + public + b"\x01" + _strings(b"handle", b"", b"comment")
    private += bytes(range(1, 1 + -len(private) % 8))
    body = b"openssh-key-v1\0" + _strings(b"none", b"none", b"") + (1).to_bytes(4, "big") + _strings(public, private)
    label = "OPENSSH PRIVATE KEY"
    return f"-----BEGIN {label}-----\n{base64.encodebytes(body).decode()}-----END {label}-----\n"


FIDO_KEY = _key_file()
