"""Collects the configurations that each server may use, from its memory, its disk, `.next` and the ledger."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

import msgspec

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import client_of, names_us, reported_release
from zkprov.checks.cluster.server_seen_twice import distinct_servers
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server, ServerAddress
from zkprov.model.host.disk_facts import Disk
from zkprov.model.release.release import TABLE, Release
from zkprov.model.survey.facts import Fact, Mode, ServerFacts
from zkprov.model.survey.ledger_entries import GONE, LedgerEntries, Retired
from zkprov.proof.possible_configs import ObservedConfig, ServerUnderProof

NO_ID = -1
"""Ids from here downwards stand for servers whose id is unknown.

They vote in no configuration, but their disks were seen.
"""


def servers_of(topology: Topology) -> tuple[ServerUnderProof, ...]:
    """Every server that the survey or the ledger knows, and the voters that were not seen at all.

    Two servers may have one id, on an old disk and on a new one. A disk and an answer count as one
    server only if that is proved (`server_seen_twice.py`).

    Not included: unrelated servers, whose leader is no second leader of ours; hosts without a
    server; and retired servers whose disk is confirmed as destroyed or wiped, unless something is
    seen there after all.
    """
    ledger = ledger_in(topology)
    lowest = min((r for f in topology.members if (r := reported_release(f))), default=None)
    found = []
    for number, facts in enumerate(distinct_servers(topology.survey)):
        nothing = facts.disk.value is None and facts.config.value is None and facts.conf.value is None
        standing = topology.standing[facts.name]
        down = standing is ServerStanding.DOWN
        if standing is ServerStanding.STRANGER or (down and (nothing or _of_others(facts.disk.value, topology.live))):
            continue
        server_id = topology.member_id(facts) if standing is ServerStanding.MEMBER else facts.id
        found.append(_server(facts, NO_ID - number if server_id is None else server_id, ledger, lowest))
    # data that was moved aside can be put back, and a removed server that still runs has its
    # configuration in memory
    retired = ledger.retired if ledger else ()
    found += [_retired(r, ledger) for r in retired if r.fate not in GONE]
    # confirmed as gone: it uses no configuration, even if one still names it, unless its id is in
    # use again
    here = {s.id for s in found} | (topology.live.ids if topology.live else frozenset())
    found += [
        ServerUnderProof(f"{r.host} (retired {r.id})", r.id, gone=True)
        for r in retired
        if r.fate in GONE and r.id not in here
    ]
    return with_unseen_voters(found, ledger)


def _of_others(disk: Disk | None, live: Members | None) -> bool:
    """Whether a stopped server's configuration names none of our members.

    It then belongs to another ensemble.
    """
    if live is None or disk is None or disk.acting is None:
        return False
    waiting = disk.next.members if disk.next else None
    return not names_us(disk.acting.members, live) and not names_us(waiting, live)


def servers_on_disks(disks: Sequence[tuple[str, Fact[Disk]]]) -> tuple[ServerUnderProof, ...]:
    """The servers in named folders.

    A server with broken files counts as not seen, and so does a voter without a folder.
    """
    found = []
    for number, (name, fact) in enumerate(disks):
        my_id = fact.value.my_id if fact.value else None
        server_id = NO_ID - number if my_id is None else my_id
        server = _server(ServerFacts(name, None, disk=fact), server_id, None, TABLE.best)
        if my_id is None:
            server = msgspec.structs.replace(server, seen=False, fetch=_what_is_wrong(name, fact))
        found.append(server)
    return with_unseen_voters(found, None)


def with_unseen_voters(
    servers: Iterable[ServerUnderProof], ledger: LedgerEntries | None
) -> tuple[ServerUnderProof, ...]:
    """The servers, and one more for each voter in any configuration that is not among them."""
    found = list(servers)
    # files without an id may belong to any missing voter; the operator can find out which
    nameless = "; ".join(s.fetch for s in found if s.id <= NO_ID and s.fetch)
    lists = [m for s in found for seen in s.lists for m in (seen.members, seen.next) if m is not None]
    known = {s.id for s in found}
    missing: dict[int, Server] = {s.id: s for m in lists for s in m.servers if s.votes and s.id not in known}
    for server_id, server in sorted(missing.items()):
        client = client_of(server)
        host = str(client or server.address.host)
        confirmed = ledger.members[server_id].confirmed if ledger and server_id in ledger.members else 0
        fetch = nameless or f"zoo.cfg, myid and the dynamic files of server {server_id} ({host})"
        found.append(ServerUnderProof(f"server {server_id}", server_id, seen=False, confirmed=confirmed, fetch=fetch))
    return tuple(found)


def lists_on_disk(server_id: int, disk: Disk) -> Iterator[ObservedConfig]:
    """The configurations that a server may use by its files; nothing if none could be read."""
    if disk.acting is None:
        return
    if not disk.acting.members.servers:
        yield ObservedConfig(
            standalone_config(server_id), f"{disk.acting.source} (no server line, so it runs standalone)"
        )
        return
    yield _with_next(disk.acting.members, disk.acting.source, disk)


def _with_next(members: Members, source: str, disk: Disk | None) -> ObservedConfig:
    # without reconfigEnabled, a .next has no effect (QuorumPeer.setLastSeenQuorumVerifier)
    if disk is None or disk.next is None or not disk.reconfig_enabled:
        return ObservedConfig(members, source)
    return ObservedConfig.of(members, source, disk.next.members, disk.next.source)


def standalone_config(server_id: int) -> Members:
    """The configuration of a server that has none: it runs alone and accepts writes."""
    return Members.of(Server(server_id, (ServerAddress("localhost", 2888, 3888),)))


def _server(
    facts: ServerFacts, server_id: int, ledger: LedgerEntries | None, lowest: Release | None
) -> ServerUnderProof:
    """`lowest`: the release to assume for a server that reports none."""
    disk = facts.disk.value
    lists = list(lists_on_disk(server_id, disk)) if disk else []
    if facts.srvr.value and facts.srvr.value.mode is Mode.STANDALONE and facts.config.value is None:
        lists.append(ObservedConfig(standalone_config(server_id), f"{facts.name}: runs standalone"))
    shown = facts.conf.value.members if facts.conf.value else None
    for members, source in ((facts.config.value, "memory"), (shown, "conf")):
        if members is None or not members.servers or any(x.members.same_config(members) for x in lists):
            continue
        # a .next on disk is in memory too: it was written from there, or read at the start
        lists.append(_with_next(members, f"{facts.name}: {source}", disk))
    entry = ledger.members.get(server_id) if ledger else None
    same_disk = entry is not None and (not entry.disk or not disk or not disk.disk_id or disk.disk_id == entry.disk)
    release = reported_release(facts) or lowest
    # db.autocreate=false keeps a server from voting only if its release is known to support it
    obeys = release is not None and release.has_autocreate
    barred = disk is not None and _may_not_vote(disk) and not facts.serving and obeys
    seen = disk is not None and disk.acting is not None
    return ServerUnderProof(
        facts.name,
        server_id,
        tuple(lists),
        may_vote=not barred,
        # a server whose files were not seen may use any configuration seen, which includes all that
        # it could adopt
        reconfig_enabled=disk is not None and disk.reconfig_enabled,
        seen=seen,
        confirmed=entry.confirmed if entry and same_disk else 0,
        fetch="" if seen else _what_is_wrong(facts.name, facts.disk),
        oracle=disk is not None and disk.oracle and (release is None or release.has_oracle),
    )


def _retired(retired: Retired, ledger: LedgerEntries | None) -> ServerUnderProof:
    name = f"{retired.host} (retired {retired.id})"
    entry = ledger.members.get(retired.id) if ledger else None
    if retired.last_list is None:
        where = retired.where or f"{retired.host}: the configuration that was moved aside"
        return ServerUnderProof(name, retired.id, seen=False, confirmed=entry.confirmed if entry else 0, fetch=where)
    source = f"/zkprov/retired/{retired.id}"
    return ServerUnderProof(name, retired.id, (ObservedConfig(retired.last_list, source),), reconfig_enabled=True)


def _may_not_vote(disk: Disk) -> bool:
    """Whether the server is empty and may not vote: condition (d) in docs/rules.md."""
    return not disk.has_data and not disk.autocreate and not disk.initialize


def _what_is_wrong(name: str, fact: Fact[Disk]) -> str:
    if fact.value is None:
        return f"{name}: {fact.detail or fact.outcome}"
    broken = "; ".join(fact.value.problems)
    if fact.value.my_id is None and "myid" not in broken:
        broken = "; ".join(filter(None, (f"{name}/myid: missing", broken)))
    return broken or f"{name}/zoo.cfg: no server lines"
