"""ZooKeeper ACLs as values: the rights of identities on a znode, and what a new right changes."""

from __future__ import annotations

import re
from collections.abc import Set
from typing import NamedTuple

import msgspec

from zkprov.model.errors import BadInput

READ = 1
WRITE = 2
CREATE = 4
DELETE = 8
ADMIN = 16
ALL = 31
SCHEMES = ("x509", "sasl", "digest")
"""Schemes of identities that can get rights, best first.

`auth` and `super` name no fixed identity, and an IP address proves none.
"""


class Identity(msgspec.Struct, frozen=True, order=True):
    """A ZooKeeper identity: scheme and id. With the scheme `digest`, the id is `user:hash`."""

    scheme: str
    id: str

    @property
    def masked(self) -> bool:
        """Whether the server masked the hash as `x`.

        It does so for clients that do not administer the znode.
        """
        return self.scheme == "digest" and self.id.endswith(":x")

    def __str__(self) -> str:
        # a hash that is shown helps an attacker to guess the password
        shown = self.id.partition(":")[0] if self.scheme == "digest" else self.id
        return f"{self.scheme}:{shown}"


ANYONE = Identity("world", "anyone")


class Right(msgspec.Struct, frozen=True, order=True):
    """One entry of an ACL. `perms` is the sum of READ, WRITE, CREATE, DELETE and ADMIN."""

    who: Identity
    perms: int

    def __str__(self) -> str:
        letters = ((CREATE, "c"), (DELETE, "d"), (READ, "r"), (WRITE, "w"), (ADMIN, "a"))
        granted = "".join(letter for perm, letter in letters if self.perms & perm)
        return f"{self.who} {granted}"


Acl = tuple[Right, ...]


class SuperLogin(NamedTuple):
    """A login by the super user's password. `has_former`: whether the session also has the former password."""

    identity: Identity
    has_former: bool = False


def with_password(acl: Acl, present: Identity) -> Acl:
    """The ACL with the digest `present` in place of other passwords of its user. All other rights stay.

    A hash of another length is masked, or made by another algorithm, so it may belong to the same password.
    """
    user, _, _ = present.id.partition(":")

    def is_of_user(who: Identity) -> bool:
        return who.scheme == present.scheme and who.id.startswith(f"{user}:") and len(who.id) == len(present.id)

    return tuple(dict.fromkeys(Right(present, right.perms) if is_of_user(right.who) else right for right in acl))


def has_former_password(acl: Acl, present: Identity) -> bool:
    return set(with_password(acl, present)) != set(acl)


def with_right(acl: Acl, who: Identity, perms: int, *, replace: bool = False) -> Acl:
    """The ACL with `perms` added for `who`, and with read access for everyone.

    All other rights stay. With `replace`, only `who` and read access for everyone remain.
    """
    kept = tuple(r for r in acl if r.who in (who, ANYONE)) if replace else acl
    if replace:
        kept = tuple(Right(ANYONE, READ) if r.who == ANYONE else r for r in kept)
    perms_of: dict[Identity, int] = {}
    for right in (*kept, Right(ANYONE, READ), Right(who, perms)):
        perms_of[right.who] = perms_of.get(right.who, 0) | right.perms
    return tuple(Right(identity, granted) for identity, granted in perms_of.items())


def writers(acl: Acl) -> Acl:
    """All rights for each named identity that may write."""
    named = (right.who for right in acl if right.perms & WRITE and right.who.scheme in SCHEMES and not right.who.masked)
    return tuple(Right(who, ALL) for who in named)


def is_open(acl: Acl) -> bool:
    """Whether a client without credentials may do more than read."""
    return any(right.perms & ~READ and right.who.scheme in ("world", "ip") for right in acl)


def closed(acl: Acl) -> Acl:
    """The ACL changed so that clients without credentials may only read."""
    named = tuple(right for right in acl if right.who.scheme not in ("world", "ip"))
    return (Right(ANYONE, READ), *named)


def written_only_by(acl: Acl, trusted: Set[Identity]) -> bool:
    """Whether only identities in `trusted` may do more than read.

    A masked hash proves no identity.
    """
    return all(not right.perms & ~READ or right.who in trusted for right in acl)


def lost_rights(before: Acl, after: Acl) -> Acl:
    """The rights in `before` that `after` no longer has."""
    granted = {right.who: right.perms for right in after}
    return tuple(Right(right.who, gone) for right in before if (gone := right.perms & ~granted.get(right.who, 0)))


def parse_identity(text: str) -> Identity:
    """Parse `sasl:kafka`, `x509:CN=zkprov,O=Example` or `digest:user:hash`.

    Raises BadInput, whose message never repeats the text, because it may be a password.
    """
    scheme, _, who = text.partition(":")
    remedy = "write sasl:USER, x509:SUBJECT, or digest:USER:HASH (the hash in base64, never the password)"
    if scheme not in SCHEMES or not who or not who.isprintable():
        raise BadInput(f"not one of {', '.join(SCHEMES)}, or nobody", place="--to", remedy=remedy)
    if scheme == "digest" and not re.fullmatch(r"[^:]+:[A-Za-z0-9+/]{27}=", who):
        raise BadInput("not USER:HASH", place="--to", remedy=remedy)
    return Identity(scheme, who)
