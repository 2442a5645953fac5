"""A server's system properties before and after its next start, and what its data needs of them."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum

import msgspec


class Content(StrEnum):
    """What ZooKeeper loads correctly only with certain settings."""

    TTL = "ttl"
    OLD_TTL = "old-ttl"
    """A TTL znode in the format of 3.5.3."""
    SESSION_OF_255 = "session-of-255"
    NEGATIVE_SESSION = "negative-session"
    """A session of a server with an id from 128 to 255."""
    DIGEST = "digest"
    """A snapshot in which a digest follows the znodes."""
    ONLY_ZXID = "only-zxid"
    """A snapshot in which the last zxid follows the znodes, without a digest."""


class AclUse(msgspec.Struct, frozen=True):
    """One form of the identities in ACLs, and a znode that has it. The identities themselves stay on the host.

    `hash_length`: for `digest`, the characters of the hash. `separators`: for `sasl`, which of `/` and `@` the name has
    """

    scheme: str
    path: str
    hash_length: int = 0
    separators: str = ""


class DataNeeds(msgspec.Struct, frozen=True):
    """`examples`: one for each kind of content. `largest`: the bytes of the largest znode or transaction.

    `why_incomplete`: why the data may have more; empty if all of it was read
    """

    examples: Mapping[Content, str] = {}
    acls: tuple[AclUse, ...] = ()
    largest: int = 0
    why_incomplete: str = ""


class DataProperties(msgspec.Struct, frozen=True):
    """System properties with which data was written. `why_incomplete`: why it may have TTL znodes that were not found."""

    properties: Mapping[str, str] = {}
    why_incomplete: str = ""

    def over(self, of_files: Mapping[str, str]) -> DataProperties:
        """Together with those in a server's files, which may have been edited since."""
        return DataProperties({**of_files, **self.properties}, self.why_incomplete)


class DataSettings(msgspec.Struct, frozen=True):
    """`present`, `next`: system properties by their full names, from the flags and zoo.cfg. `needs`: None if not read.

    A running server does not show the lines with which it has started, so `present` has those of its zoo.cfg now.
    """

    present: Mapping[str, str] = {}
    next: Mapping[str, str] = {}
    needs: DataNeeds | None = None
