"""Finds members that run with their data and cannot join.

A server refuses a leader whose epoch is lower than the one that it has accepted.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.checks.cluster.server_reports import leads, member_at
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.leaders import Leader
from zkprov.checks.verdict import Evidence, Signs
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import ServerFacts, Survey


def members_that_cannot_join(topology: Topology, leader: Leader, earlier: Survey | None) -> Signs:
    """Evidence (proved, suspected) of members that cannot join `leader`, which is established.

    A server that has accepted an epoch belonged to a quorum that was about to follow its leader,
    and follows no older one. So an established leader of an older epoch has another history. But a
    disk is read a moment after the leader is asked, and there may be an election in between. So it
    is proved only if the leader still has the older epoch in the next survey.
    """
    found: list[Evidence] = []
    doubted: list[Evidence] = []
    if leader.epoch is None:
        return (), ()
    for facts in topology.survey.servers:
        disk = facts.disk.value
        if disk is None or not disk.has_data or facts.serving or not (facts.up or disk.active):
            continue
        if facts.name in leader.names or not _is_ours(topology, facts):
            continue
        accepted = disk.history.accepted
        if accepted is None or accepted <= leader.epoch:
            continue
        phase = f", phase {facts.zabstate.value.phase}" if facts.zabstate.value else ""
        what = f"runs, but does not serve{phase}: it has accepted epoch {accepted} (acceptedEpoch), but the leader is in {leader.epoch}"
        before = earlier.by_name(facts.name) if earlier else None
        accepted_epoch = before.disk.value.history.accepted if before and before.disk.value else None
        stood = (
            before is not None and not before.serving and accepted_epoch is not None and accepted_epoch > leader.epoch
        )
        (found if stood and _led_before(leader, earlier) else doubted).append(Evidence(facts.name, what))
    return tuple(found), tuple(doubted)


def voters_left_alone(topology: Topology, leader: Leader, earlier: Survey | None) -> Signs:
    """(proved, suspected): a server with data that the other voters in its configuration have left.

    They follow another leader. That leader is not in its configuration. If this configuration is
    older than the leader's, the server is just a member that was down, and does not count.
    """
    theirs = leader.members
    if theirs is None or leader.id is None:
        return (), ()
    found: list[Evidence] = []
    doubted: list[Evidence] = []
    for facts in topology.survey.servers:
        disk = facts.disk.value
        runs = facts.up or (disk is not None and bool(disk.active))
        if disk is None or disk.acting is None or not disk.has_data or facts.serving or not runs:
            continue
        own = disk.acting.members
        seat = member_at(theirs, facts)
        stays = seat is not None and seat.id == facts.id and facts.id in own.voters
        if not stays or own.same_list(theirs) or own.version < theirs.version or leader.id in own.ids:
            continue
        taken = frozenset(i for i in own.voters & leader.followers if _same_place(own, theirs, i))
        if not taken or own.quorums.contains_quorum(own.voters - taken):
            continue
        what = f"has data, but does not serve; of its members {own} ({disk.acting.source}), {topology.names_of(taken)} follow {leader.name}"
        before = earlier.by_name(facts.name) if earlier else None
        stood = before is not None and not before.serving and before.disk.value is not None
        (found if stood and _led_before(leader, earlier) else doubted).append(Evidence(facts.name, what))
    return tuple(found), tuple(doubted)


class Origin(msgspec.Struct, frozen=True):
    """Where the history of a leader comes from, as far as its files show it.

    `own`: whether it began on the leader's own disk, and has nothing of ours.
    """

    own: bool
    evidence: Evidence


def origin(topology: Topology, leader: Leader, alone: Sequence[Evidence]) -> Origin:
    """Where a leader's history comes from, if it took the other voters from the servers in `alone`.

    There are two explanations. The other voters were taken over by another ensemble. Or an operator
    is changing the configuration manually, and has not restarted the servers in `alone` yet. Both
    leave the same configurations, and an equal identity proves nothing.

    The difference is how the leader, which was not in the old configuration, got its data. A server
    that joins gets a snapshot, which is older than its first log. A server that began by itself has
    an empty `snapshot.0` and no such snapshot. This proves a separate history only if nothing was
    purged, which would delete `snapshot.0` first, and if the first log has a later epoch than all
    that the servers in `alone` went through. Otherwise the leader may be one of their own first
    servers, removed earlier.
    """
    name = leader.name
    disk = topology.survey.disk(leader.name)
    if disk is None or not disk.history.snapshots or not disk.history.logs:
        return Origin(False, Evidence(name, "unknown where its data comes from: its files could not be read"))
    snapshots = disk.history.snapshots
    first = disk.history.logs[0]
    before = [z for z in snapshots if 0 < z < first]
    if before:
        what = f"joined with a snapshot of zxid {before[0]:#x}, before its first log ({first:#x}), so its data comes from another server"
        return Origin(False, Evidence(name, f"{what}, perhaps from these"))
    names = {e.server for e in alone}
    histories = [f.disk.value.history for f in topology.survey.servers if f.name in names and f.disk.value]
    past = max((e for h in histories for e in (h.current, h.accepted) if e is not None), default=None)
    if snapshots[0] == 0 and past is not None and first >> 32 > past:
        what = (
            f"started empty, so it lacks older data: before its first log ({first:#x}) it has only an empty snapshot.0"
        )
        return Origin(True, Evidence(name, f"{what}, and nothing of epoch {past}"))
    return Origin(False, Evidence(name, f"its files do not show where its data comes from (first log: {first:#x})"))


def _same_place(one: Members, other: Members, server_id: int) -> bool:
    here = one.get(server_id)
    there = other.get(server_id)
    return here is not None and there is not None and here.same_place(there)


def _led_before(leader: Leader, earlier: Survey | None) -> bool:
    before = earlier.by_name(leader.name) if earlier else None
    return before is not None and leads(before)


def _is_ours(topology: Topology, facts: ServerFacts) -> bool:
    """Whether the server has the id of a member, or is at a host of the inventory."""
    return topology.member_id(facts) in (topology.live.ids if topology.live else ()) or "inventory" in facts.known_as
