"""Reads and sets ACLs in the ensemble."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

from zkprov.model.security.acls import ANYONE, READ, Acl, Identity, Right

if TYPE_CHECKING:
    from kazoo.client import KazooClient

CONFIG = "/zookeeper/config"
LEDGER = "/zkprov"
NEVER_CREATED = "/zookeeper/zkprov-test"
ANSWER_S = 8.0
IMPOSSIBLE_ZNODE_VERSION = 0x7FFFFFFF
"""No znode has this version, so a write that expects it only tests the permission."""


class VersionedAcl(NamedTuple):
    acl: Acl
    version: int


def read(client: KazooClient, path: str) -> VersionedAcl:
    """The ACL and its version. Raises kazoo's exceptions."""
    acls, stat = client.get_acls_async(path).get(timeout=ANSWER_S)
    return VersionedAcl(acl_of(acls), int(stat.aversion))


def read_all(client: KazooClient, paths: Iterable[str]) -> dict[str, VersionedAcl]:
    """Path → its ACL and the version of the ACL, without missing znodes. Raises kazoo's other exceptions."""
    from kazoo.exceptions import NoNodeError

    # All requests are sent before the first answer is awaited.
    pending = [(path, client.get_acls_async(path)) for path in paths]
    by_path = {}
    for path, answer in pending:
        with contextlib.suppress(NoNodeError):
            acls, stat = answer.get(timeout=ANSWER_S)
            by_path[path] = VersionedAcl(acl_of(acls), int(stat.aversion))
    return by_path


def children(client: KazooClient, path: str) -> list[str]:
    """The sorted names of the znodes below `path`; empty if it does not exist."""
    from kazoo.exceptions import NoNodeError

    try:
        return sorted(client.get_children_async(path).get(timeout=ANSWER_S))
    except NoNodeError:
        return []


def write(client: KazooClient, path: str, acl: Acl, version: int) -> None:
    """Raises kazoo's exceptions: `BadVersionError` if another client has changed it, `NoAuthError` if not allowed."""
    client.set_acls_async(path, kazoo_acls(acl), version).get(timeout=ANSWER_S)


def may_write(client: KazooClient, path: str) -> bool:
    """Whether this client may change the ACL. Nothing is changed, because rights are checked before versions."""
    from kazoo.exceptions import BadVersionError, NoAuthError

    try:
        write(client, path, read(client, path).acl, IMPOSSIBLE_ZNODE_VERSION)
    except BadVersionError:
        return True
    except NoAuthError:
        return False
    return True


def overrides_acls(client: KazooClient) -> bool:
    """Whether no ACL holds for this client: it is the super user, or the leader has `skipACL`. Raises kazoo's exceptions.

    One transaction creates a znode that no identity may write, and writes it. It always fails, so nothing is changed.
    """
    from kazoo.exceptions import BadVersionError, NoAuthError

    transaction = client.transaction()
    transaction.create(NEVER_CREATED, acl=kazoo_acls((Right(ANYONE, READ),)))
    transaction.set_data(NEVER_CREATED, b"", IMPOSSIBLE_ZNODE_VERSION)
    created, written = transaction.commit_async().get(timeout=ANSWER_S)
    if isinstance(created, NoAuthError) or isinstance(written, NoAuthError):
        return False
    if not isinstance(written, BadVersionError):
        raise created
    return True


def below(client: KazooClient, path: str) -> Iterator[str]:
    """`path` and all permanent znodes below it, if it exists."""
    from kazoo.exceptions import NoNodeError

    try:
        children, stat = client.get_children_async(path, include_data=True).get(timeout=ANSWER_S)
    except NoNodeError:
        return
    if stat.ephemeralOwner:
        return
    yield path
    for child in sorted(children):
        yield from below(client, f"{path}/{child}")


def down_to(client: KazooClient, path: str, depth: int) -> list[str]:
    """`path` and the znodes up to `depth` levels below it, parents first. Each level takes one round trip."""
    from kazoo.exceptions import NoNodeError

    paths = [path]
    level = [path]
    for _ in range(depth):
        pending = [(parent, client.get_children_async(parent)) for parent in level]
        level = []
        for parent, answer in pending:
            with contextlib.suppress(NoNodeError):
                level += [f"{parent}/{name}" for name in sorted(answer.get(timeout=ANSWER_S))]
        paths += level
    return paths


def acl_of(acls: Iterable[Any]) -> Acl:
    return tuple(Right(Identity(entry.id.scheme, entry.id.id), entry.perms) for entry in acls)


def kazoo_acls(acl: Acl) -> list[Any]:
    from kazoo.security import ACL, Id

    return [ACL(right.perms, Id(right.who.scheme, right.who.id)) for right in acl]
