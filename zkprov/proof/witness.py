"""Builds the counterexample for an unsafe state: which servers could elect which leader, and by which files."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import Majority, format_ids
from zkprov.proof.partition import Budget, OutOfBudget, QuorumTest, bits, union
from zkprov.proof.possible_configs import How, Option, ServerUnderProof, options_of
from zkprov.proof.search import ElectionChoice, Voter

BY_ORACLE = " by its oracle"


class Standing(msgspec.Struct, frozen=True):
    """One server of a side, and the configuration that it uses.

    `members`, `next`: the configuration, and its newer `.next`, as text
    `version`, `next_version`: in hex
    """

    server: str
    id: int
    members: str
    version: str
    source: str
    how: How
    next: str = ""
    next_version: str = ""
    next_source: str = ""

    def source_text(self) -> str:
        """Where it can be seen that this server uses its configuration."""
        where = f"{self.source} with {self.next_source}" if self.next else self.source
        if self.how is How.ADOPTED:
            return f"{self.server} can adopt {where}"
        if self.how is How.ASSUMED:
            return f"{self.server} (not read) may have {where}"
        return where if where.startswith(self.server) else f"{self.server}: {where}"


class Side(msgspec.Struct, frozen=True):
    """A set of servers that can elect `leader`.

    `under`: the configuration that the leader then uses.
    """

    leader: int
    leader_server: str
    under: str
    servers: tuple[Standing, ...]

    @property
    def ids(self) -> frozenset[int]:
        return frozenset(s.id for s in self.servers)

    def __str__(self) -> str:
        return f"can elect {self.leader_server} with config {self.under}"


class Witness(msgspec.Struct, frozen=True):
    """Two disjoint sets of servers, each of which can elect a leader."""

    first: Side
    second: Side

    @property
    def sides(self) -> tuple[Side, Side]:
        return self.first, self.second

    def lines(self) -> list[str]:
        """One line a side: `{1,2}    can elect zk2 with config {1,2,3}         zk1/zoo.cfg:9, zk2/zoo.cfg:9`."""
        who = [format_ids(side.ids) for side in self.sides]
        what = [str(side) for side in self.sides]
        first = max(map(len, who))
        second = max(map(len, what))
        return [
            f"{w:<{first}}  {e:<{second}}  {', '.join(s.source_text() for s in side.servers)}"
            for w, e, side in zip(who, what, self.sides, strict=True)
        ]

    def __str__(self) -> str:
        return "\n".join(self.lines())

    @property
    def assumed(self) -> tuple[str, ...]:
        """The servers whose configuration the counterexample only assumes."""
        return tuple(sorted({s.server for side in self.sides for s in side.servers if s.how is How.ASSUMED}))


class _Election(NamedTuple):
    """A possible election.

    `group`: the servers, as bits
    `leader`: its position
    `under`: position → the option that the server uses
    """

    group: int
    leader: int
    under: dict[int, Option]


class ProofCase:
    """Servers prepared for the search: each quorum rule once, each id a bit, each option a choice.

    In its methods, `assume` says whether assumed configurations count.
    """

    def __init__(self, servers: Sequence[ServerUnderProof]) -> None:
        self.servers = [s for s in servers if not s.gone]
        self._bit_of = {i: 1 << n for n, i in enumerate(dict.fromkeys(s.id for s in self._unique_first()))}
        self.lists: list[QuorumTest] = []
        self._index: dict[object, int] = {}
        self._compiled: dict[tuple[int, bool], tuple[Members, int, int]] = {}
        self._any_oracle = any(s.oracle for s in self.servers)
        self._ways: list[list[tuple[Option, ElectionChoice]]] = [
            self._ways_of(server, options) if server.may_vote else []
            for server, options in zip(self.servers, options_of(self.servers), strict=True)
        ]

    def _ways_of(self, server: ServerUnderProof, options: Sequence[Option]) -> list[tuple[Option, ElectionChoice]]:
        """Of options with the same effect, only the first."""
        first: dict[ElectionChoice, Option] = {}
        for option in options:
            first.setdefault(self._choice(option, self._oracle(server, option)), option)
        return [(option, choice) for choice, option in first.items()]

    def _oracle(self, server: ServerUnderProof, option: Option) -> bool:
        """Whether the server may have an oracle.

        If its files were not read, it may have one if another server does.
        """
        return server.oracle or (option.how is How.ASSUMED and self._any_oracle)

    def _unique_first(self) -> list[ServerUnderProof]:
        """The servers, with repeated ids at the end.

        So a server's position is mostly the bit of its id.
        """
        seen: set[int] = set()
        twins = [s for s in self.servers if s.id in seen or seen.add(s.id)]  # type: ignore[func-returns-value]
        self.servers = [s for s in self.servers if not any(s is t for t in twins)] + twins
        return self.servers

    def _compile(self, members: Members, oracle: bool) -> tuple[int, int]:
        """Index of the configuration's quorum rule in `lists`, and its voters as bits of ids."""
        known = self._compiled.get((id(members), oracle))
        if known is None:
            voters = members.voters
            quorums = Majority(voters, oracle=len(voters) == 2) if oracle else members.quorums
            if quorums not in self._index:
                self._index[quorums] = len(self.lists)
                self.lists.append(QuorumTest(quorums, self._bit_of))
            # keeps `members` alive, because Python could reuse its id() for another object
            known = (members, self._index[quorums], sum(self._bit_of.get(i, 0) for i in voters))
            self._compiled[id(members), oracle] = known
        return known[1], known[2]

    def _choice(self, option: Option, oracle: bool) -> ElectionChoice:
        number, voters = self._compile(option.list.members, oracle)
        needs = 1 << number
        knows = voters
        if option.list.next is not None:
            number, more = self._compile(option.list.next, oracle)
            needs = needs | 1 << number
            knows = knows | more
        return ElectionChoice(needs, knows, voters)

    def actors(self, assume: bool) -> list[Voter]:
        return [
            Voter(self._bit_of[s.id], tuple(c for o, c in ways if assume or o.how is not How.ASSUMED))
            for s, ways in zip(self.servers, self._ways, strict=True)
        ]

    def witness(self, sides: tuple[int, int], assume: bool, budget: Budget) -> Witness:
        """The counterexample for two sides, as small as `budget` allows.

        Removes servers with assumed and adopted configurations first. Then adds servers that use
        the same configuration as their leader.
        """
        first = self._least(sides[0], assume, budget)
        second = self._least(sides[1], assume, budget)
        first = self._with_like(first, ~second.group, assume)
        second = self._with_like(second, ~first.group, assume)
        one = self._side(first)
        two = self._side(second)
        return Witness(*sorted((one, two), key=lambda side: sorted(side.ids)))

    def _least(self, group: int, assume: bool, budget: Budget) -> _Election:
        election = self._elect(group, assume)
        if election is None:
            raise AssertionError("the search named a set that cannot elect by the rule")
        ranks = list(How)
        under = election.under
        with contextlib.suppress(OutOfBudget):
            for position in sorted(under, key=lambda p: (-ranks.index(under[p].how), -self.servers[p].id)):
                budget.spend()
                election = self._elect(election.group & ~(1 << position), assume) or election
        return election

    def _with_like(self, election: _Election, allowed: int, assume: bool) -> _Election:
        """Add the servers that use the leader's configuration from their own disk.

        Readers expect to see them.
        """
        alike = election.under[election.leader].list.content
        group = election.group
        for position, ways in enumerate(self._ways):
            if allowed >> position & 1 and any(o.how is How.OWN and o.list.content == alike for o, _ in ways):
                group |= 1 << position
        larger = self._elect(group, assume)
        return larger if larger and larger.group == group else election

    def _elect(self, group: int, assume: bool) -> _Election | None:
        """The largest part of a set that can elect a leader, with the highest possible id as leader."""
        positions = sorted((b.bit_length() - 1 for b in bits(group)), key=lambda p: -self.servers[p].id)
        held = self._held_by(positions)
        for position in positions:
            me = self._bit_of[self.servers[position].id]
            for option, choice in self._ways[position]:
                if not me & choice.leads or choice.needs & ~held or (option.how is How.ASSUMED and not assume):
                    continue
                if found := self._follow(group, position, option, choice, assume):
                    return found
        return None

    def _follow(
        self, group: int, leader: int, option: Option, choice: ElectionChoice, assume: bool
    ) -> _Election | None:
        leader_bit = self._bit_of[self.servers[leader].id]
        under: dict[int, tuple[Option, ElectionChoice]] = {leader: (option, choice)}
        able: dict[int, list[tuple[Option, ElectionChoice]]] = {leader: [(option, choice)]}
        for b in bits(group & ~(1 << leader)):
            position = b.bit_length() - 1
            if self._bit_of[self.servers[position].id] & choice.knows:
                able[position] = [
                    (o, c)
                    for o, c in self._ways[position]
                    if c.knows & leader_bit and (assume or o.how is not How.ASSUMED)
                ]
        while True:
            held = self._held_by(able)
            under = {
                p: good[0] for p, ways in able.items() if (good := [way for way in ways if not way[1].needs & ~held])
            }
            if leader not in under:
                return None
            if len(under) == len(able):
                return _Election(sum(1 << p for p in under), leader, {p: o for p, (o, _) in under.items()})
            able = {p: able[p] for p in under}

    def _held_by(self, positions: Iterable[int]) -> int:
        """The configurations (as bits) of which these servers are a quorum."""
        ids = union(self._bit_of[self.servers[position].id] for position in positions)
        return sum(1 << n for n, test in enumerate(self.lists) if test.held_by(ids))

    def _side(self, election: _Election) -> Side:
        standings = []
        for position, option in sorted(election.under.items(), key=lambda item: (self.servers[item[0]].id, item[0])):
            server = self.servers[position]
            seen = option.list
            members = seen.members
            following = seen.next
            more = (str(following), following.version_hex, seen.next_source) if following else ()
            standings.append(
                Standing(server.name, server.id, str(members), members.version_hex, seen.source, option.how, *more)
            )
        leader = self.servers[election.leader]
        option = election.under[election.leader]
        alone = len(standings) == 1 and self._oracle(leader, option) and len(option.list.members.voters) == 2
        under = f"{option.list}{BY_ORACLE}" if alone else str(option.list)
        return Side(leader.id, leader.name, under, tuple(standings))
