"""What to do about members that do not serve, or that could not be asked."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set

from zkprov.checks.silence.leader_count import is_certainly_out
from zkprov.checks.silence.unread_hosts import suggest_access
from zkprov.checks.topology.server_reports import expected_elsewhere
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.server import is_ip_address
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step, only_if
from zkprov.model.survey.facts import FactOutcome, ServerFacts
from zkprov.model.survey.server_settings import may_lead_unseen

ASK_ALL = (
    "name the client port of each member, at an address that works from this machine: "
    "--connect ADDRESS:PORT,ADDRESS:PORT,…, or zkprov_address in the inventory"
)
"""What to do if members could not be asked."""

ALLOW_LONGER_SYNC = manual_step(
    "if the logs show a sync that times out, reduce the load, or raise initLimit in each zoo.cfg, which needs a restart"
)
"""For servers that run, but do not serve. ZooKeeper repeats such a sync for ever."""

_TUNNEL_FAILURES = frozenset({FactOutcome.TRUNCATED, FactOutcome.DENIED, FactOutcome.JUNK})
"""A tunnel is refused only if nothing listens at its end."""
_SSH_FAILURES = _TUNNEL_FAILURES | {FactOutcome.REFUSED}

_FactsById = Mapping[int, ServerFacts | None]
"""None for a member that the survey does not have."""


class BringBack(Suggestion):
    """The manual step for the members `ids`, which do not serve. `with_starts` replaces it if zkprov has a command."""

    ids: frozenset[int]

    @classmethod
    def of(cls, ids: Iterable[int], what_to_do: str) -> BringBack:
        step = cls(None, what_to_do)
        step.ids = frozenset(ids)
        return step


def suggest_asking_all(topology: Topology) -> Suggestion:
    """What to do about members that were not asked. One with a known client port has a name that does not resolve."""
    unreached = topology.unasked if topology.live else topology.survey.servers
    for facts in unreached:
        if facts.how_to_reach:
            return manual_step(facts.how_to_reach)
    if logins := suggest_access(facts for facts in unreached if facts.disk.outcome is FactOutcome.DENIED):
        return logins[0]  # with SSH, zkprov needs no other way to the client ports

    hosts = dict.fromkeys(facts.client.host for facts in topology.unasked if facts.client)
    unresolved = [host for host in hosts if not is_ip_address(host)]
    if unresolved:
        return manual_step(f"this machine cannot resolve {', '.join(unresolved)}; {ASK_ALL}")
    return manual_step(ASK_ALL)


def suggest_bringing_back(topology: Topology, excused: Set[int] = frozenset()) -> Suggestions:
    """What to do about members that do not serve: start those that are down, otherwise read their logs."""
    expected = {server.id: topology.member(server.id) for server in topology.live_servers if server.id not in excused}
    not_serving = {server_id: facts for server_id, facts in expected.items() if not (facts and facts.serving)}
    down = {server_id: facts for server_id, facts in not_serving.items() if not (facts and facts.up)}
    down |= {server_id: facts for server_id, facts in not_serving.items() if facts and facts.is_behind_firewall}
    live = topology.live

    if expected and not not_serving:
        return (manual_step("wait until the server that is ending has been replaced, and serves again"),)
    if live is None or not down:
        advice = BringBack.of(not_serving, _advice_for_running(topology, not_serving))
        is_outage = live is not None and not any(facts.serving for facts in topology.members)
        return (advice, ALLOW_LONGER_SYNC) if is_outage else (advice,)
    if live.quorums.contains_quorum(live.voters - not_serving.keys()):
        return _advice_with_quorum(topology, down)
    return (manual_step(_advice_without_quorum(topology, down)),)


def _advice_for_running(topology: Topology, not_serving: _FactsById) -> str:
    if len(not_serving) == 1:
        (facts,) = not_serving.values()
        if facts is not None and may_lead_unseen(facts):
            return (
                f"{facts.name} may be the leader: with leaderServes=no, only its AdminServer shows that; "
                "enable the AdminServer on all members, and set zkprov_admin_port"
            )
    return f"read the server log on {topology.names_of(not_serving)}: the server runs, but does not serve"


def _advice_with_quorum(topology: Topology, down: _FactsById) -> Suggestions:
    if _unseen(topology, down) == down.keys():
        return (manual_step(_advice_for_unseen(topology, down.keys())),)
    advice = f"bring {topology.names_of(down)} back"
    moved = [facts.name for facts in down.values() if facts is not None and expected_elsewhere(facts)]
    if moved:
        return BringBack.of(down, advice), *only_if("its host has a new address", Verb.SET_ADDRESS.command(moved[0]))
    if _timed_out(down) == down.keys():
        subject = "it" if len(down) == 1 else "they"
        advice += f": {subject} may hang or be cut off"
    return (BringBack.of(down, advice),)


def _advice_without_quorum(topology: Topology, down: _FactsById) -> str:
    unseen = _unseen(topology, down)
    hung = _timed_out(down) - unseen
    stopped = down.keys() - hung - unseen
    steps = [_advice_for_unseen(topology, unseen)] if unseen else []
    if stopped:
        steps.append(f"start ZooKeeper on the hosts of {topology.names_of(stopped)}, with the disks that they had")
    if hung:
        processes = "its process" if len(hung) == 1 else "their processes"
        steps.append(f"{topology.names_of(hung)} may hang or be cut off: look at {processes}")
    return "; ".join(steps)


def _advice_for_unseen(topology: Topology, unseen: Set[int]) -> str:
    subject = "it" if len(unseen) == 1 else "they"
    advice = f"make {topology.names_of(unseen)} reachable for zkprov: {subject} may still serve"
    is_closed = any(facts.is_behind_firewall for facts in topology.members)
    return f"{advice}; open the client port, or set zkprov_tunnel: true" if is_closed else advice


def _unseen(topology: Topology, members: _FactsById) -> set[int]:
    """Those that may serve, although their port has told nothing: not asked, behind a firewall, or if SSH fails for a tunnel."""
    unasked = {server_id for server_id, facts in members.items() if facts in topology.unasked}
    may_follow = {server_id for server_id in unasked if not is_certainly_out(topology, server_id)}
    closed = {server_id for server_id, facts in members.items() if facts and facts.is_behind_firewall}
    unread = {server_id: facts for server_id, facts in members.items() if facts and facts.disk.outcome in _SSH_FAILURES}
    return (
        may_follow
        | closed
        | {server_id for server_id, facts in unread.items() if facts.srvr.outcome in _TUNNEL_FAILURES}
    )


def _timed_out(members: _FactsById) -> set[int]:
    return {server_id for server_id, facts in members.items() if facts and facts.srvr.outcome is FactOutcome.TIMEOUT}
