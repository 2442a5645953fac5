"""A split as a repair plan describes it: its sides and their servers, the kept side, and the evidence.

Pure values; this module judges nothing.
"""

from __future__ import annotations

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.inventory.kafka import RegisteredBroker

BY_DATA = "data"
"""There is one leader, but the data differs.

The sides are then told apart by their data, not by their leaders.
"""
VOTERS = "servers"
"""The kind of evidence that says how many voters are on a side."""


class SideServer(msgspec.Struct, frozen=True):
    """One server of a side.

    `host`: its inventory host; empty if there is none
    `clients`: its sessions, each as `address session`
    `gone`: the operator's reason, if the server is confirmed as switched off
    `unread`: whether it is kept although its disk was not read. The run does without its host
    """

    name: str
    host: str
    id: int | None
    up: bool
    zxid: int = 0
    clients: tuple[str, ...] = ()
    gone: str = ""
    unread: bool = False

    def __str__(self) -> str:
        return self.name


class SideSeen(msgspec.Struct, frozen=True):
    """A side when the plan was made.

    `history`: in words
    `identity`: `path@czxid/ctime`, in hex and ms; empty if it was not read
    """

    name: str
    servers: tuple[SideServer, ...]
    leader: str = ""
    epoch: int | None = None
    zxid: int = 0
    members: Members | None = None
    history: str = ""
    identity: str = ""

    @property
    def ids(self) -> frozenset[int]:
        return frozenset(s.id for s in self.servers if s.id is not None)


class SideEvidence(msgspec.Struct, frozen=True):
    """One kind of evidence.

    `each`: name of a side → what this side has
    `favours`: the side that the evidence supports; empty if none
    """

    what: str
    each: dict[str, str]
    favours: str = ""


class Split(msgspec.Struct, frozen=True):
    """The sides of a split.

    `keep`: name of the side that is kept
    `proposed`: name of the side that the evidence supports; empty for a tie
    `told_by` (`differ_in` in the code): what tells the sides apart
    `label`: ending of the folders to which data is moved aside
    `brokers`: the Kafka brokers that were registered on a side that is not kept
    """

    sides: tuple[SideSeen, ...]
    keep: str
    proposed: str
    evidence: tuple[SideEvidence, ...]
    label: str
    differ_in: str = msgspec.field(default="leaders", name="told_by")
    brokers: tuple[RegisteredBroker, ...] = ()

    @property
    def kept(self) -> SideSeen:
        return next(s for s in self.sides if s.name == self.keep)

    @property
    def lost(self) -> tuple[SideSeen, ...]:
        return tuple(s for s in self.sides if s.name != self.keep)

    @property
    def losers(self) -> tuple[SideServer, ...]:
        """The servers to fence: those with most clients first, then running ones, then by id."""
        servers = [server for side in self.lost for server in side.servers]
        return tuple(sorted(servers, key=_fencing_order))

    @property
    def hosts(self) -> tuple[str, ...]:
        """The inventory hosts of all sides, without those that are unread, or confirmed as switched off."""
        servers = [server for side in self.sides for server in side.servers if not server.unread]
        return tuple(dict.fromkeys(server.host for server in servers if server.host and not server.gone))

    @property
    def names(self) -> frozenset[str]:
        """The servers of all sides."""
        return frozenset(server.name for side in self.sides for server in side.servers)

    @property
    def unread_ids(self) -> frozenset[int]:
        return frozenset(server.id for server in self.kept.servers if server.unread and server.id is not None)


def _fencing_order(server: SideServer) -> tuple[int, bool, bool, int, str]:
    return -len(server.clients), not server.up, server.id is None, server.id or 0, server.name
