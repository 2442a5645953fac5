"""The znodes of a server. A tree never changes, so servers and transactions share it."""

from __future__ import annotations

from functools import lru_cache
from typing import Any, NamedTuple

from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError, NotEmptyError
from kazoo.protocol.states import ZnodeStat
from kazoo.security import OPEN_ACL_UNSAFE

CONFIG = "/zookeeper/config"
ANY_VERSION = -1


class Stamp(NamedTuple):
    """The transaction that makes a change."""

    zxid: int
    time_ms: int


class Znode(NamedTuple):
    """`owner`: the session of an ephemeral znode, otherwise 0. `created_children`: the next sequence number."""

    data: bytes
    created: Stamp
    changed: Stamp
    version: int = 0
    owner: int = 0
    acl: tuple[Any, ...] = tuple(OPEN_ACL_UNSAFE)
    acl_version: int = 0
    created_children: int = 0


class Tree:
    """Each change returns a new tree, or raises kazoo's error."""

    def __init__(self, znodes: dict[str, Znode]) -> None:
        self._znodes = znodes
        self.derived: dict[str, Any] = {}
        """What readers have computed from this tree."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Tree) and self._znodes == other._znodes

    def __hash__(self) -> int:
        return hash(tuple(znode.changed for znode in self._znodes.values()))

    def __deepcopy__(self, memo: object) -> Tree:
        return self

    @classmethod
    def empty(cls) -> Tree:
        znode = Znode(b"", Stamp(0, 0), Stamp(0, 0))
        return cls(dict.fromkeys(("/", "/zookeeper", CONFIG), znode))

    def get(self, path: str) -> Znode | None:
        return self._znodes.get(path)

    def znode(self, path: str) -> Znode:
        if path not in self._znodes:
            raise NoNodeError
        return self._znodes[path]

    def children(self, path: str) -> list[str]:
        self.znode(path)
        return list(_children(tuple(self._znodes), path))

    def stat(self, path: str) -> ZnodeStat:
        znode = self.znode(path)
        return ZnodeStat(
            czxid=znode.created.zxid,
            mzxid=znode.changed.zxid,
            ctime=znode.created.time_ms,
            mtime=znode.changed.time_ms,
            version=znode.version,
            cversion=znode.created_children,
            aversion=znode.acl_version,
            ephemeralOwner=znode.owner,
            dataLength=len(znode.data),
            numChildren=len(self.children(path)),
            pzxid=znode.created.zxid,
        )

    def __len__(self) -> int:
        return len(self._znodes)

    def sequential(self, path: str) -> str:
        """The path that a sequential znode would get now."""
        return f"{path}{self.znode(parent_of(path)).created_children:010d}"

    def create(self, path: str, data: bytes, stamp: Stamp, *, owner: int = 0, acl: Any = None) -> Tree:
        if path in self._znodes:
            raise NodeExistsError
        parent = self.znode(parent_of(path))
        counted = parent._replace(created_children=parent.created_children + 1)
        znode = Znode(data, stamp, stamp, owner=owner, acl=tuple(acl or OPEN_ACL_UNSAFE))
        return Tree({**self._znodes, parent_of(path): counted, path: znode})

    def set(self, path: str, data: bytes, stamp: Stamp, version: int = ANY_VERSION) -> Tree:
        znode = self._at_version(path, version)
        return self._with(path, znode._replace(data=data, changed=stamp, version=znode.version + 1))

    def set_acl(self, path: str, acl: Any, version: int = ANY_VERSION) -> Tree:
        znode = self.znode(path)
        if version not in (ANY_VERSION, znode.acl_version):
            raise BadVersionError
        return self._with(path, znode._replace(acl=tuple(acl), acl_version=znode.acl_version + 1))

    def delete(self, path: str, version: int = ANY_VERSION) -> Tree:
        self._at_version(path, version)
        if self.children(path):
            raise NotEmptyError
        return Tree({other: znode for other, znode in self._znodes.items() if other != path})

    def gives_rights_to(self, digest: str) -> bool:
        return any(entry.id.id == digest for znode in self._znodes.values() for entry in znode.acl)

    def has_znodes_of(self, session: int) -> bool:
        return any(znode.owner == session for znode in self._znodes.values())

    def without_session(self, session: int) -> Tree:
        return Tree({path: znode for path, znode in self._znodes.items() if znode.owner != session})

    def with_config(self, text: str) -> Tree:
        """The tree as a server shows it. ZooKeeper sets this znode without a change of its version."""
        return self._with(CONFIG, self._znodes[CONFIG]._replace(data=text.encode()))

    def _at_version(self, path: str, version: int) -> Znode:
        znode = self.znode(path)
        if version not in (ANY_VERSION, znode.version):
            raise BadVersionError
        return znode

    def _with(self, path: str, znode: Znode) -> Tree:
        return Tree({**self._znodes, path: znode})


@lru_cache(maxsize=4096)
def _children(paths: tuple[str, ...], parent: str) -> tuple[str, ...]:
    prefix = parent.rstrip("/") + "/"
    below = (path[len(prefix) :] for path in paths if path.startswith(prefix))
    return tuple(sorted(name for name in below if name and "/" not in name))


def parent_of(path: str) -> str:
    return path.rpartition("/")[0] or "/"
