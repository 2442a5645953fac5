"""The sides of a split: each is a group of servers that act as one ensemble.

A leader and its followers are a side. Servers with data that follow no leader, under one
configuration, are a side without a leader. They may be what is left of the real ensemble, because
they cannot join a leader of a lower epoch. If there is only one leader after a merge, each side has
the servers with equal data (`by_data`).

This module does not decide which side is kept.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Sequence
from itertools import chain, combinations
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.digest_comparison import Agreement, compare_digests
from zkprov.checks.cluster.grouping import group_alike
from zkprov.checks.gates.digests import agrees_with_leader, differs_from_leader
from zkprov.checks.gates.leaders import Leader, leaders_of
from zkprov.checks.topology.server_reports import epoch_of, leads, member_at, own_config, two_histories
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import FactOutcome, HistoryIdentity, ServerFacts, Survey

LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"


class SideClient(NamedTuple):
    """A client session. `server`: the name of the server to which it is connected."""

    server: str
    address: HostPort
    session: str


class SplitSide(msgspec.Struct, frozen=True):
    """Servers that act as one ensemble.

    `name`: a letter, see `lettered`
    `servers`: their names, by id
    `ids`: as the servers report them
    `members`: the configuration that they use
    `zxid`: the highest that one of them shows
    `why_identity_unread`: set if servers of the side serve, but have not shown whether they have a permanent znode
    `why_data_unknown`: set for a single server that may have the data of any other side
    `lacks_writes`: whether it has continued without committed writes of its own history that another side has
    """

    name: str
    servers: tuple[str, ...]
    ids: frozenset[int]
    leader: str = ""
    leader_id: int | None = None
    established: bool = False
    members: Members | None = None
    epoch: int | None = None
    zxid: int = 0
    identity: HistoryIdentity | None = None
    clients: tuple[SideClient, ...] = ()
    why_identity_unread: str = ""
    why_data_unknown: str = ""
    lacks_writes: bool = False

    @property
    def is_identity_unread(self) -> bool:
        """Whether it may have permanent znodes although `identity` is None. A side without a leader opens no session."""
        return self.identity is None and (bool(self.why_identity_unread) or not self.leader)

    @property
    def is_quorum(self) -> bool:
        """Whether its servers are a quorum of their own configuration."""
        return self.members is not None and self.members.quorums.contains_quorum(self.ids)

    def __str__(self) -> str:
        led = f"led by {self.leader}" if self.leader else "without a leader"
        return f"side {self.name}: {', '.join(self.servers)}; {led}"


def sides_of(topology: Topology, earlier: Survey | None = None) -> tuple[SplitSide, ...]:
    """Every side that the survey shows. An intact ensemble has one, or none.

    An unrelated leader makes a side only if it is at a host of the inventory. A server that only
    looks for votes, and has no data, makes none.
    """
    leaders = leaders_of_sides(topology, earlier)
    sides = [_side(leader, _servers_named(topology, leader.names)) for leader in leaders]
    sides += [_side(None, servers) for servers in _leaderless(topology, leaders)]

    # first the side with most members of the live configuration, then the one with most servers
    live_ids = {server.id for server in topology.live_servers}

    def position(side: SplitSide) -> tuple[int, int, list[str]]:
        with_live_id = sum(facts.id in live_ids for facts in topology.members if facts.name in side.servers)
        return -with_live_id, -len(side.servers), sorted(side.servers)

    return lettered(sorted(sides, key=position))


def leaders_of_sides(topology: Topology, earlier: Survey | None = None) -> list[Leader]:
    """Ours, and unrelated ones on hosts of the inventory. A fenced server that has returned looks like one of these."""
    return [leader for leader in leaders_of(topology, earlier) if not leader.stranger or leader.name in topology.beside]


def lettered(sides: Sequence[SplitSide]) -> tuple[SplitSide, ...]:
    """The sides in the same order, each with its letter. A has the lowest server id.

    So a side keeps its letter when it loses its leader, or when the evidence changes.
    """
    sides = sides[: len(LETTERS)]
    by_id = sorted(sides, key=lambda side: (not side.ids, min(side.ids, default=0), side.servers))
    return tuple(msgspec.structs.replace(side, name=LETTERS[by_id.index(side)]) for side in sides)


def _servers_named(topology: Topology, names: Container[str]) -> list[ServerFacts]:
    return [facts for facts in topology.survey.servers if facts.name in names]


def by_data(topology: Topology, earlier: Survey | None = None) -> tuple[SplitSide, ...]:
    """The servers that serve, grouped by equal data.

    Two servers differ if their digests prove it (`digest_comparison`, from 3.6), or if their znodes
    cannot belong to one history. Otherwise their counts of mismatches decide. There is one side if no
    difference is known. A server that could belong to several sides, such as one without digests, is on none.
    """

    def differ(one: Sequence[ServerFacts], other: Sequence[ServerFacts]) -> bool:
        return any(_differ(left, right, earlier) for left in one for right in other)

    def has_equal_data(facts: ServerFacts, group: Sequence[ServerFacts]) -> bool:
        return any(_agreement(facts, other, earlier) is Agreement.EQUAL for other in group) and not differ(
            [facts], group
        )

    serving = [facts for facts in topology.survey.servers if facts.serving and facts.name not in topology.beside]
    equals = group_alike(serving, has_equal_data)
    # the groups that differ from most others tell the sides apart best
    telling_first = sorted(equals, key=lambda group: -sum(differ(group, other) for other in equals))

    sides: list[list[ServerFacts]] = []
    others = []
    for group in telling_first:
        if all(differ(group, side) for side in sides):
            sides.append(group)
        else:
            others.append(group)
    if len(sides) < 2:
        sides = _by_mismatches(equals, topology.survey, earlier)
        others = []
    if len(sides) < 2:
        return sides_of(topology)
    for group in others:
        possible = [side for side in sides if not differ(group, side)]
        if len(possible) == 1:
            possible[0].extend(group)

    groups = [[facts.name for facts in side] for side in sides]
    return by_groups(topology, sorted(groups, key=lambda names: (-len(names), min(names))))


def _by_mismatches(
    equals: Sequence[list[ServerFacts]], survey: Survey, earlier: Survey | None
) -> list[list[ServerFacts]]:
    """The servers that have the leader's data, and each of the groups `equals` that has other data.

    This needs only `mntr`, and no AdminServer. Two groups that differ from the leader may also differ from each other.
    """
    led = [group for group in equals if any(map(leads, group))]
    if len(led) != 1 or any(differs_from_leader(facts, survey, earlier) for facts in led[0]):
        return []
    following = [group for group in equals if group not in led]
    differing = [group for group in following if any(differs_from_leader(facts, survey, earlier) for facts in group)]
    agreeing = [group for group in following if group not in differing and any(map(agrees_with_leader, group))]
    return [list(chain(*led, *agreeing)), *differing]


def may_have_equal_digests(sides: Sequence[SplitSide], survey: Survey, earlier: Survey | None) -> bool:
    """Whether two sides without the leader give digests, and only their counts of mismatches have separated them."""
    with_digests = [facts for facts in survey.servers if facts.hash.value is not None]
    groups = [[facts for facts in with_digests if facts.name in side.servers] for side in sides if not side.leader]
    return any(
        not any(_differ(left, right, earlier) for left in one for right in other)
        for one, other in combinations(filter(None, groups), 2)
    )


def unknown_data(topology: Topology, sides: Sequence[SplitSide]) -> dict[str, str]:
    """Name → why its data is unknown, for each member that serves and is on none of the sides of `by_data`."""
    on_sides = {name for side in sides for name in side.servers}
    left_out = [facts for facts in topology.members if facts.serving and facts.name not in on_sides]
    return {
        facts.name: "no digest to compare" if facts.hash.value else f"no digests ({facts.hash})" for facts in left_out
    }


def by_groups(topology: Topology, groups: Sequence[Sequence[str]]) -> tuple[SplitSide, ...]:
    """The sides for groups of server names."""
    leaders = leaders_of(topology)
    sides = []
    for names in groups:
        leader = next((leader for leader in leaders if leader.name in names), None)
        sides.append(_side(leader, _servers_named(topology, names)))
    return lettered(sides)


def _differ(one: ServerFacts, other: ServerFacts, earlier: Survey | None) -> bool:
    return two_histories(one, other) or _agreement(one, other, earlier) is Agreement.DIFFERENT


def _agreement(one: ServerFacts, other: ServerFacts, earlier: Survey | None) -> Agreement:
    comparison = compare_digests(one, other, earlier)
    return comparison.agreement if comparison else Agreement.UNDECIDED


def _leaderless(topology: Topology, leaders: Sequence[Leader]) -> list[list[ServerFacts]]:
    """The servers with data that follow no known leader, grouped by the configuration that each uses.

    Not included is a server that is a stopped member of a side with a leader: its id and address
    are in that side's configuration, and it could join. It uses that configuration or an older one.
    """

    def has_leader(facts: ServerFacts) -> bool:
        return any(facts.name in leader.names or _could_join(facts, leader.members, leader.epoch) for leader in leaders)

    idle = [facts for facts in topology.survey.servers if facts.has_data and not facts.serving]
    return group_alike((facts for facts in idle if not has_leader(facts)), _has_config_of)


def _has_config_of(facts: ServerFacts, group: Sequence[ServerFacts]) -> bool:
    """Servers whose configurations are unknown are one group too."""
    own = own_config(facts)
    theirs = own_config(group[0])
    if own is None or theirs is None:
        return own is theirs
    return theirs.same_list(own)


def possible_sides(facts: ServerFacts, sides: Sequence[SplitSide]) -> tuple[SplitSide, ...]:
    """The sides that a server may belong to although it does not serve, according to its configuration.

    A static configuration may have been edited since the server last served. Then its data may also be
    that of any other side that has it as a member.
    """
    own = own_config(facts)
    joinable = [side for side in sides if _could_join(facts, side.members, side.epoch)]
    if not joinable or own is None or own.version:
        return tuple(joinable)
    return tuple(side for side in sides if side in joinable or (side.members and member_at(side.members, facts)))


def _could_join(facts: ServerFacts, members: Members | None, epoch: int | None) -> bool:
    """Whether a server would follow a leader that has this configuration and epoch."""
    own = own_config(facts)
    disk = facts.disk.value
    if members is None or disk is None or own is None:
        return False
    accepted = disk.history.accepted
    if accepted is not None and epoch is not None and accepted > epoch:
        return False  # it accepts no leader of a lower epoch
    if own.same_list(members):
        return True
    seat = member_at(members, facts)
    return seat is not None and seat.id == facts.id and 0 < own.version < members.version


def with_left_over(sides: Sequence[SplitSide], servers: Iterable[ServerFacts]) -> tuple[SplitSide, ...]:
    """The sides, and one more of these servers without a leader."""
    return lettered([*sides, _side(None, servers)])


def _why_identity_unread(servers: Sequence[ServerFacts]) -> str:
    if any(facts.is_identity_hidden for facts in servers):
        return "hidden by ACLs"
    outcomes = {facts.identity.outcome for facts in servers if facts.serving}
    return "not read" if outcomes and outcomes.isdisjoint({FactOutcome.OK, FactOutcome.ABSENT}) else ""


def _side(leader: Leader | None, servers: Iterable[ServerFacts]) -> SplitSide:
    by_id = sorted(servers, key=lambda facts: (facts.id is None, facts.id or 0, facts.name))
    leader_name = leader.name if leader else ""
    first = next((facts for facts in by_id if facts.name == leader_name), by_id[0])
    identities = [facts.identity.value for facts in (first, *by_id) if facts.identity.value]
    # A server of the other side may keep its znodes when it joins this one, if both sides have the same epoch.
    if first.name == leader_name and first.identity.outcome is FactOutcome.ABSENT:
        identities = []
    zxids = [answer.zxid for facts in by_id for answer in (facts.srvr.value, facts.zabstate.value) if answer]
    epochs = [epoch for epoch in map(epoch_of, by_id) if epoch is not None]
    leaders_config = leader.members if leader else None
    return SplitSide(
        name="",
        servers=tuple(facts.name for facts in by_id),
        ids=frozenset(facts.id for facts in by_id if facts.id is not None),
        leader=leader_name,
        leader_id=leader.id if leader else None,
        established=leader is not None and leader.established,
        members=leaders_config or own_config(first),
        epoch=leader.epoch if leader else max(epochs, default=None),
        zxid=max(zxids, default=0),
        identity=identities[0] if identities else None,
        clients=tuple(client for facts in by_id for client in _clients_of(facts)),
        why_identity_unread=_why_identity_unread(by_id),
    )


def _clients_of(facts: ServerFacts) -> list[SideClient]:
    return [SideClient(facts.name, connection.address, connection.session) for connection in facts.cons.value or ()]
