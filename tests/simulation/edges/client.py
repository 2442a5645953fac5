"""The part of kazoo's client that zkprov uses, on a simulated world.

A server knows the super user by the digest and the `skipACL` with which it has started. It checks the ACLs for writes if
its machine has `checks_acls`. Otherwise only `acls.overrides_acls` gets the answer of a real server.

Each change has two points, such as `before write /zkprov/run` and `after write /zkprov/run`. The second one is reached
when the request was sent, and before its answer is read.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from typing import Any

from kazoo.exceptions import InvalidACLError, KazooException, NoAuthError, RolledBackError, RuntimeInconsistency
from kazoo.security import ACL, OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, Id, Permissions, make_digest_acl_credential

from tests.simulation.edges.client_ports import ClientPorts
from tests.simulation.edges.session import Call, Read, Session
from tests.simulation.support.process import Process
from tests.simulation.world.machine import Change, Reconfig, Server
from tests.simulation.world.tree import ANY_VERSION, Stamp, Tree, parent_of
from zkprov.ensemble.acls import CONFIG, NEVER_CREATED
from zkprov.ensemble.write.reconfig import IMPOSSIBLE_CONFIG_VERSION
from zkprov.model.cluster.server import HostPort
from zkprov.model.config.zoo_cfg import SUPER_DIGEST

WRITE_S = 0.001
CONTENDER = re.compile(r"/[0-9a-f]+__lock__\d*$")
"""The end of the path of a lock's znode. It differs between runs, so the names of points leave it out."""


class SimulatedClient:
    """`auths`: the schemes and the credentials with which it has authenticated."""

    def __init__(
        self,
        process: Process,
        endpoints: Sequence[HostPort],
        auths: Sequence[tuple[str, str]] = (),
        ports: ClientPorts | None = None,
    ) -> None:
        self._process = process
        self._auths = auths
        self.session = Session(process, endpoints, ports or ClientPorts(process.world))
        self.default_acl: Sequence[ACL] | None = None

    @property
    def connected(self) -> bool:
        self.session.tend()
        return self.session.server is not None

    @property
    def client_id(self) -> tuple[int, bytes] | None:
        return (self.session.id, b"") if self.session.server is not None else None

    def get_async(self, path: str) -> Call:
        return self._read(lambda tree: (tree.znode(path).data, tree.stat(path)))

    def exists_async(self, path: str) -> Call:
        return self._read(lambda tree: tree.stat(path) if tree.get(path) else None)

    def get_children_async(self, path: str, include_data: bool = False) -> Call:
        if include_data:
            return self._read(lambda tree: (tree.children(path), tree.stat(path)))
        return self._read(lambda tree: tree.children(path))

    def get_acls_async(self, path: str) -> Call:
        return self._read(lambda tree: (list(tree.znode(path).acl), tree.stat(path)))

    def set_async(self, path: str, value: bytes, version: int = ANY_VERSION) -> Call:
        return self._change(
            f"write {path}", self._if_allowed(path, Permissions.WRITE, partial(_set, path, value, version))
        )

    def create_async(
        self,
        path: str,
        value: bytes = b"",
        acl: Sequence[ACL] | None = None,
        ephemeral: bool = False,
        sequence: bool = False,
        makepath: bool = False,
    ) -> Call:
        """With `makepath`, missing parents are created in the same transaction. kazoo needs one for each."""

        def create(tree: Tree, stamp: Stamp) -> tuple[Tree, str]:
            stored = self._stored(acl)
            if makepath:
                tree = _with_path(tree, parent_of(path), stamp, stored)
            name = tree.sequential(path) if sequence else path
            return tree.create(name, value, stamp, owner=self.session.id if ephemeral else 0, acl=stored), name

        return self._change(f"write {path}", self._if_allowed(parent_of(path), Permissions.CREATE, create))

    def delete_async(self, path: str, version: int = ANY_VERSION) -> Call:
        delete = self._if_allowed(parent_of(path), Permissions.DELETE, partial(_delete, path, version))
        return self._change(f"delete {path}", delete)

    def set_acls_async(self, path: str, acls: Sequence[ACL], version: int = ANY_VERSION) -> Call:
        def set_acl(tree: Tree, _: Stamp) -> tuple[Tree, Any]:
            changed = tree.set_acl(path, self._stored(acls), version)
            return changed, changed.stat(path)

        return self._change(f"set the ACL of {path}", self._if_allowed(path, Permissions.ADMIN, set_acl))

    def reconfig_async(
        self, joining: str | None, leaving: str | None, new_members: str | None, from_config: int
    ) -> Call:
        name = "test of rights" if from_config == IMPOSSIBLE_CONFIG_VERSION else "reconfig"
        server = self.session.server
        if server and server.reconfig_enabled and not self._may(server, server.tree, CONFIG, Permissions.WRITE):
            return self._change(name, _deny)
        return self._change(name, Reconfig(joining, leaving, new_members, from_config))

    def transaction(self) -> Transaction:
        return Transaction(self)

    def get(self, path: str) -> Any:
        return self.get_async(path).get()

    def exists(self, path: str) -> Any:
        return self.exists_async(path).get()

    def get_children(self, path: str) -> Any:
        return self.get_children_async(path).get()

    def get_acls(self, path: str) -> Any:
        return self.get_acls_async(path).get()

    def set(self, path: str, value: bytes, version: int = ANY_VERSION) -> Any:
        return self.set_async(path, value, version).get()

    def create(self, path: str, value: bytes = b"", acl: Sequence[ACL] | None = None, **flags: bool) -> Any:
        return self.create_async(path, value, acl, **flags).get()

    def delete(self, path: str, version: int = ANY_VERSION) -> Any:
        return self.delete_async(path, version).get()

    def _read(self, read: Read) -> Call:
        return self.session.send(Call(self.session, read=read))

    def _change(self, name: str, change: Change | Reconfig) -> Call:
        name = CONTENDER.sub("", name)
        self._process.spend(WRITE_S)
        self._process.point(f"before {name}")
        call = self.session.send(Call(self.session, change=change))
        self._process.point(f"after {name}")
        return call

    def _stored(self, acl: Sequence[ACL] | None) -> list[ACL]:
        """The ACL as a server stores it, with the client's identity in place of the scheme `auth`."""
        entries = acl or self.default_acl or OPEN_ACL_UNSAFE
        return [ACL(entry.perms, self._identity()) if entry.id.scheme == "auth" else entry for entry in entries]

    def _identity(self) -> Id:
        if not self._auths:
            raise InvalidACLError
        user, _, password = self._auths[0][1].partition(":")
        return Id("digest", make_digest_acl_credential(user, password))

    @property
    def _digests(self) -> list[str]:
        return [make_digest_acl_credential(*credential.split(":", 1)) for _, credential in self._auths]

    def _overrides_acls(self, server: Server | None) -> bool:
        settings = server.properties if server else {}
        return settings.get("skipACL") == "yes" or settings.get(SUPER_DIGEST) in self._digests

    def _may(self, server: Server, tree: Tree, path: str, permission: int) -> bool:
        znode = tree.get(path)
        if not server.machine.checks_acls or znode is None or self._overrides_acls(server):
            return True
        acl = READ_ACL_UNSAFE if path == CONFIG and not znode.acl_version else znode.acl
        return any(entry.perms & permission and entry.id.id in ("anyone", *self._digests) for entry in acl)

    def _if_allowed(self, path: str, permission: int, change: Change) -> Change:
        """As in ZooKeeper, rights are checked before versions."""

        def checked(tree: Tree, stamp: Stamp) -> tuple[Tree, Any]:
            if not self._may(self.session.sent_to, tree, path, permission):
                raise NoAuthError
            return change(tree, stamp)

        return checked


