"""The text that ansible-core prints in place of a secret, from 2.22 on. Any client can try it as a password."""

from __future__ import annotations

import base64
import hashlib

from zkprov.model.security.acls import Acl, Identity

MASK = "$REDACTED$"
MASKED_LOGIN = f"super:{MASK}"
_ALGORITHMS = ("sha1", "sha224", "sha256", "sha384", "sha512", "sha3_224", "sha3_256", "sha3_384", "sha3_512", "md5")


def _digest(algorithm: str) -> str:
    digest = hashlib.new(algorithm, MASKED_LOGIN.encode(), usedforsecurity=False).digest()
    return f"super:{base64.b64encode(digest).decode()}"


_DIGESTS = frozenset(map(_digest, _ALGORITHMS))


def comes_from_mask(setting: str) -> bool:
    """Whether the value of a setting has the mask, or is the super user's digest for that password."""
    return MASK in setting or setting.strip() in _DIGESTS


def public_identities(acl: Acl) -> set[Identity]:
    """The identities in the ACL that any client gets with `MASKED_LOGIN`."""
    return {right.who for right in acl if right.who.scheme == "digest" and right.who.id in _DIGESTS}
