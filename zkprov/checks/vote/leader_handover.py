"""Decides whether a leader can hand over leadership to another voter by two reconfigs.

In between, the configuration lacks the leader's vote for half a second. One quorum must be proved
then too (R1), newcomers must be no quorum then or afterwards (R2), and all other voters must be in
sync, because none may fail (R4).

`operations/restart/handover.py` hands over before a restart, `operations/remove_node/steps.py` before a removal.
"""

from __future__ import annotations

from collections.abc import Set

from zkprov.checks.changes.data_size import DataSize, data_size, sync_s, write_s
from zkprov.checks.cluster.newcomers import newcomers_rule
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.leaders import our_leaders
from zkprov.checks.gates.one_quorum import StageProof, prove_step
from zkprov.checks.health import Health
from zkprov.checks.topology.releases import too_old
from zkprov.checks.topology.server_reports import is_static
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.text.durations import duration_text
from zkprov.model.text.sizes import short_size

NEEDED = (Gate.DYNAMIC, Gate.RELEASE)
"""The gates that must pass before a configuration may be changed."""
LONGEST_SYNC_S = 3.0
"""The longest sync by snapshot that is worth a handover before a restart (`bench/handover.py`)."""
LONGEST_LOG_BYTES = 8_000_000
"""A log that a successor reads in far less than half a second. One of 160 MB has stalled a handover for 48 s."""
PATIENCE_S = 0.5
"""For so long, the others try the quorum port of a successor (`Learner.LeaderConnector`)."""


def leader_in(health: Health) -> int | None:
    """The id of the one server that leads; None if it is unknown, or if several claim to lead."""
    leaders = our_leaders(health.leaders)
    return leaders[0].id if len(leaders) == 1 else None


def why_no_transfer(health: Health, leader: int, in_sync: Set[int], members: Members | None = None) -> str:
    """Why `leader` must not hand over, in words; empty if it may.

    If it must not, it is simply stopped, and the others elect a new leader. `in_sync`: the voters
    in sync at that time. `members`: the configuration at that time, if it is not the live one.
    """
    live = health.topology.live if members is None else members
    server = None if live is None else live.get(leader)
    if live is None or server is None:
        return "no configuration could be read from any server"
    return (
        _why_unchangeable(health)
        or _why_vote_is_needed(health, live, server, in_sync)
        or _why_unproved(health, live, leader)
    )


def _why_unchangeable(health: Health) -> str:
    if is_static(health.topology.live):
        return "the configuration is static"
    for name in NEEDED:
        gate = health.gate(name)
        if gate.stops:
            return gate.summary
    return too_old(health.topology)


def _why_vote_is_needed(health: Health, live: Members, leader: Server, in_sync: Set[int]) -> str:
    # the other voters must give the vote back, and ZooKeeper counts no observer towards the new
    # quorum (error -13): one voter of two could not do it
    if not live.quorums.contains_quorum(live.voters - {leader.id}):
        return f"too few voters for it: {health.topology.names_of(live.voters)}"
    without_vote = live.with_server(leader.with_role(Role.OBSERVER))
    if missing := without_vote.voters - in_sync:
        return f"not in sync: {health.topology.names_of(missing)}; all other voters must be, until it is done (R4)"
    for when, members in (("without", without_vote), ("with", live)):
        if new_majority := newcomers_rule(members, {newcomer.id for newcomer in health.newcomers}):
            return f"{when} its vote, newcomers could elect a leader: {new_majority} (R2)"
    return ""


def _why_unproved(health: Health, live: Members, leader: int) -> str:
    for stage, proof in transfer_proofs(health, live, leader):
        if not proof.safe:
            return f"cannot prove that only one quorum is possible ({stage}: {proof.verdict}) (R1)"
    return ""


def why_election_is_better(size: DataSize | None) -> str:
    """Why a leader with this much data is restarted without a handover, in words; empty if a handover is better.

    A handover saves the election, which takes about 0.6 s at any size. But under writes, the former
    leader then has transactions that were never committed, and needs a whole snapshot. With large
    data, that costs more than the election, and the ensemble lacks a voter for as long.
    """
    if size is None or sync_s(size) <= LONGEST_SYNC_S:
        return ""
    return f"with this much data, it would need a sync of about {duration_text(round(sync_s(size)))} afterwards"


def why_may_stall(topology: Topology, members: Members, leader: int, restarted: Set[int] = frozenset()) -> str:
    """Why a handover could stop writes for `initLimit`, in words; empty if it cannot.

    If the successor opens its quorum port too late, the others begin an election in which it takes no part. That matters only
    if they are no quorum without it. Before it opens that port, it reads its newest log from the beginning (`fastForwardDataBase`).
    A large tree delays it too: by pauses of Java, and from 3.9.0 to 3.9.3 by a snapshot in progress (`takeSnapshot` is synchronized).

    `restarted`: the servers that restart first, and so begin a new log
    """
    remaining = members.without(leader)
    needed = {voter for voter in remaining.voters if not remaining.quorums.contains_quorum(remaining.voters - {voter})}
    if not needed or len(remaining.voters) == 1:
        return ""
    for name in map(topology.name_of, sorted(needed & topology.live_voters - restarted)):
        disk = topology.survey.disk(name)
        log_bytes = disk.history.log_bytes if disk else None
        if log_bytes is None:
            return f"a handover could stall, because the size of the transaction log of {name} is unknown"
        if log_bytes > LONGEST_LOG_BYTES:
            return f"a handover could stall while {name} reads its transaction log of {short_size(log_bytes)}"
    size = data_size(topology.survey)
    return "a handover could stall with this much data" if size and write_s(size) > PATIENCE_S else ""


def transfer_proofs(health: Health, live: Members, leader: int) -> tuple[StageProof, ...]:
    """Proofs of one quorum (R1), for the change to the shorter configuration and for the change back."""
    server = live.get(leader)
    assert server is not None  # noqa: S101 — the caller has found it
    observer = server.with_role(Role.OBSERVER)
    without_vote = live.with_server(observer)
    demotion = prove_step(health.topology, live, without_vote, observer)
    promotion = prove_step(health.topology, without_vote, live, server)
    return (
        *(StageProof(f"{stage} the step that takes its vote", proof) for stage, proof in demotion),
        *(StageProof(f"{stage} the step that gives it back", proof) for stage, proof in promotion),
    )
