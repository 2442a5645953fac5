"""Finds members that run with their data and cannot join.

A server refuses a leader whose epoch is lower than the one that it has accepted.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set

import msgspec

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.gates.leaders import Leader
from zkprov.checks.topology.server_reports import leads, member_at
from zkprov.checks.topology.static_lists import differs_by_one
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Evidence, Undecided
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import ServerFacts, Survey


def members_that_cannot_join(topology: Topology, leader: Leader, earlier: Survey | None) -> Iterator[Evidence]:
    """Signs of members that cannot join `leader`, which is established.

    A server that has accepted an epoch belonged to a quorum that was about to follow its leader,
    and follows no older one. So an established leader of an older epoch has another history. But a
    disk is read a moment after the leader is asked, and there may be an election in between. So it
    is proved only if the leader still has the older epoch in the next survey.
    """
    if leader.epoch is None:
        return
    for facts in filter(_waits_with_data, topology.survey.servers):
        accepted = _accepted_epoch(facts)
        if accepted <= leader.epoch or facts.name in leader.names or not _is_ours(topology, facts):
            continue
        phase = f", phase {facts.zabstate.value.phase}" if facts.zabstate.value else ""
        epochs = f"it has accepted epoch {accepted} (acceptedEpoch), but the leader is in {leader.epoch}"
        what = f"runs, but does not serve{phase}: {epochs}"

        before = _not_serving_before(facts, leader, earlier)
        is_proved = before is not None and _accepted_epoch(before) > leader.epoch
        yield Evidence(facts.name, what) if is_proved else Undecided(facts.name, what)


def _waits_with_data(facts: ServerFacts) -> bool:
    """Whether the server runs with data, but does not serve."""
    return facts.has_process and facts.has_data and not facts.serving


def _accepted_epoch(facts: ServerFacts) -> int:
    """The epoch in the server's acceptedEpoch; −1 if unknown."""
    disk = facts.disk.value
    return -1 if disk is None or disk.history.accepted is None else disk.history.accepted


def _not_serving_before(facts: ServerFacts, leader: Leader, earlier: Survey | None) -> ServerFacts | None:
    """The server in the earlier survey, if it did not serve then either, while the same leader led."""
    if earlier is None:
        return None
    leader_before = earlier.by_name(leader.name)
    before = earlier.by_name(facts.name)
    if leader_before is None or not leads(leader_before) or before is None or before.serving:
        return None
    return before


def voters_left_alone(topology: Topology, leader: Leader, earlier: Survey | None) -> Iterator[Evidence]:
    """Signs of a server with data that the other voters in its configuration have left.

    They follow another leader. That leader is not in its configuration. If this configuration is
    older than the leader's, the server is just a member that was down, and does not count.
    """
    for facts in filter(_waits_with_data, topology.survey.servers):
        own = facts.disk.value.start_config if facts.disk.value else None
        if own is None:
            continue
        lost_voters = _voters_lost_to(leader, facts, own.members)
        if not lost_voters or own.members.quorums.contains_quorum(own.members.voters - lost_voters):
            continue
        is_change_by_one = leader.members is not None and differs_by_one(own.members, leader.members)
        if is_change_by_one and _has_shared_history(topology, leader, facts):
            continue
        left = f"of its members {own.members} ({own.source}), {topology.names_of(lost_voters)} follow {leader.name}"
        what = f"has data, but does not serve; {left}"

        before = _not_serving_before(facts, leader, earlier)
        is_proved = before is not None and before.disk.value is not None
        yield Evidence(facts.name, what) if is_proved else Undecided(facts.name, what)


def _has_shared_history(topology: Topology, leader: Leader, facts: ServerFacts) -> bool:
    """Whether the leader is known to have the history of this server. A change by one may have added it.

    Otherwise it may have brought the data of another ensemble, and the server may have the last copy of ours.
    """
    leaders_disk = topology.survey.disk(leader.name)
    if leaders_disk is not None and leaders_disk.history.began_in_process:
        return True
    ledger = ledger_in(topology)
    if ledger is None:
        return False
    entry = ledger.members.get(topology.member_id(facts))
    oldest_s = facts.disk.value.history.oldest_s if facts.disk.value else None
    has_recorded_its_disk = entry is not None and oldest_s is not None and entry.since_ms / 1000 >= oldest_s
    return has_recorded_its_disk or ledger.open_run is not None


def _voters_lost_to(leader: Leader, facts: ServerFacts, own: Members) -> frozenset[int]:
    """The voters of the server's configuration `own` that follow a leader which is not in it."""
    leaders_config = leader.members
    if leaders_config is None or leader.id is None or leader.id in own.ids:
        return frozenset()
    if own.same_list(leaders_config) or own.version < leaders_config.version:
        return frozenset()
    line = member_at(leaders_config, facts)
    is_in_both = line is not None and line.id == facts.id and facts.id in own.voters
    if not is_in_both:
        return frozenset()
    return frozenset(voter for voter in own.voters & leader.followers if _same_place(own, leaders_config, voter))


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

    def undecided(why: str) -> Origin:
        return Origin(own=False, evidence=Evidence(leader.name, why))

    disk = topology.survey.disk(leader.name)
    if disk is None or not disk.history.snapshots or not disk.history.logs:
        return undecided("unknown where its data comes from: its files could not be read")

    first_log = disk.history.logs[0]
    before_first_log = f"before its first log ({first_log:#x})"
    received = [zxid for zxid in disk.history.snapshots if 0 < zxid < first_log]
    if received:
        joined = f"joined with a snapshot of zxid {received[0]:#x}, {before_first_log}"
        return undecided(f"{joined}, so its data comes from another server, perhaps from these")

    last_epoch = _last_epoch_of(topology.survey, {evidence.server for evidence in alone})
    if disk.history.snapshots[0] == 0 and last_epoch is not None and first_log >> 32 > last_epoch:
        files = f"{before_first_log} it has only an empty snapshot.0, and nothing of epoch {last_epoch}"
        return Origin(own=True, evidence=Evidence(leader.name, f"started empty, so it lacks older data: {files}"))
    return undecided(f"its files do not show where its data comes from (first log: {first_log:#x})")


def _last_epoch_of(survey: Survey, names: Set[str]) -> int | None:
    """The latest epoch that one of these servers has accepted or followed; None if unknown."""
    histories = [facts.disk.value.history for facts in survey.servers if facts.name in names and facts.disk.value]
    epochs = [epoch for history in histories for epoch in (history.current, history.accepted) if epoch is not None]
    return max(epochs, default=None)


def _same_place(one: Members, other: Members, server_id: int) -> bool:
    here = one.get(server_id)
    there = other.get(server_id)
    return here is not None and there is not None and here.same_place(there)


def _is_ours(topology: Topology, facts: ServerFacts) -> bool:
    """Whether the server has the id of a member, or is at a host of the inventory."""
    return topology.live_server(topology.member_id(facts)) is not None or "inventory" in facts.known_as
