"""Proves R1 for an ensemble as a survey shows it, and as each step of a plan would leave it."""

from __future__ import annotations

from collections.abc import Sequence, Set

import msgspec

from zkprov.checks.cluster.electorate import servers_of, with_unseen_voters
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import client_of, member_at
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.rendered_config import joiner_list
from zkprov.checks.verdict import Evidence, GateResult, Purpose, Verdict, in_short, listed
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, Server
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.survey.ledger_entries import GONE, LEFT_BEHIND
from zkprov.proof import prove
from zkprov.proof.possible_configs import ObservedConfig, ServerUnderProof, all_configs

SOURCES = ("/zookeeper/config", "configurations on disk, and .next", "ledger: retired")


def one_quorum(topology: Topology, purpose: Purpose) -> GateResult:
    """The gate: no two disjoint sets of the servers seen can each elect a leader (R1)."""
    result = prove.prove(servers_of(topology))
    if result.safe and (seeking := _seeking(topology)):
        evidence = tuple(Evidence(f.name, "runs without a leader, and its configuration is unknown") for f in seeking)
        remedy = f"give zkprov read access to the disk of {listed(f.name for f in seeking)}, or stop the server"
        return GateResult(Gate.ONE_QUORUM, Verdict.UNKNOWN, in_short(evidence), evidence, SOURCES, remedy=remedy)
    if result.safe:
        said = f"proved for {result.servers} servers and {result.lists} configuration{'s' * (result.lists != 1)}"
        return GateResult(Gate.ONE_QUORUM, Verdict.PASS, said, (), SOURCES)
    evidence = tuple(Evidence("", line) for line in result.witness.lines()) if result.witness else ()
    if result.verdict is prove.Verdict.UNSAFE:
        said = "two sets of servers can each elect a leader"
        return GateResult(Gate.ONE_QUORUM, Verdict.FAIL, said, evidence, SOURCES, unsafe=True, remedy="zkprov prove")
    return GateResult(
        Gate.ONE_QUORUM,
        Verdict.UNKNOWN,
        result.reason,
        evidence,
        SOURCES,
        remedy=f"missing for the proof: {'; '.join(result.fetch)}{_or_gone(topology)}" if result.fetch else "",
    )


def _or_gone(topology: Topology) -> str:
    """How to do without the disk of a removed server whose last configuration is unknown; empty if there is none."""
    ledger = ledger_in(topology)
    unread = (r for r in (ledger.retired if ledger else ()) if r.fate not in GONE and r.last_list is None)
    one = next(unread, None)
    if one is None:
        return ""
    return f"; if the disk of {one.host} no longer exists: zkprov retired attest {one.id} --destroyed --reason …"


def _seeking(topology: Topology) -> list[ServerFacts]:
    """Servers outside the configuration that run without a leader, under an unknown configuration.

    Each of them asks others for votes. A removed server whose disk was left in place is not
    included, because the proof covers what its disk allows. If the disk was moved aside or is
    confirmed as gone, a server that runs there is another one, with an unknown configuration.
    """
    ledger = ledger_in(topology)
    kept = {r.client for r in (ledger.retired if ledger else ()) if r.fate == LEFT_BEHIND} - {None}
    return [
        f
        for f in topology.with_standing(ServerStanding.DOWN)
        if f.up and f.disk.value is None and f.config.value is None and f.conf.value is None and f.client not in kept
    ]


def prove_step(
    topology: Topology, before: Members, after: Members, server: Server
) -> tuple[tuple[str, prove.Proof], ...]:
    """The proofs for the states of one step: `before` it, `crash within` it, and `after` it.

    `before` may be a configuration that earlier steps of the plan lead to. Then the servers that
    use the live configuration now are assumed to have followed, and added servers to exist. A
    server that does not serve keeps what it has.

    `server`: the one that the step is about. If it has no configuration yet, it starts with the one
    rendered for it.
    """
    live = topology.live
    version = before.version
    if live is not None and not before.same_list(live):
        version = max(before.version, live.version + 1)
    old = before.at_version(version)
    new = after.at_version(version + 1)
    serving = _serving(topology)
    servers = servers_of(topology)
    if live is not None and not before.same_list(live):
        servers = state_after_step(servers, live, old, serving)
    servers = _present(servers, topology, old)
    starting = _starting(servers, topology, old, [server, *(s for s in after.servers if s.id != server.id)])
    if after.same_list(before):
        proved = prove.prove(starting)
        first = proved if proved.safe else prove.prove(servers)
        return ("before", first), ("after", proved)
    crash = prove.prove(state_within_step(starting, old, new))
    if crash.safe:
        # the crash covers every state, from the one before the step to the one after it
        return ("before", crash), ("crash within", crash), ("after", crash)
    named = frozenset(here.name for s in new.servers if (here := _here(starting, topology, s)))
    done = state_after_step(starting, old, new, serving | named)
    return ("before", prove.prove(starting)), ("crash within", crash), ("after", prove.prove(done))


def prove_move(topology: Topology, before: Members, to: Server) -> tuple[tuple[str, prove.Proof], ...]:
    """Like `prove_step`, for a member that changes its address to that of `to`.

    It stays the same server, so it is found by its id and not by its address. `before` is the live
    configuration.
    """
    old = before
    new = before.with_server(to).at_version(before.version + 1)
    servers = servers_of(topology)
    crash = prove.prove(state_within_step(servers, old, new))
    if crash.safe:
        return ("before", crash), ("crash within", crash), ("after", crash)
    done = state_after_step(servers, old, new, _serving(topology))
    return ("before", prove.prove(servers)), ("crash within", crash), ("after", prove.prove(done))