class Transaction:
    """Several changes that are made together or not at all. Its points are named after its first path."""

    def __init__(self, client: SimulatedClient) -> None:
        self._client = client
        self._changes: list[tuple[str, Change]] = []

    def create(self, path: str, value: bytes = b"", acl: Sequence[ACL] | None = None) -> None:
        def create(tree: Tree, stamp: Stamp) -> tuple[Tree, str]:
            return tree.create(path, value, stamp, acl=self._client._stored(acl)), path

        self._changes.append((path, self._client._if_allowed(parent_of(path), Permissions.CREATE, create)))

    def set_data(self, path: str, value: bytes, version: int = ANY_VERSION) -> None:
        is_denied = path == NEVER_CREATED and not self._client._overrides_acls(self._client.session.server)
        write = self._client._if_allowed(path, Permissions.WRITE, partial(_set, path, value, version))
        self._changes.append((path, _deny if is_denied else write))

    def delete(self, path: str, version: int = ANY_VERSION) -> None:
        delete = self._client._if_allowed(parent_of(path), Permissions.DELETE, partial(_delete, path, version))
        self._changes.append((path, delete))

    def commit_async(self) -> Call:
        return self._client._change(f"transaction {self._changes[0][0]}", self._carry_out)

    def _carry_out(self, before: Tree, stamp: Stamp) -> tuple[Tree, list[Any]]:
        """As in kazoo, an error is not raised. The results say which change has caused it."""
        tree = before
        results = list[Any]()
        for number, (_, change) in enumerate(self._changes):
            try:
                tree, result = change(tree, stamp)
            except KazooException as error:
                later = len(self._changes) - number - 1
                return before, [*[RolledBackError()] * number, error, *[RuntimeInconsistency()] * later]
            results.append(result)
        return tree, results


def _set(path: str, value: bytes, version: int, tree: Tree, stamp: Stamp) -> tuple[Tree, Any]:
    changed = tree.set(path, value, stamp, version)
    return changed, changed.stat(path)


def _deny(_tree: Tree, _stamp: Stamp) -> tuple[Tree, Any]:
    raise NoAuthError


def _delete(path: str, version: int, tree: Tree, _: Stamp) -> tuple[Tree, bool]:
    return tree.delete(path, version), True


def _with_path(tree: Tree, path: str, stamp: Stamp, acl: Sequence[ACL]) -> Tree:
    if tree.get(path) is not None:
        return tree
    return _with_path(tree, parent_of(path), stamp, acl).create(path, b"", stamp, acl=acl)
