"""Decides whether the ensemble has a quorum, and so whether clients can write.

Only a server that opens ordinary sessions counts as serving. A server in read-only mode
(`readonlymode.enabled`) answers readers and `mntr`, but does so because it has no quorum.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum
from typing import Any

from zkprov.checks.topology.topology import Topology
from zkprov.model.survey.facts import Fact, FactOutcome, ServerFacts

MAY_SERVE_OTHERS = (FactOutcome.TIMEOUT, FactOutcome.TRUNCATED, FactOutcome.JUNK, FactOutcome.CLOSED)
"""A firewall, `maxClientCnxns` or a port for TLS may keep out only zkprov."""
FEWEST_FOR_ALL = 3
"""Fewer addresses of `--connect` are probably only a part of the ensemble."""


class QuorumState(StrEnum):
    """`held`: a member serves, which it does only while its leader has a quorum.

    `lost`: so many voters are down, or say that they have no quorum, that the rest is none.
    `unreachable`: no member serves, but those that do not answer may serve other clients.
    `unknown`: too few servers could be asked, or their answers contradict each other.
    """

    HELD = "held"
    LOST = "lost"
    UNREACHABLE = "unreachable"
    UNKNOWN = "unknown"

    @property
    def stops_writes(self) -> bool:
        """Whether a client on this machine certainly cannot write."""
        return self in (QuorumState.LOST, QuorumState.UNREACHABLE)


def quorum_state(topology: Topology) -> QuorumState:
    """The state of the quorum of the live configuration."""
    live = topology.live
    if live is None:
        return _without_configuration(topology)

    serving = topology.serving_ids
    late = _members_with(topology, *MAY_SERVE_OTHERS)
    late |= {topology.member_id(facts) for facts in topology.members if facts.is_behind_firewall}
    # a server that does not trust zkprov's certificate runs, and may serve others
    unasked = _members_with(topology, FactOutcome.DENIED, FactOutcome.NOT_ASKED)
    may_have_quorum = live.quorums.contains_quorum((serving | late | unasked) & live.voters)
    if serving:
        # a leader serves for a moment after its followers have ended, and a firewall may refuse only zkprov
        return QuorumState.HELD if may_have_quorum else QuorumState.UNKNOWN
    if not may_have_quorum:
        return QuorumState.LOST
    if live.quorums.contains_quorum(unasked & live.voters):
        return QuorumState.UNKNOWN
    return QuorumState.UNREACHABLE


def refusing_members(topology: Topology) -> list[ServerFacts]:
    """The members that refuse zkprov's certificate or login, if none serves zkprov and a quorum may serve others.

    Without a configuration, every server that was asked counts as a member.
    """
    live = topology.live
    members = topology.survey.servers if live is None else topology.members
    refusing = [facts for facts in members if refusal_of(facts) is not None]
    if any(facts.serving for facts in members):
        return []
    if live is None:
        return refusing
    may_serve = set(map(topology.member_id, refusing)) | _members_with(topology, FactOutcome.TRUNCATED)
    return refusing if live.quorums.contains_quorum(may_serve & live.voters) else []


def refusal_of(facts: ServerFacts) -> Fact[Any] | None:
    """The answer with which the server has refused a connection or a session of zkprov; None if it has not."""
    if facts.srvr.no_access:
        return None  # the sshd has refused the tunnel
    answers: tuple[Fact[Any], ...] = (facts.srvr, facts.config)
    return next((answer for answer in answers if answer.outcome is FactOutcome.DENIED), None)


def _members_with(topology: Topology, *outcomes: FactOutcome) -> set[int]:
    """The ids of the members for which `srvr` had one of these outcomes."""
    return {topology.member_id(facts) for facts in topology.members if facts.srvr.outcome in outcomes}


def _without_configuration(topology: Topology) -> QuorumState:
    """Without a quorum, only the disks show the configuration, and `--connect` cannot read them."""
    servers = topology.survey.servers
    if any(f.serving for f in servers):
        return QuorumState.UNKNOWN
    if any(f.srvr.outcome is FactOutcome.NOT_SERVING for f in servers):
        return QuorumState.LOST if _lacks_majority(topology.survey.from_connect) else QuorumState.UNREACHABLE
    # without one word of ZooKeeper, the addresses may be wrong, so the quorum is not called lost
    return QuorumState.UNREACHABLE if servers and all(map(_gives_no_answer, servers)) else QuorumState.UNKNOWN


def _lacks_majority(named: Sequence[ServerFacts]) -> bool:
    """Takes the addresses of `--connect` for the voters."""
    out = [facts for facts in named if facts.srvr.outcome in (FactOutcome.REFUSED, FactOutcome.NOT_SERVING)]
    return len(named) >= FEWEST_FOR_ALL and 2 * len(out) > len(named)


def _gives_no_answer(facts: ServerFacts) -> bool:
    """The name of a stopped container or pod does not resolve, and a balancer without servers cuts the connection."""
    is_unresolved = facts.is_from_connect and facts.srvr.outcome is FactOutcome.NOT_ASKED
    return facts.is_port_closed or facts.srvr.is_lost or is_unresolved
