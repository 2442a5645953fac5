"""The members of an ensemble: what ZooKeeper calls a configuration, with its version."""

from __future__ import annotations

from functools import cached_property

import msgspec

from zkprov.model.cluster.quorum import Hierarchical, Majority, QuorumSystem, format_ids
from zkprov.model.cluster.server import Server


class Seat(msgspec.Struct, frozen=True):
    """Where a server votes in a configuration with groups: its group, and its weight (0: it has no vote)."""

    group: int
    weight: int = 1

    def __str__(self) -> str:
        if self.weight == 1:
            return f"group {self.group}"
        return f"group {self.group}, weight {self.weight}"


class Members(msgspec.Struct, frozen=True, dict=True, cache_hash=True):
    """The configuration of an ensemble: servers by id, groups and weights if there are any, and its version.

    `version`: the zxid at which it was committed, written in hex; 0 for a static configuration.
    """

    servers: tuple[Server, ...]
    version: int = 0
    groups: tuple[tuple[int, tuple[int, ...]], ...] = ()
    weights: tuple[tuple[int, int], ...] = ()

    def __post_init__(self) -> None:
        ids = [s.id for s in self.servers]
        if ids != sorted(set(ids)):
            raise ValueError(f"server ids must be in order and differ: {ids}")
        if self.version < 0:
            raise ValueError(f"a config version cannot be negative: {self.version}")

    @classmethod
    def of(cls, *servers: Server, version: int = 0) -> Members:
        return cls(tuple(sorted(servers, key=lambda s: s.id)), version)

    @cached_property
    def ids(self) -> frozenset[int]:
        return frozenset(s.id for s in self.servers)

    @cached_property
    def voters(self) -> frozenset[int]:
        return frozenset(s.id for s in self.servers if s.votes)

    @cached_property
    def observers(self) -> frozenset[int]:
        return self.ids - self.voters

    @property
    def hierarchical(self) -> bool:
        return bool(self.groups)

    @cached_property
    def quorums(self) -> QuorumSystem:
        """The quorum rule as ZooKeeper builds it: groups contain only voters; without groups, a majority."""
        if not self.groups:
            return Majority(self.voters)
        return Hierarchical(
            tuple((g, frozenset(m) & self.voters) for g, m in self.groups),
            tuple((i, w) for i, w in self.weights if i in self.voters),
        )

    @property
    def version_hex(self) -> str:
        return f"{self.version:x}"

    @property
    def config_text(self) -> str:
        """`config 100000000 {1,2,3}`, or `static config {1,2,3}` without a version."""
        return f"config {self.version_hex} {self}" if self.version else f"static config {self}"

    def get(self, server_id: int) -> Server | None:
        return self._by_id.get(server_id)

    @cached_property
    def _by_id(self) -> dict[int, Server]:
        return {server.id: server for server in self.servers}

    def seat(self, server_id: int) -> Seat | None:
        """Group and weight of a server; None if no group names it.

        A weight that is not written is 1.
        """
        group = next((g for g, ids in self.groups if server_id in ids), None)
        return None if group is None else Seat(group, dict(self.weights).get(server_id, 1))

    def with_server(self, server: Server, seat: Seat | None = None) -> Members:
        """The configuration with `server` added, or in place of the one with its id.

        With groups, a voter gets `seat`, or keeps its own. A server that becomes an observer keeps
        its group, so that the group is known if it votes again. Its weight there is 0, because
        ZooKeeper counts a weight whether its server votes or not.

        Raises ValueError for a voter without a group, and for a seat if there are no groups.
        """
        rest = (s for s in self.servers if s.id != server.id)
        servers = tuple(sorted((*rest, server), key=lambda s: s.id))
        if not self.hierarchical:
            if seat is not None:
                raise ValueError(f"{self} has no groups, but server {server.id} is to be in {seat}")
            return msgspec.structs.replace(self, servers=servers)

        former = self.get(server.id)
        begins_to_vote = server.votes and not (former and former.votes)
        if seat is None and not begins_to_vote:
            seat = self.seat(server.id)
        if seat is None and server.votes:
            raise ValueError(f"server {server.id} is to vote, but is in no group of {self}")
        if seat is not None and not server.votes:
            seat = Seat(seat.group, weight=0)
        return self._seated(servers, server.id, seat)

    def without(self, server_id: int) -> Members:
        """The configuration without this server.

        A group that becomes empty is removed too, because ZooKeeper refuses it.
        """
        others = tuple(server for server in self.servers if server.id != server_id)
        return self._seated(others, server_id, seat=None)

    def _seated(self, servers: tuple[Server, ...], server_id: int, seat: Seat | None) -> Members:
        """The configuration with `servers`, and with `server_id` in the group of `seat` and in no other."""
        groups = {g: {i for i in ids if i != server_id} for g, ids in self.groups}
        weights = {i: w for i, w in self.weights if i != server_id}
        if seat is not None:
            groups.setdefault(seat.group, set()).add(server_id)
            weights[server_id] = seat.weight
        return msgspec.structs.replace(
            self,
            servers=servers,
            groups=tuple((g, tuple(sorted(ids))) for g, ids in sorted(groups.items()) if ids),
            weights=tuple(sorted(weights.items())),
        )

    @property
    def lines(self) -> tuple[str, ...]:
        """The `server.`, `group.` and `weight.` lines for a `reconfig`, with addresses as written here."""
        lines = [server.line for server in self.servers]
        for group, ids in self.groups:
            lines.append(f"group.{group}=" + ":".join(map(str, ids)))
        lines += [f"weight.{server_id}={weight}" for server_id, weight in self.weights]
        return tuple(lines)

    @property
    def seated(self) -> dict[int, str]:
        """Group → its voters, such as `{3*2,4}` with weights other than 1.

        Only groups that count; empty if there are no groups.
        """
        quorums = self.quorums
        return {} if isinstance(quorums, Majority) else quorums.parts

    @property
    def indispensable(self) -> list[int]:
        """The voters that every quorum needs."""
        return [voter for voter in sorted(self.voters) if not self.quorums.contains_quorum(self.voters - {voter})]

    @property
    def sole_quorum(self) -> int | None:
        """The voter whose weight makes it a quorum without the other voters; None if there is none."""
        alone = (voter for voter in self.voters if self.quorums.contains_quorum({voter}))
        return next(alone, None) if len(self.voters) > 1 else None

    @property
    def seats(self) -> str:
        """`seated` as text: `group 1 {1,2}, group 2 {3*2,4}`."""
        return ", ".join(f"group {g} {voters}" for g, voters in self.seated.items())

    def at_version(self, version: int) -> Members:
        return msgspec.structs.replace(self, version=version)

    def same_config(self, other: Members | None) -> bool:
        """Whether both are the same configuration at the same version, however they are written."""
        return other is not None and self.version == other.version and self.same_list(other)

    def same_list(self, other: Members) -> bool:
        """Whether members, roles, addresses, groups and weights are equal, however they are written.

        Ignores the version.
        """
        # most are written alike, and checking one survey takes hundreds of comparisons
        return self._is_written_like(other) or self.canonical._is_written_like(other.canonical)

    def _is_written_like(self, other: Members) -> bool:
        return (self.servers, self.groups, self.weights) == (other.servers, other.groups, other.weights)

    def same_servers(self, other: Members) -> bool:
        """Like `same_list`, but ignores client addresses.

        Most static configurations do not have them.
        """
        return self.without_clients().same_list(other.without_clients())

    def without_clients(self) -> Members:
        """The same configuration, with no client port in any line."""
        servers = tuple(msgspec.structs.replace(server, client=None) for server in self.servers)
        return msgspec.structs.replace(self, servers=servers)

    @cached_property
    def canonical(self) -> Members:
        """The configuration as ZooKeeper prints it.

        A server writes the same configuration differently in memory and on disk: see
        `Server.canonical`, and the weight 1 of a voter may be missing.
        """
        weights = dict(self.weights)
        if self.groups:
            weights = dict.fromkeys(self.voters, 1) | weights
        groups = tuple(sorted((g, tuple(sorted(ids))) for g, ids in self.groups))
        servers = tuple(server.canonical for server in self.servers)
        return Members(servers, self.version, groups=groups, weights=tuple(sorted(weights.items())))

    def __str__(self) -> str:
        """`{1,2,3} +4o`: voters in braces, observers after a plus."""
        return self._text

    @cached_property
    def _text(self) -> str:
        return " ".join([format_ids(self.voters), *(f"+{i}o" for i in sorted(self.observers))])
