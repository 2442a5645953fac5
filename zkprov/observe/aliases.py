"""Makes each server count once: one that was asked under several names, and several that answered at one address."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server_ids import opened_by
from zkprov.model.survey.facts import AVOID_BALANCER, Fact, FactOutcome, ServerFacts, SharedAddress, Srvr
from zkprov.observe.target import client_of

NEAR = 1 << 20
"""Session ids that differ by less come from the same process.

This fails only with a million new sessions during a survey, or if two servers with
the same id started within 16 ms.
"""


def server_id_of(session: int, members: Members) -> int | None:
    """The id of the server that opened the session, and has this configuration; None if several members can have.

    A session id has three parts (`SessionTrackerImpl.initializeNextSessionId`): the lowest byte of the
    server's id, the start of its session tracker in milliseconds (5 bytes), and a counter (2 bytes)
    that overflows into them. The first byte was measured on 3.9.5, 3.6.4 and 3.5.10, also with static
    configurations. Of a server that is no member, only that byte is known, and 0 proves too little:
    programs that merely speak ZooKeeper's protocol leave it empty.
    """
    candidates = opened_by(session, members.ids)
    if not candidates:
        return session >> 56 or None
    return candidates[0] if len(candidates) == 1 else None


class Backend(NamedTuple):
    """A server behind an address: the id of a session that it opened, and what that session has shown."""

    session: int
    facts: ServerFacts


def separate_shared(
    servers: Sequence[ServerFacts], sessions: Mapping[str, int | None], behind: Mapping[str, Sequence[Backend]]
) -> tuple[list[ServerFacts], tuple[SharedAddress, ...]]:
    """The servers without the mixed answers of addresses that are several servers, and those addresses.

    `sessions`: as for `merge_aliases`. `behind`: name → the servers that have opened other sessions at its address.
    """
    searched = [facts for facts in servers if behind.get(facts.name)]
    direct = [facts for facts in servers if not behind.get(facts.name)]
    found = (_shared_address(facts, behind[facts.name], direct, sessions) for facts in searched)
    shared = {address.name: address for address in found if address is not None}

    addresses = tuple(shared.values())
    separated = {facts.name: _unasked_if_hidden(facts, addresses) for facts in servers if facts.name not in shared}
    for host in searched:
        if host.name in shared and shared[host.name].is_in_inventory:
            behind_it = (separated[name] for name in shared[host.name].asked if name in separated)
            own = next((facts for facts in behind_it if _runs_on(host, facts)), None)
            if own is not None:
                del separated[own.name]
            separated[host.name] = _with_answers_of(host, own)
    return [separated[facts.name] for facts in servers if facts.name in separated], addresses


def _runs_on(host: ServerFacts, server: ServerFacts) -> bool:
    """Whether the host's disk has the id of this server, which is no other host of the inventory."""
    disk = host.disk.value
    return disk is not None and disk.my_id == server.id and "inventory" not in server.known_as


def _with_answers_of(host: ServerFacts, own: ServerFacts | None) -> ServerFacts:
    """The host with the answers that its server gave at its own address. Without them, its disk could count twice."""
    if own is None:
        srvr = Fact[Srvr]("srvr", detail="its address leads to several servers")
        return ServerFacts(host.name, host.client, host.known_as, srvr=srvr)
    return msgspec.structs.replace(own, name=host.name, known_as=host.known_as, disk=host.disk)


def _shared_address(
    facts: ServerFacts, backends: Sequence[Backend], direct: Sequence[ServerFacts], sessions: Mapping[str, int | None]
) -> SharedAddress | None:
    """None if the address may be that of one server."""
    asked = []
    unreached = []
    for backend in backends:
        twin = _position_of([is_same_process(sessions.get(other.name), backend.session) for other in direct])
        if twin is None:
            unreached.append(backend.facts)
        else:
            asked.append(direct[twin].name)
    is_host = "inventory" in facts.known_as
    # with one server, the others may be down; its answers at its own address are then the better ones
    if facts.client is None or (len(backends) == 1 and (is_host or not asked)):
        return None
    return SharedAddress(facts.name, facts.client, is_host, tuple(asked), tuple(unreached))


def _unasked_if_hidden(member: ServerFacts, shared: Sequence[SharedAddress]) -> ServerFacts:
    """A silent member is not down if it serves behind a shared address, or if this machine reaches no server behind that."""
    if member.up or member.expected_id is None or "inventory" in member.known_as:
        return member
    for address in shared:
        if not address.asked or any(facts.id == member.expected_id for facts in address.unreached):
            srvr = Fact[Srvr]("srvr", detail=f"not reached from this machine: {member.srvr}")
            return msgspec.structs.replace(member, srvr=srvr, how_to_reach=AVOID_BALANCER)
    return member


