"""Single changes of znodes in a running ensemble.

A change or a deletion names the version that it expects, so it cannot undo another client's write.
"""

from __future__ import annotations

from collections import namedtuple
from typing import TYPE_CHECKING, Any

from zkprov.ensemble.acls import ANSWER_S, kazoo_acls
from zkprov.model.security.acls import Acl
from zkprov.storage.transactions import CONTAINER, is_ttl, ttl_ms

if TYPE_CHECKING:
    from kazoo.client import KazooClient

CREATE = 1
CREATE2 = 15
CREATE_CONTAINER = 19
CREATE_TTL = 21
CONTAINER_FLAG = 4
TTL_FLAG = 5


def create(client: KazooClient, path: str, data: bytes | None, acl: Acl, owner: int = 0) -> None:
    """Create a permanent znode; by `owner`, a container or a znode with a time to live."""
    if owner == CONTAINER:
        asked = _request(CREATE_CONTAINER, path, data, acl, CONTAINER_FLAG)
    elif is_ttl(owner):
        asked = _request(CREATE_TTL, path, data, acl, TTL_FLAG, ttl_ms(owner))
    else:
        asked = _request(CREATE, path, data, acl, 0)
    result = client.handler.async_result()
    client._call(asked, result)
    result.get(timeout=ANSWER_S)


def set_data(client: KazooClient, path: str, data: bytes | None, version: int) -> Any:
    """Write the data, and return the new stat. Raises `BadVersionError` if another client has changed the znode."""
    return client.set_async(path, data, version).get(timeout=ANSWER_S)


def delete(client: KazooClient, path: str, version: int) -> None:
    """Raises kazoo's exceptions: `NotEmptyError` if the znode has children."""
    client.delete_async(path, version).get(timeout=ANSWER_S)


def get(client: KazooClient, path: str) -> tuple[bytes, Any] | None:
    """Data and stat as the client's server has them (see `catch_up`); None if there is no such znode."""
    from kazoo.exceptions import NoNodeError

    try:
        data, stat = client.get_async(path).get(timeout=ANSWER_S)
    except NoNodeError:
        return None
    return data or b"", stat


def stat(client: KazooClient, path: str) -> Any:
    return client.exists_async(path).get(timeout=ANSWER_S)


def catch_up(client: KazooClient) -> None:
    """Wait until the client's server shows nothing that is older than this moment."""
    client.sync_async("/").get(timeout=ANSWER_S)


_Base = namedtuple("_Base", "type path data acl flags ttl")


class CreateOfAnyKind(_Base):
    """`CreateRequest`, or `CreateTTLRequest` if `ttl` is not None.

    kazoo cannot create containers or znodes with a time to live.
    """

    def serialize(self) -> bytearray:
        from kazoo.protocol import serialization as wire

        out = bytearray(wire.write_string(self.path) + wire.write_buffer(self.data))
        out += wire.int_struct.pack(len(self.acl))
        for one in self.acl:
            out += wire.int_struct.pack(one.perms) + wire.write_string(one.id.scheme) + wire.write_string(one.id.id)
        out += wire.int_struct.pack(self.flags)
        if self.ttl is not None:
            out += wire.long_struct.pack(self.ttl)
        return out

    @classmethod
    def deserialize(cls, found: bytes, offset: int) -> str:
        from kazoo.protocol import serialization as wire

        return str(wire.read_string(found, offset)[0])


def _request(kind: int, path: str, data: bytes | None, acl: Acl, flags: int, ttl: int | None = None) -> CreateOfAnyKind:
    return CreateOfAnyKind(kind, path, data, kazoo_acls(acl), flags, ttl)
