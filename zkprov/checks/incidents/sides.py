"""The sides of a split: each is a group of servers that act as one ensemble.

A leader and its followers are a side. Servers with data that follow no leader, under one
configuration, are a side without a leader. They may be what is left of the real ensemble, because
they cannot join a leader of a lower epoch. If there is only one leader after a merge, each side has
the servers with equal data (`by_data`).

This module does not decide which side is kept.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from zkprov.checks.cluster.digest_comparison import Agreement, compare_digests, logged_digests
from zkprov.checks.cluster.server_reports import epoch_of, member_at, own_list, two_histories
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gates.leaders import Leader, leaders_of
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import Identity, ServerFacts, Survey

LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"


class Side(msgspec.Struct, frozen=True):
    """Servers that act as one ensemble.

    `name`: a letter; A is the side of the live configuration, if there is one
    `servers`: their names, by id
    `ids`: as the servers report them
    `members`: the configuration that they use
    `zxid`: the highest that one of them shows
    `clients`: (server, address, session) of each client session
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
    identity: Identity | None = None
    clients: tuple[tuple[str, HostPort, str], ...] = ()

    def __str__(self) -> str:
        led = f"led by {self.leader}" if self.leader else "without a leader"
        return f"side {self.name}: {', '.join(self.servers)}; {led}"


def sides_of(topology: Topology, earlier: Survey | None = None) -> tuple[Side, ...]:
    """Every side that the survey shows. An intact ensemble has one, or none.

    An unrelated leader makes a side only if it is at a host of the inventory. A server that only
    looks for votes, and has no data, makes none.
    """
    led = [x for x in leaders_of(topology, earlier) if not x.stranger or x.name in topology.beside]
    taken = frozenset(name for x in led for name in x.names)
    groups: list[tuple[Leader | None, list[ServerFacts]]] = []
    groups += [(x, [f for f in topology.survey.servers if f.name in x.names]) for x in led]
    groups += [(None, group) for group in _leaderless(topology, taken, led)]
    # first the side with most members of the live configuration, then the one with most servers
    live = topology.live.ids if topology.live else frozenset[int]()

    def rank(group: tuple[Leader | None, Sequence[ServerFacts]]) -> tuple[int, int, list[str]]:
        members = sum(topology.standing[f.name] is ServerStanding.MEMBER and f.id in live for f in group[1])
        return -members, -len(group[1]), sorted(f.name for f in group[1])

    return tuple(_side(LETTERS[n], x, group) for n, (x, group) in enumerate(sorted(groups, key=rank)[: len(LETTERS)]))


def by_data(topology: Topology, earlier: Survey | None = None) -> tuple[Side, ...]:
    """The servers that serve, grouped by equal data.

    Two servers differ if their digests prove it (`digest_comparison`, from 3.6), or if their znodes
    cannot belong to one history. There is one side if no difference is known. A server without a
    digest or identity joins the largest group.
    """
    serving = [f for f in topology.survey.servers if f.serving and f.name not in topology.beside]
    comparable = [f for f in serving if logged_digests(f) or f.identity.value]
    groups: list[list[ServerFacts]] = []
    for facts in comparable:
        home = next((g for g in groups if not any(_differ(facts, other, earlier) for other in g)), None)
        if home is None:
            groups.append([facts])
        else:
            home.append(facts)
    if len(groups) < 2:
        return sides_of(topology)
    groups.sort(key=lambda g: (-len(g), min(f.name for f in g)))
    groups[0] += [f for f in topology.members if f.serving and f not in comparable]
    return by_groups(topology, [[f.name for f in group] for group in groups])


def by_groups(topology: Topology, groups: Sequence[Sequence[str]]) -> tuple[Side, ...]:
    """The sides for groups of server names."""
    leaders = leaders_of(topology)
    found = []
    for letter, group in zip(LETTERS, groups, strict=False):
        leader = next((x for x in leaders if x.name in group), None)
        found.append(_side(letter, leader, [f for f in topology.survey.servers if f.name in group]))
    return tuple(found)


def _differ(one: ServerFacts, other: ServerFacts, earlier: Survey | None) -> bool:
    if two_histories(one, other):
        return True
    comparison = compare_digests(one, other, earlier)
    return comparison is not None and comparison.agreement is Agreement.DIFFERENT


def _leaderless(topology: Topology, taken: frozenset[str], led: Sequence[Leader]) -> list[list[ServerFacts]]:
    """The servers with data that follow no known leader, grouped by the configuration that each uses.

    Not included is a server that is a stopped member of a side with a leader: its id and address
    are in that side's configuration, and it could join. It uses that configuration or an older one.
    """
    groups: list[tuple[Members | None, list[ServerFacts]]] = []
    for facts in topology.survey.servers:
        disk = facts.disk.value
        if facts.name in taken or facts.serving or not (disk is not None and disk.has_data):
            continue
        own = own_list(facts)
        if any(_could_join(facts, x.members, x.epoch) for x in led):
            continue
        home = next((g for m, g in groups if (m is own or (m and own and m.same_list(own)))), None)
        if home is None:
            groups.append((own, [facts]))
        else:
            home.append(facts)
    return [group for _, group in groups]


def possible_sides(facts: ServerFacts, sides: Sequence[Side]) -> tuple[Side, ...]:
    """The sides that a server may belong to although it does not serve, according to its configuration.

    A static configuration may have been edited since the server last served. Then its data may also be
    that of any other side that has it as a member.
    """
    own = own_list(facts)
    joinable = [side for side in sides if _could_join(facts, side.members, side.epoch)]
    if not joinable or own is None or own.version:
        return tuple(joinable)
    return tuple(side for side in sides if side in joinable or (side.members and member_at(side.members, facts)))


def _could_join(facts: ServerFacts, members: Members | None, epoch: int | None) -> bool:
    """Whether a server would follow a leader that has this configuration and epoch."""
    own = own_list(facts)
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


def left_over(number: int, servers: Iterable[ServerFacts]) -> Side:
    """Servers without a leader, as the side with that number."""
    return _side(LETTERS[number % len(LETTERS)], None, servers)


def _side(name: str, leader: Leader | None, servers: Iterable[ServerFacts]) -> Side:
    found = sorted(servers, key=lambda f: (f.id is None, f.id or 0, f.name))
    head = next((f for f in found if leader is not None and f.name == leader.name), found[0])
    identities = [f.identity.value for f in (head, *found) if f.identity.value]
    zxids = [f.srvr.value.zxid for f in found if f.srvr.value] + [
        f.zabstate.value.zxid for f in found if f.zabstate.value
    ]
    return Side(
        name=name,
        servers=tuple(f.name for f in found),
        ids=frozenset(f.id for f in found if f.id is not None),
        leader=leader.name if leader else "",
        leader_id=leader.id if leader else None,
        established=leader.established if leader else False,
        members=(leader.members if leader else None) or own_list(head),
        epoch=leader.epoch if leader else max((e for f in found if (e := epoch_of(f)) is not None), default=None),
        zxid=max(zxids, default=0),
        identity=identities[0] if identities else None,
        clients=tuple((f.name, c.address, c.session) for f in found for c in f.cons.value or ()),
    )