def merge_aliases(servers: Sequence[ServerFacts], sessions: Mapping[str, int | None]) -> tuple[ServerFacts, ...]:
    """Each server once, under its first name, with the facts from all its names.

    `sessions`: server name → id of zkprov's session there, if any. Hosts of the inventory are never merged
    into others, because a plan looks them up by name.
    """
    kept: list[ServerFacts] = []
    for facts in servers:
        if "inventory" in facts.known_as:
            kept.append(facts)
            continue

        session = sessions.get(facts.name)
        twin = _position_of([is_same_process(sessions.get(other.name), session) for other in kept])
        if twin is not None:
            kept[twin] = _merge_facts(kept[twin], facts)
            continue
        if _never_asked(facts) and any(_is_named(facts, other) for other in servers):
            continue

        is_silent = not facts.up and facts.srvr.outcome in (FactOutcome.REFUSED, FactOutcome.TIMEOUT)
        home = _position_of([is_silent and _has_moved(host, facts) for host in kept])
        if home is None:
            kept.append(facts)
        else:
            # the address at which the others expect the member shows whether it is down
            kept[home] = msgspec.structs.replace(kept[home], srvr=facts.srvr)
    return tuple(kept)


def own_configuration(facts: ServerFacts) -> Members | None:
    """The configuration that the server itself has answered, through a session or by `conf`."""
    if facts.config.value:
        return facts.config.value
    return facts.conf.value.members if facts.conf.value else None


def _position_of(matches: list[bool]) -> int | None:
    return matches.index(True) if True in matches else None


def is_same_process(session: int | None, other: int | None) -> bool:
    """Whether one server has opened the sessions with these ids."""
    return session is not None and other is not None and abs(session - other) < NEAR


def _merge_facts(facts: ServerFacts, other: ServerFacts) -> ServerFacts:
    """`facts`, completed with the answers that only `other` has.

    The answers at a member's own address come first, because a load balancer may choose another server at any time.
    """
    prefers_other = facts.expected_id is None and other.expected_id is not None and "inventory" not in facts.known_as
    merged = {}
    for name in ServerFacts.__struct_fields__:
        ours = getattr(facts, name)
        theirs = getattr(other, name)
        if isinstance(theirs, Fact) and _is_better(theirs, ours, is_at_own_address=prefers_other):
            merged[name] = theirs
    known_as = tuple(dict.fromkeys((*facts.known_as, *other.known_as)))
    return msgspec.structs.replace(facts, known_as=known_as, **merged)


def _is_better(fact: Fact[Any], former: Fact[Any], *, is_at_own_address: bool) -> bool:
    """Whether `fact` replaces `former`, which is the same question to the same server under another name."""
    if fact.value is not None:
        return is_at_own_address or former.value is None
    # a balancer cuts each connection that it gives to a server that is down
    return is_at_own_address and former.is_lost and fact.outcome is not FactOutcome.NOT_ASKED


def _has_moved(host: ServerFacts, named: ServerFacts) -> bool:
    """Whether no server runs on this host of the inventory, but its disk is that of the member `named`.

    The host then has another address in the inventory than in the configuration.
    """
    disk = host.disk.value
    return (
        "inventory" in host.known_as
        and not host.up
        and disk is not None
        and disk.active is False
        and _is_named(named, host)
    )


def _never_asked(facts: ServerFacts) -> bool:
    """Whether only another member's configuration names the server, without a client port or with a
    host name that does not resolve here.
    """
    return facts.client is None or facts.srvr.outcome is FactOutcome.NOT_ASKED


def _is_named(named: ServerFacts, other: ServerFacts) -> bool:
    """Whether `named`, which was never asked, is the server `other`.

    It is if `other` has the same address in its own configuration. If `other` is down, the
    configuration on its disk counts.
    """
    if other.client is None or other.id is None or other.id != named.expected_id or _never_asked(other):
        return False
    own = own_configuration(other)
    disk = other.disk.value
    if own is None and disk is not None and disk.my_id == other.id and disk.start_config is not None:
        own = disk.start_config.members
    line = own.get(other.id) if own else None
    if line is None:
        return False
    if named.client:
        client, _ = client_of(line)
        return named.client == client
    return f"{line.address.host}:{line.address.quorum_port}" == named.name
