"""What a load records: the writes that were acknowledged, and the pauses between them.

Each client owns one znode and its children. The version of that znode counts the client's `setData`, and the names of
its sequential children count its creates. A few numbers therefore prove every write, however long the load runs.
"""

from __future__ import annotations

from collections.abc import Collection

import msgspec

from zkprov.lab.busy.sizes import Load

ITEM = "item-"
LOCK = "lock-"
SHORTEST_PAUSE_S = 0.02
"""Shorter pauses are not listed in a record."""
_SEQUENCE_DIGITS = 10


class Acknowledged(msgspec.Struct):
    """What the ensemble has confirmed to one client.

    `path`, `version`: of its znode. `creates`: the number of children ever created. `items`: its persistent children.
    `deleting`: an item whose delete has no answer yet, and which may therefore be gone.
    """

    path: str
    version: int = 0
    creates: int = 0
    items: list[str] = []
    deleting: str = ""


class ObservedZnode(msgspec.Struct, frozen=True):
    """What a server has of a client's znode. The defaults stand for a znode that does not exist."""

    version: int = 0
    cversion: int = 0
    children: Collection[str] = ()

    @property
    def creates(self) -> int:
        """The number of children ever created. `cversion` counts creates and deletes."""
        return (self.cversion + len(self.children)) // 2

    @property
    def items(self) -> list[str]:
        return sorted(child for child in self.children if child.startswith(ITEM))


class LostWrites(msgspec.Struct, frozen=True):
    """Acknowledged writes to `path` that `server` does not have. Each operation of a multi counts as one."""

    path: str
    server: str
    writes: int


class LoadPause(msgspec.Struct, frozen=True):
    """A time in which a write was due and no client got an acknowledgement. `began`: in seconds since 1970."""

    began: float
    seconds: float


class Record(msgspec.Struct):
    """The file that a load writes every second, and when it ends.

    `complete`: the load has ended, and sent no write after this record. `unanswered`: writes with an unknown outcome.
    `pauses`: the latest noticeable ones. `losses`: what clients found missing when they connected again.
    """

    load: Load
    began: float
    saved: float = 0.0
    complete: bool = False
    writes: int = 0
    unanswered: int = 0
    connected: int = 0
    sessions_opened: int = 0
    sessions_expired: int = 0
    watches_fired: int = 0
    longest_pause_s: float = 0.0
    pauses: list[LoadPause] = []
    losses: list[LostWrites] = []
    clients: list[Acknowledged] = []


def sequence_of(name: str) -> int:
    return int(name[-_SEQUENCE_DIGITS:])


def lost_writes(acknowledged: Acknowledged, znode: ObservedZnode, *, still_writing: bool = False) -> int:
    """How many acknowledged writes are missing in `znode`.

    `still_writing`: the client may have written after `acknowledged`. Then only the counters can be compared.
    """
    lost_sets = max(0, acknowledged.version - znode.version)
    lost_creates = max(0, acknowledged.creates - znode.creates)
    if still_writing:
        return lost_sets + lost_creates
    missing = set(acknowledged.items) - set(znode.items) - {acknowledged.deleting}
    unexpected = set(znode.items) - set(acknowledged.items)
    # An item with a later number comes from a create that had no answer.
    undeleted = [item for item in unexpected if sequence_of(item) < acknowledged.creates]
    return lost_sets + max(lost_creates, len(missing)) + len(undeleted)