def _serving(topology: Topology) -> frozenset[str]:
    return frozenset(f.name for f in topology.with_standing(ServerStanding.MEMBER, ServerStanding.JOINER) if f.serving)


def state_within_step(
    servers: tuple[ServerUnderProof, ...], before: Members, after: Members
) -> tuple[ServerUnderProof, ...]:
    """Every state that a crash within the step from `before` to `after` can leave, as one state.

    Each server named in either configuration may use what it has, or `before` with `after` as its
    `.next`, or `after`, whatever the others do. That is more than can happen: `after` alone exists
    on a disk only once a quorum of both configurations has at least the `.next`.

    This gives no false alarm if any quorum of one configuration meets any quorum of the other. That
    is so for one vote more or less with majorities, and for one server more or less in a group. A
    set that can elect a leader needs a quorum of `before` or of `after` (in a legal history it
    needed one of `before`, and its members have at most moved from there to `after`), and two such
    quorums always meet.

    For a larger change (one weight changed by more than 1), it may call a step unsafe that
    ZooKeeper would survive.
    """
    stages = (
        ObservedConfig.of(before, "this step, not committed", after, "this step's .next"),
        ObservedConfig(after, "this step, committed"),
    )
    return tuple(
        msgspec.structs.replace(s, lists=(*s.lists, *stages)) if s.id in before.ids | after.ids and not s.gone else s
        for s in servers
    )


def state_after_step(
    servers: tuple[ServerUnderProof, ...], before: Members, after: Members, names: Set[str]
) -> tuple[ServerUnderProof, ...]:
    """The servers as a step leaves them.

    Those in `names` that used `before` use `after`. All others keep what they have, also what is
    only assumed.
    """
    assumed = all_configs(servers)
    found = []
    for s in servers:
        if not s.seen:
            older = tuple(x for x in assumed if x.members.version >= s.confirmed)
            s = msgspec.structs.replace(s, supposed=(*s.supposed, *older))  # noqa: PLW2901
        here = [ObservedConfig(after, x.source) if x.members.same_list(before) else x for x in s.lists]
        found.append(msgspec.structs.replace(s, lists=tuple(dict.fromkeys(here))) if s.name in names else s)
    return tuple(found)


def _present(
    servers: tuple[ServerUnderProof, ...], topology: Topology, members: Members
) -> tuple[ServerUnderProof, ...]:
    """The servers, with those that earlier steps will have added."""
    lists = (ObservedConfig(members, "after the previous steps"),)
    found = list(servers)
    for server in members.servers:
        here = _here(found, topology, server)
        if here is None:
            found.append(ServerUnderProof(_name(found, topology, server), server.id, lists, reconfig_enabled=True))
        elif here.seen and not here.lists:
            found[found.index(here)] = msgspec.structs.replace(here, lists=lists)
    return tuple(found)


def _starting(
    servers: tuple[ServerUnderProof, ...], topology: Topology, before: Members, named: Sequence[Server]
) -> tuple[ServerUnderProof, ...]:
    """The servers, with each of `named`: as it is, or with the files that are rendered for it."""
    found = list(servers)
    for server in named:
        here = _here(found, topology, server)
        if here is not None and (here.lists or not here.seen):
            continue
        own = ObservedConfig(joiner_list(before, server), f"the files for server {server.id}")
        found = [s for s in found if s is not here]
        found.append(ServerUnderProof(_name(found, topology, server), server.id, (own,), reconfig_enabled=True))
    return with_unseen_voters(found, None)


def _here(servers: Sequence[ServerUnderProof], topology: Topology, server: Server) -> ServerUnderProof | None:
    """The one in `servers` that is this server, by its address, because another disk may have its id."""
    facts = _facts_of(topology, server)
    short, long = _names(topology, server)
    for s in servers:
        if s.id != server.id:
            continue
        if s.name == long or (facts is not None and s.name == facts.name):
            return s
        # a voter that was not seen is another disk if some configuration has it at another address
        if s.name == short and (s.seen or not _elsewhere(servers, server)):
            return s
    return None


def _elsewhere(servers: Sequence[ServerUnderProof], server: Server) -> bool:
    lists = [m for s in servers for seen in s.lists for m in (seen.members, seen.next) if m is not None]
    named = [x for m in lists if (x := m.get(server.id)) is not None and x.votes]
    return any(not x.same_place(server) for x in named)


def _facts_of(topology: Topology, server: Server) -> ServerFacts | None:
    """What the survey saw of this server."""
    servers = topology.survey.servers
    at = [client_of(server)]
    if server.client is not None:
        at += [HostPort(a.host, server.client.port) for a in server.addresses]
    place = next((f for place in at if place for f in servers if f.client == place), None)
    return place or next((f for f in topology.members if member_at(Members.of(server), f)), None)


def _name(servers: Sequence[ServerUnderProof], topology: Topology, server: Server) -> str:
    """The name for a server that does not exist yet. Two disks with one id get different names."""
    short, long = _names(topology, server)
    return long if any(s.name == short for s in servers) else short


def _names(topology: Topology, server: Server) -> tuple[str, str]:
    facts = _facts_of(topology, server)
    return f"server {server.id}", f"server {server.id} ({facts.name if facts else server.address.host})"
