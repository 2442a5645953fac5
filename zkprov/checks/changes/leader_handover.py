"""Decides whether a leader can hand over leadership to another voter by two reconfigs.

In between, the configuration lacks the leader's vote for half a second. One quorum must be proved
then too (R1), newcomers must be no quorum (R2), and all other voters must be in sync, because none
may fail (R4).

`operations/restart/handover.py` hands over before a restart, `operations/remove_node/steps.py` before a removal.
"""

from __future__ import annotations

from collections.abc import Set

from zkprov.checks.changes.data_size import DataSize, sync_s
from zkprov.checks.cluster.newcomers import newcomers_rule
from zkprov.checks.cluster.releases import too_old
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role
from zkprov.model.text.durations import short_duration
from zkprov.proof.prove import Proof

NEEDED = (Gate.DYNAMIC, Gate.RELEASE)
"""The gates that must pass before a configuration may be changed."""
LONGEST_SYNC_S = 3.0
"""The longest sync by snapshot that is worth a handover before a restart (`bench/handover.py`)."""


def leader_in(health: Health) -> int | None:
    """The id of the one server that leads; None if it is unknown, or if several claim to lead."""
    ours = [x.id for x in health.leaders if not x.stranger]
    return ours[0] if len(ours) == 1 else None


def why_no_transfer(health: Health, leader: int, here: Set[int]) -> str:
    """Why `leader` must not hand over, in words; empty if it may.

    If it must not, it is simply stopped, and the others elect a new leader. `here`: the voters in
    sync at that time.
    """
    live = health.topology.live
    server = live.get(leader) if live is not None else None
    if live is None or server is None:
        return "no configuration could be read from any server"
    for name in NEEDED:
        gate = health.gate(name)
        if gate.stops:
            return gate.summary
    if old := too_old(health.topology):
        return old
    # the other voters must give the vote back, and ZooKeeper counts no observer towards the new
    # quorum (error -13): one voter of two could not do it
    if not live.quorums.contains_quorum(live.voters - {leader}):
        return f"too few voters for it: {health.topology.names_of(live.voters)}"
    shorter = live.with_server(server.with_role(Role.OBSERVER))
    missing = shorter.voters - here
    if missing:
        return f"not in sync: {health.topology.names_of(missing)}; all other voters must be, until it is done (R4)"
    if violated := newcomers_rule(shorter, {n.id for n in health.newcomers}):
        return f"without its vote, newcomers could elect a leader: {violated} (R2)"
    for label, proof in transfer_proofs(health, live, leader):
        if not proof.safe:
            return f"cannot prove that only one quorum is possible ({label}: {proof.verdict}) (R1)"
    return ""


def why_election_is_better(size: DataSize | None) -> str:
    """Why a leader with this much data is restarted without a handover, in words; empty if a handover is better.

    A handover saves the election, which takes about 0.6 s at any size. But under writes, the former
    leader then has transactions that were never committed, and needs a whole snapshot. With large
    data, that costs more than the election, and the ensemble lacks a voter for as long.
    """
    if size is None or sync_s(size) <= LONGEST_SYNC_S:
        return ""
    return f"with this much data, it would need a sync of about {short_duration(round(sync_s(size)))} afterwards"


def transfer_proofs(health: Health, live: Members, leader: int) -> tuple[tuple[str, Proof], ...]:
    """Proofs of one quorum (R1), for the change to the shorter configuration and for the change back."""
    server = live.get(leader)
    assert server is not None  # noqa: S101 — the caller has found it
    observer = server.with_role(Role.OBSERVER)
    shorter = live.with_server(observer)
    there = prove_step(health.topology, live, shorter, observer)
    back = prove_step(health.topology, shorter, live, server)
    return (
        *((f"{x} the step that takes its vote", p) for x, p in there),
        *((f"{x} the step that gives it back", p) for x, p in back),
    )
