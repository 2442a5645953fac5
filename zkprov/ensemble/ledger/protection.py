"""Closes the ledger to clients without rights, and records since when it is closed.

A ledger is open to all if a run without credentials or another client has created it. After a rotation, the super
user's former password is such a client too.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping, Sequence, Set
from typing import TYPE_CHECKING, Any

from zkprov.ensemble import acls
from zkprov.model.security.acls import (
    ANYONE,
    READ,
    WRITE,
    Acl,
    Identity,
    Right,
    has_former_password,
    is_open,
    with_password,
    writers,
    written_only_by,
)
from zkprov.model.security.ansible_mask import public_identities

if TYPE_CHECKING:
    from kazoo.client import KazooClient

ROOT = acls.LEDGER
RUN = f"{ROOT}/run"
CLOSED = f"{ROOT}/closed"
SINCE = f"{CLOSED}/since"
FOLDERS = (f"{ROOT}/members", f"{ROOT}/retired")
ENTRIES = (
    *FOLDERS,
    *(f"{ROOT}/{name}" for name in ("ensemble", "run", "lock", "clock", "canary", "paused", "brokers", "history")),
)
MOST = 1000
"""How many entries of a folder are checked, as in a survey."""
DEPTH = 2
"""Only the canary has znodes further below the root, and their ACLs let no identity write."""


def protected_since(client: KazooClient, ours: Set[Identity]) -> int | None:
    """The zxid since which only identities with rights could write the ledger; None if there is no such proof.

    A corrected ACL does not make old content trustworthy, because any client could have written it before. So
    `/zkprov/closed/since` is created once all ACLs are right. Whatever was written after that was written by an
    identity with rights.

    A client without rights cannot forge that record. The ACL of `/zkprov/closed` was never changed (its version is 0),
    and lets no other client write. So an identity with rights created the znode below it. ZooKeeper deletes no znode
    that has children, so the record cannot be replaced either, even if `/zkprov` is open again.

    `ours`: the identities of this zkprov. Raises kazoo's exceptions.
    """
    return _protected_since(client, acls.read_all(client, (acls.CONFIG, CLOSED, ROOT, RUN)), ours)


def _protected_since(client: KazooClient, by_path: Mapping[str, acls.VersionedAcl], ours: Set[Identity]) -> int | None:
    from kazoo.exceptions import NoNodeError

    closed = by_path.get(CLOSED)
    if closed is None or closed.version != 0 or not written_only_by(closed.acl, _trusted(by_path, ours)):
        return None
    if any(_is_public(by_path[path].acl, ours) for path in (ROOT, RUN) if path in by_path):
        return None

    try:
        _, stat = client.get_async(SINCE).get(timeout=acls.ANSWER_S)
    except NoNodeError:
        return None
    return int(stat.czxid)


def close_ledger(
    client: KazooClient, acl: list[Any], ours: Set[Identity], password: Identity | None
) -> tuple[str, ...]:
    """Give the ACL `acl` to every znode of the ledger that identities without rights can write. Returns those znodes.

    Nothing is changed if zkprov lacks the right to do so, or if others have rights that only the super user can see,
    because they would lose them. Raises kazoo's exceptions.

    `password`: that of the super user, if the session has it. It first gets the rights of former ones in the ledger.
    """
    from kazoo.exceptions import NoAuthError, NodeExistsError

    by_path = acls.read_all(client, (acls.CONFIG, CLOSED, ROOT, *ENTRIES))
    if password and any(has_former_password(by_path[path].acl, password) for path in by_path.keys() - {acls.CONFIG}):
        stale = with_former_password(client, password)
        replace_password(client, {path: stale[path] for path in stale if path != acls.CONFIG}, password)
    has_open_znode = any(_is_public(znode.acl, ours) for znode in by_path.values())
    if not has_open_znode and _protected_since(client, by_path, ours) is not None:
        return ()
    if _hides_others(_config_acl(by_path), ours):
        return ()

    trusted = _trusted(by_path, ours)
    corrected: list[str] = []

    def correct(paths: Iterable[str]) -> None:
        for path, znode in acls.read_all(client, paths).items():
            if not written_only_by(znode.acl, trusted):
                client.set_acls_async(path, acl).get(timeout=acls.ANSWER_S)
                corrected.append(path)

    with contextlib.suppress(NoAuthError):
        if ROOT not in by_path:
            with contextlib.suppress(NodeExistsError):
                client.create_async(ROOT, b"", acl).get(timeout=acls.ANSWER_S)
        # without the record, nothing counts as protected, wherever this is interrupted
        _delete_record(client)
        # a parent before its children, because they can be replaced while it is open
        correct([ROOT])
        correct(ENTRIES)
        for folder in FOLDERS:
            correct(f"{folder}/{child}" for child in acls.children(client, folder)[:MOST])
        _create_record(client, acl)
    return tuple(corrected)


def with_former_password(client: KazooClient, present: Identity) -> dict[str, acls.VersionedAcl]:
    """The configuration and the znodes of the ledger, if their ACLs have another password of the super user.

    Empty unless the session is the super user's, because `present` may be the former password itself.
    """
    if not acls.read_all(client, [acls.CONFIG]) or not acls.may_write(client, acls.CONFIG):
        return {}
    by_path = acls.read_all(client, (acls.CONFIG, *acls.down_to(client, ROOT, DEPTH)))
    return {path: znode for path, znode in by_path.items() if has_former_password(znode.acl, present)}


def replace_password(client: KazooClient, znodes: Mapping[str, acls.VersionedAcl], present: Identity) -> None:
    """Children come first, so that `close_ledger` continues after an interruption.

    The record must keep its first ACL. If that has a former password, `close_ledger` creates it again.
    """
    for path, znode in reversed(list(znodes.items())):
        if not path.startswith(CLOSED):
            acls.write(client, path, with_password(znode.acl, present), znode.version)


def _is_public(acl: Acl, ours: Set[Identity]) -> bool:
    """Whether any client can write. The masked password counts once zkprov has another, since it stays in the ACLs."""
    return is_open(acl) or bool(public_identities(acl) - ours)


def _config_acl(by_path: Mapping[str, acls.VersionedAcl]) -> Acl:
    """Empty before 3.5, which has no /zookeeper/config."""
    return by_path[acls.CONFIG].acl if acls.CONFIG in by_path else ()


def _trusted(by_path: Mapping[str, acls.VersionedAcl], ours: Set[Identity]) -> frozenset[Identity]:
    """The identities of this zkprov, and those that may change the ensemble."""
    may_reconfigure = {right.who for right in writers(_config_acl(by_path))}
    return frozenset({*ours, *may_reconfigure})


def _hides_others(config: Acl, ours: Set[Identity]) -> bool:
    """Whether others may change the ensemble, whose hashes the server does not show to this zkprov."""
    own_users = {_user_of(identity) for identity in ours if identity.scheme == "digest"}
    hidden_users = {_user_of(right.who) for right in config if right.perms & WRITE and right.who.masked}
    return bool(hidden_users - own_users)


def _user_of(digest: Identity) -> str:
    """The id of a digest is `user:hash`."""
    return digest.id.partition(":")[0]


def _delete_record(client: KazooClient) -> None:
    """Remove the record, and whatever a client may have put in its place."""
    from kazoo.exceptions import NoNodeError

    paths = [CLOSED]
    for path in paths:  # it grows in the loop
        paths += [f"{path}/{child}" for child in acls.children(client, path)]
    for path in reversed(paths):
        with contextlib.suppress(NoNodeError):
            client.delete_async(path).get(timeout=acls.ANSWER_S)


def _create_record(client: KazooClient, acl: Sequence[Any]) -> None:
    from kazoo.exceptions import NoNodeError

    with contextlib.suppress(NoNodeError):  # a release before 3.5 has no /zookeeper/config
        if acls.may_write(client, acls.CONFIG):
            # The super user needs no entry. Others could not check it, because the server hides the hash from them.
            config = acls.read(client, acls.CONFIG).acl
            acl = acls.kazoo_acls((Right(ANYONE, READ), *writers(config)))
    for path in (CLOSED, SINCE):
        client.create_async(path, b"", list(acl)).get(timeout=acls.ANSWER_S)
