"""Takes a look at the clients: the znodes of the dependents on one member, and the sessions on every server."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from functools import partial

from zkprov.checks.cluster.time_limits import number_of, tick_s
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.connect.dial import MORE_S, Dialer
from zkprov.ensemble.servers import MARGIN_S
from zkprov.ensemble.view import EnsembleView
from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.dependents import Dependent, DependentState
from zkprov.model.survey.client_look import ClientLook, Connected
from zkprov.model.survey.facts import IN_WORDS, ClientSession, Fact, Mode, Outcome, ServerFacts
from zkprov.observe.connections import is_of_all_ports, list_sessions
from zkprov.observe.dependents import MOST_IN_RUN, read_state
from zkprov.observe.four_letter_words import parse_mntr

EXPIRED = "zk_stale_sessions_expired"
"""In `mntr`: how many sessions the server has expired since its start."""
LOCAL = "zk_local_sessions"
WITHOUT_CLIENTS = (Outcome.REFUSED, Outcome.NOT_SERVING)
ALLOW_CONS = "add cons to 4lw.commands.whitelist, or enable the AdminServer"
SERVERS_TRIED = 2
"""If a system cannot be read on one member, zkprov tries another one."""
TIMES = 5
"""Reading a system may take so many times the time of a survey."""


def reading_order(topology: Topology) -> list[HostPort]:
    """The members that opened a session in the survey. The leader comes last, because it has the most work."""
    # 3.4 has no znode with the configuration
    readable = [f for f in topology.members if f.config.outcome in (Outcome.OK, Outcome.ABSENT)]
    readable.sort(key=lambda f: f.srvr.value is not None and f.srvr.value.mode is Mode.LEADER)
    return [f.client for f in readable if f.client is not None]


def look_over_network(ensemble: EnsembleView, topology: Topology, dependents: Sequence[Dependent]) -> ClientLook:
    """See `Servers.look_at_clients`."""
    rounds = SERVERS_TRIED * len(dependents) + 2
    limit_s = rounds * (TIMES * ensemble.timeout_s + MORE_S) + MARGIN_S
    return ensemble.sessions.run(_look(ensemble, topology, dependents), limit_s)


async def _look(ensemble: EnsembleView, topology: Topology, dependents: Sequence[Dependent]) -> ClientLook:
    # znodes first: a member that registers in between then has a listed session
    places = reading_order(topology)
    systems = tuple([(dependent, await _state(ensemble, places, dependent)) for dependent in dependents])
    await _close_own_sessions(ensemble, places)

    held = ensemble.sessions
    servers = _may_have_clients(topology)
    dialer = held.dialer(ensemble.timeout_s)
    leader = next((f for f in topology.members if f.srvr.value and f.srvr.value.mode is Mode.LEADER), None)
    lists = asyncio.gather(*(list_sessions(held, dialer, server) for server in servers))
    metrics = {f.name: f.mntr.value or {} for f in topology.members}
    if leader is not None and leader.client is not None and leader.mntr.value is not None:
        fresh = await held.long_answers.ask(dialer, leader.client, "mntr", parse_mntr)
        metrics[leader.name] = fresh.value or {}
    answers = dict(zip((server.name for server in servers), await lists, strict=True))

    own = ensemble.clients.own_session_ids()
    serving = [f for f in topology.members if f.serving]
    # zkprov's own sessions for reading are local ones then
    has_local_sessions = any(_number(values, LOCAL) for values in metrics.values())
    return ClientLook(
        sessions={
            int(client.session, 16): Connected(name, client.address.host, client.timeout_ms / 1000)
            for name, answer in answers.items()
            for client in answer.value or ()
            if client.session and client.session not in own
        },
        unlisted={name: why for name, answer in answers.items() if (why := _why_unlisted(answer))},
        one_port=frozenset(f.name for f in servers if _lacks_a_port(f, answers[f.name])),
        systems=systems,
        expired={name: count for name, values in metrics.items() if (count := _number(values, EXPIRED)) is not None},
        leader=leader.name if leader is not None else "",
        own_expired=0 if has_local_sessions else held.own_expired,
        has_local_sessions=has_local_sessions,
        longest_session_s=max(map(_longest_session_s, serving), default=40.0),
        tick_s=max(map(tick_s, serving), default=2.0),
    )


def _may_have_clients(topology: Topology) -> list[ServerFacts]:
    """A member that refused connections in the survey may have started since. A silent one would delay each look."""
    members = [f for f in topology.members if f.serving or f.srvr.outcome is not Outcome.TIMEOUT]
    others = [f for f in topology.with_standing(ServerStanding.JOINER, ServerStanding.ROGUE) if f.serving]
    return [*members, *others]


def _why_unlisted(answer: Fact[tuple[ClientSession, ...]]) -> str:
    """Empty if the server has listed its sessions, or has none."""
    if answer.value is not None or answer.outcome in WITHOUT_CLIENTS:
        return ""
    return ALLOW_CONS if answer.outcome is Outcome.CLOSED else f"cons: {IN_WORDS[answer.outcome]}"


def _lacks_a_port(server: ServerFacts, answer: Fact[tuple[ClientSession, ...]]) -> bool:
    """Whether the list is that of `cons`, and the server may have both a plain and a secure port."""
    if answer.value is None or is_of_all_ports(answer):
        return False
    if server.conf.value is not None:
        return bool(number_of(server, "secureClientPort", 0) and number_of(server, "clientPort", 0))
    return server.disk.value is None or bool(number_of(server, "secureClientPort", 0))


def _number(metrics: Mapping[str, str], name: str) -> int | None:
    """The provider for Prometheus prints a count as `2.0`, or as `1.2E7`."""
    try:
        return int(float(metrics[name]))
    except (KeyError, ValueError, OverflowError):
        return None


def _longest_session_s(server: ServerFacts) -> float:
    return number_of(server, "maxSessionTimeout", 20_000 * tick_s(server)) / 1000


async def _state(ensemble: EnsembleView, places: Sequence[HostPort], dependent: Dependent) -> DependentState:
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
    """If this fails, the next look tries again."""
    dialer = ensemble.sessions.dialer(ensemble.timeout_s)

    async def close(at: HostPort) -> bool:
        await ensemble.sessions.close_cut(at, dialer)
        return True

    for at in places[:1]:
        await dialer.fact(f"session@{at}", partial(close, at))
