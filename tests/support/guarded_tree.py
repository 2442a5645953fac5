"""ZooKeeper's ACLs in memory, for tests of permissions. Each client has its own identities, and is answered at once."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

import msgspec
from kazoo.exceptions import BadVersionError, NoAuthError, NodeExistsError, NoNodeError, NotEmptyError
from kazoo.security import ACL, OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, Id

from zkprov.model.security.acls import ADMIN, CREATE, DELETE, READ, WRITE, Identity

SUPER = Identity("super", "")


class Answer:
    def __init__(self, value: Any) -> None:
        self.value = value

    def ready(self) -> bool:
        return True

    def wait(self, timeout: float) -> None: ...

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        if isinstance(self.value, Exception):
            raise self.value
        return self.value


class Stat(msgspec.Struct):
    czxid: int
    mzxid: int
    version: int = 0
    aversion: int = 0
    mtime: int = 0
    ephemeralOwner: int = 0


class Znode(msgspec.Struct):
    data: bytes
    acl: list[Any]
    stat: Stat


class Ensemble:
    """One tree. `client(identity, …)` opens a session; without an identity it is a client without credentials."""

    def __init__(self) -> None:
        self.zxid = 1
        stat = Stat(0, 0)
        self.nodes = {
            "": Znode(b"", list(OPEN_ACL_UNSAFE), stat),
            "/zookeeper/config": Znode(b"", list(READ_ACL_UNSAFE), stat),
        }

    def client(self, *known_as: Identity) -> Client:
        return Client(self, known_as)

    def writable(self, client: Client) -> set[str]:
        """The znodes of the ledger that `client` can change, or replace by another."""
        ours = {path for path in self.nodes if path.startswith("/zkprov")}
        return {p for p in ours if any(client.may(p, perm) for perm in (WRITE, CREATE, DELETE, ADMIN))}


class Client:
    default_acl: list[Any] | None = None

    def __init__(self, ensemble: Ensemble, known_as: Iterable[Identity]) -> None:
        self.tree = ensemble
        self.known_as = tuple(known_as)

    def may(self, path: str, perm: int) -> bool:
        if SUPER in self.known_as:
            return True
        ours = {("world", "anyone"), *((i.scheme, i.id) for i in self.known_as)}
        return any(a.perms & perm and (a.id.scheme, a.id.id) in ours for a in self.tree.nodes[path].acl)

    def _ask(self, path: str, perm: int, work: Callable[[Znode], Any]) -> Answer:
        if path not in self.tree.nodes:
            return Answer(NoNodeError())
        if perm and not self.may(path, perm):
            return Answer(NoAuthError())
        try:
            return Answer(work(self.tree.nodes[path]))
        except Exception as error:
            return Answer(error)

    def _expanded(self, acl: Iterable[Any]) -> list[Any]:
        """As ZooKeeper does: `auth` stands for every identity of the session but the super user's."""
        found = []
        for one in acl:
            if one.id.scheme == "auth":
                found += [ACL(one.perms, Id(i.scheme, i.id)) for i in self.known_as if i != SUPER]
            else:
                found.append(one)
        return found

    def create_async(self, path: str, data: bytes, acl: Any = None, makepath: bool = False) -> Answer:
        parent = path.rpartition("/")[0]
        if makepath and parent not in self.tree.nodes:
            self.create_async(parent, b"", acl, makepath).get()

        def create(_: Znode) -> str:
            if path in self.tree.nodes:
                raise NodeExistsError
            self.tree.zxid += 1
            stat = Stat(self.tree.zxid, self.tree.zxid)
            self.tree.nodes[path] = Znode(data, self._expanded(acl or self.default_acl or OPEN_ACL_UNSAFE), stat)
            return path

        return self._ask(parent, CREATE, create)

    def set_async(self, path: str, data: bytes, version: int = -1) -> Answer:
        def put(node: Znode) -> Stat:
            if version not in (-1, node.stat.version):
                raise BadVersionError
            self.tree.zxid += 1
            node.data, node.stat.version, node.stat.mzxid = data, node.stat.version + 1, self.tree.zxid
            return node.stat

        return self._ask(path, WRITE, put)

    def get_async(self, path: str) -> Answer:
        return self._ask(path, READ, lambda node: (node.data, node.stat))

    def delete_async(self, path: str) -> Answer:
        def delete(_: Znode) -> None:
            if path not in self.tree.nodes:
                raise NoNodeError
            if any(p.startswith(f"{path}/") for p in self.tree.nodes):
                raise NotEmptyError
            del self.tree.nodes[path]

        return self._ask(path.rpartition("/")[0], DELETE, delete)

    def get_children_async(self, path: str) -> Answer:
        def names(_: Znode) -> list[str]:
            below = (p.removeprefix(f"{path}/") for p in self.tree.nodes if p.startswith(f"{path}/"))
            return [name for name in below if "/" not in name]

        return self._ask(path, READ, names)

    def get_acls_async(self, path: str) -> Answer:
        def shown(node: Znode) -> tuple[list[Any], Stat]:
            if self.may(path, ADMIN):
                return node.acl, node.stat
            return [ACL(a.perms, Id(a.id.scheme, _masked(a.id))) for a in node.acl], node.stat

        return self._ask(path, READ | ADMIN, shown)

    def set_acls_async(self, path: str, acl: Iterable[Any], version: int = -1) -> Answer:
        def put(node: Znode) -> Stat:
            if version not in (-1, node.stat.aversion):
                raise BadVersionError
            node.acl, node.stat.aversion = self._expanded(acl), node.stat.aversion + 1
            return node.stat

        return self._ask(path, ADMIN, put)


def _masked(who: Any) -> str:
    return f"{who.id.partition(':')[0]}:x" if who.scheme == "digest" else str(who.id)
