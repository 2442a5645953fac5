"""Reads the state of the clients: the znodes of the dependents on one member, and the sessions on every server."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from functools import partial

from zkprov.checks.cluster.time_limits import number_of, tick_s
from zkprov.checks.silence.leader_count import is_certainly_out
from zkprov.checks.topology.server_reports import number_in
from zkprov.checks.topology.topology import ServerStanding, Topology
from zkprov.connect.dial import MORE_S, Dialer
from zkprov.ensemble.servers.protocol import MARGIN_S
from zkprov.ensemble.view import EnsembleView
from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.dependents import Dependent, DependentState
from zkprov.model.survey.client_look import ClientSurvey, Connected
from zkprov.model.survey.facts import IN_WORDS, ClientSession, Fact, FactOutcome, Mode, ServerFacts
from zkprov.observe.connections import Listing, list_sessions
from zkprov.observe.dependents import MOST_IN_RUN, read_state
from zkprov.observe.four_letter_words import parse_mntr

EXPIRED = "zk_stale_sessions_expired"
"""In `mntr`: how many sessions the server has expired since its start."""
LOCAL = "zk_local_sessions"
WITHOUT_CLIENTS = (FactOutcome.REFUSED, FactOutcome.NOT_SERVING)
ALLOW_CONS = "add cons to 4lw.commands.whitelist, or enable the AdminServer"
SERVERS_TRIED = 2
"""If a system cannot be read on one member, zkprov tries another one."""
FIRST_REQUEST_S = 0.2
"""How long a new session of a zkprov may take to send its first request, by which it is recognized."""
TIMES = 5
"""Reading a system may take so many times the time of a survey."""


def reading_order(topology: Topology) -> list[HostPort]:
    """The members that opened a session in the survey. The leader comes last, because it has the most work."""
    # 3.4 has no znode with the configuration
    readable = [facts for facts in topology.members if facts.config.outcome in (FactOutcome.OK, FactOutcome.ABSENT)]
    readable.sort(key=_reports_leader)
    return [facts.client for facts in readable if facts.client is not None]


def _reports_leader(server: ServerFacts) -> bool:
    return server.srvr.value is not None and server.srvr.value.mode is Mode.LEADER


def read_clients_over_network(
    ensemble: EnsembleView, topology: Topology, dependents: Sequence[Dependent]
) -> ClientSurvey:
    """See `Servers.look_at_clients`."""
    rounds = SERVERS_TRIED * len(dependents) + 2
    limit_s = rounds * (TIMES * ensemble.timeout_s + MORE_S) + MARGIN_S
    return ensemble.sessions.run(_read_clients(ensemble, topology, dependents), limit_s)


async def _read_clients(ensemble: EnsembleView, topology: Topology, dependents: Sequence[Dependent]) -> ClientSurvey:
    # znodes first: a member that registers in between then has a listed session
    places = reading_order(topology)
    systems = tuple([(dependent, await _read_system(ensemble, places, dependent)) for dependent in dependents])
    await _close_own_sessions(ensemble, places)

    sessions = ensemble.sessions
    servers = _may_have_clients(topology)
    dialer = sessions.dialer(ensemble.timeout_s)
    listing = asyncio.create_task(_list_all(ensemble, servers))

    leader = next(filter(_reports_leader, topology.members), None)
    metrics = {facts.name: facts.mntr.value or {} for facts in topology.members}
    if leader is not None and leader.client is not None and leader.mntr.value is not None:
        fresh = await sessions.long_answers.ask(dialer, leader.client, "mntr", parse_mntr)
        metrics[leader.name] = fresh.value or {}
    listings = dict(zip((server.name for server in servers), await listing, strict=True))
    answers = {name: listing.answer for name, listing in listings.items()}

    serving = [facts for facts in topology.members if facts.serving]
    # If there are local sessions, zkprov's own sessions for reading are among them.
    has_local_sessions = any(number_in(values, LOCAL) for values in metrics.values())
    return ClientSurvey(
        sessions=_connected_clients(answers),
        unlisted={name: why for name, answer in answers.items() if (why := _why_unlisted(answer))},
        unanswered=frozenset(server.name for server in servers if _is_unanswered(server, listings[server.name])),
        one_port={name: lacks_tls for name, (_, lacks_tls) in listings.items() if lacks_tls is not None},
        systems=systems,
        expired={name: count for name, values in metrics.items() if (count := number_in(values, EXPIRED)) is not None},
        leader=leader.name if leader is not None else "",
        own_expired=0 if has_local_sessions else sessions.own_expired,
        has_local_sessions=has_local_sessions,
        longest_session_s=max(map(_longest_session_s, serving), default=40.0),
        tick_s=max(map(tick_s, serving), default=2.0),
    )


async def _list_all(ensemble: EnsembleView, servers: Sequence[ServerFacts]) -> list[Listing]:
    """If a session is new, all servers are asked again, and at once, so that a client that moves is not missed."""

    async def list_once() -> list[Listing]:
        dialer = ensemble.sessions.dialer(ensemble.timeout_s)
        host_of = ensemble.inventory.host
        return await asyncio.gather(
            *(list_sessions(ensemble.sessions, dialer, one, host_of(one.name)) for one in servers)
        )

    listings = await list_once()
    if not any(client.is_new for listing in listings for client in listing.answer.value or ()):
        return listings
    await asyncio.sleep(FIRST_REQUEST_S)
    return await list_once()


def _connected_clients(answers: Mapping[str, Fact[tuple[ClientSession, ...]]]) -> dict[int, Connected]:
    """Session id → where it is connected."""
    return {
        int(client.session, 16): Connected(name, client.address.host, client.timeout_ms / 1000, client.is_secure)
        for name, answer in answers.items()
        for client in answer.value or ()
        if client.session
    }


def _may_have_clients(topology: Topology) -> list[ServerFacts]:
    """A member that refused connections in the survey may have started since. A silent one would delay each read."""
    members = [facts for facts in topology.members if facts.serving or facts.srvr.outcome is not FactOutcome.TIMEOUT]
    out = [facts for facts in topology.unasked if is_certainly_out(topology, topology.member_id(facts))]
    members = [facts for facts in members if facts not in out]
    others = topology.with_standing(ServerStanding.JOINER, ServerStanding.ROGUE)
    return [*members, *(facts for facts in others if facts.serving)]


def _why_unlisted(answer: Fact[tuple[ClientSession, ...]]) -> str:
    """Empty if the server has listed its sessions, or has none."""
    if answer.value is not None or answer.outcome in WITHOUT_CLIENTS:
        return ""
    return ALLOW_CONS if answer.outcome is FactOutcome.CLOSED else f"cons: {IN_WORDS[answer.outcome]}"


def _is_unanswered(server: ServerFacts, listing: Listing) -> bool:
    """Also if `cons` has listed less than all ports, because an AdminServer that works was too slow."""
    is_unlisted = bool(_why_unlisted(listing.answer))
    if server.zabstate.value is not None:
        return is_unlisted or listing.lacks_tls is not None
    return is_unlisted and listing.answer.is_lost


def _longest_session_s(server: ServerFacts) -> float:
    return number_of(server, "maxSessionTimeout", 20_000 * tick_s(server)) / 1000


async def _read_system(ensemble: EnsembleView, places: Sequence[HostPort], dependent: Dependent) -> DependentState:
    async def read(at: HostPort, dialer: Dialer) -> DependentState:
        session = await ensemble.sessions.session(at, dialer)
        await session.sync()
        return await read_state(session, dependent, MOST_IN_RUN)

    why = "no member serves"
    for at in places[:SERVERS_TRIED]:
        dialer = ensemble.sessions.dialer(TIMES * ensemble.timeout_s)
        answer = await dialer.fact(f"dependents@{at}", partial(read, at, dialer))
        if answer.value is not None:
            return answer.value
        why = answer.detail or IN_WORDS[answer.outcome]
    return DependentState(unread={"/": why})


async def _close_own_sessions(ensemble: EnsembleView, places: Sequence[HostPort]) -> None:
    """If this fails, the next read tries again."""
    dialer = ensemble.sessions.dialer(ensemble.timeout_s)

    async def close(at: HostPort) -> bool:
        await ensemble.sessions.close_cut(at, dialer)
        return True

    if places:
        at = places[0]
        await dialer.fact(f"session@{at}", partial(close, at))
