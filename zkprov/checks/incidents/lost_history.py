"""Checks whether the ensemble still serves the history that it had.

It compares disks, zkprov's marks, and what a watch saw before.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from zkprov.checks.copies.dropped import dropped_under_leader, was_started_after
from zkprov.checks.copies.writes import began_empty_after, files_of
from zkprov.checks.gates.leaders import Leader
from zkprov.checks.topology.server_reports import config_on_disk, leads, our_ids_in, two_histories, uptime_s
from zkprov.checks.topology.topology import ServerStanding, Topology
from zkprov.checks.verdict import Evidence, Undecided
from zkprov.model.host.disk_facts import History
from zkprov.model.survey.facts import LASTING, FactOutcome, ServerFacts, Survey

LEDGER = LASTING[0]


class LastHealthy(msgspec.Struct, frozen=True):
    """What a watch saw when the ensemble was last well. Everything later must continue from there.

    `zxid`: the highest of its leaders.
    """

    survey: Survey
    zxid: int = 0


def lost_transactions(
    topology: Topology, leader: Leader, earlier: Survey | None, confirmed: LastHealthy | None
) -> Iterator[Evidence]:
    """Signs of zxids that the ensemble had and that an established leader has not reached.

    A disk is compared with the leader's answer in the next survey, because an election in between
    can only raise the leader's zxid. A configuration on disk was committed at its version, and a
    snapshot contains only what was committed. A log may contain more, so it is not used.
    """
    facts = topology.survey.by_name(leader.name)
    if facts is None or facts.srvr.value is None or topology.live is None:
        return
    zxid = facts.srvr.value.zxid

    if confirmed is not None:
        yield from _lost_since(confirmed, facts, zxid)
    for member in topology.members:
        before = earlier.by_name(member.name) if earlier else None
        signs_before = _ahead_of_leader(before, zxid, leader) if before is not None else []
        for sign in _ahead_of_leader(member, zxid, leader, before):
            yield Evidence(member.name, sign) if sign in signs_before else Undecided(member.name, sign)


def lost_reconfigs(topology: Topology, leader: Leader, earlier: Survey | None) -> Iterator[Evidence]:
    """Signs of a change of members that the leader lacks, on the disk of any server that does not serve.

    As in `lost_transactions`, only the next survey proves it, because the leader may have been asked before the change.
    """
    for facts in topology.survey.servers:
        sign = _later_config(facts, leader)
        before = earlier.by_name(facts.name) if earlier else None
        if sign and before is not None and _later_config(before, leader) == sign:
            yield Evidence(facts.name, sign)
        elif sign:
            yield Undecided(facts.name, sign)


def _later_config(facts: ServerFacts, leader: Leader) -> str:
    """In words; empty unless the disk has data, and a later configuration that shares a member with the leader's."""
    own = config_on_disk(facts)
    leaders = leader.members
    if facts.serving or not facts.has_data or own is None or leaders is None:
        return ""
    if not 0 < leaders.version < own.version or not our_ids_in(own, leaders):
        return ""
    return f"has {own.config_text}, but the leader has the earlier {leaders.config_text}"


def _lost_since(confirmed: LastHealthy, leader: ServerFacts, zxid: int) -> Iterator[Evidence]:
    """What the leader, which is at `zxid`, lacks of that which a watch saw."""
    if confirmed.zxid > zxid:
        yield Evidence(leader.name, f"is at zxid {zxid:#x}, but the ensemble was at {confirmed.zxid:#x} before")
    before = confirmed.survey.by_name(leader.name)
    if before is not None and two_histories(leader, before):
        yield Evidence(leader.name, f"has {_history(leader)}, but the ensemble had {_history(before)} before")


def _ahead_of_leader(
    facts: ServerFacts, leaders_zxid: int, leader: Leader, before: ServerFacts | None = None
) -> list[str]:
    """What the server's disk has and the leader has not reached, in words."""
    disk = facts.disk.value
    serves_elsewhere = facts.serving and facts.name not in leader.names
    if disk is None or serves_elsewhere:
        return []

    signs = []
    if disk.start_config is not None and disk.start_config.members.version > leaders_zxid:
        committed = f"{disk.start_config.members.version:#x} ({disk.start_config.source})"
        signs.append(f"its configuration was committed at zxid {committed}, but the leader is at {leaders_zxid:#x}")
    history = disk.history
    if not disk.has_data:
        return signs
    epoch = max(leaders_zxid >> 32, leader.epoch or 0)
    if history.snapshots and history.snapshots[-1] > leaders_zxid and not _just_taken(facts, before, epoch):
        signs.append(f"has a snapshot of zxid {history.snapshots[-1]:#x}, but the leader is at {leaders_zxid:#x}")
    if (history.current or 0) > epoch:
        signs.append(
            f"has followed a leader of epoch {history.current} (currentEpoch), but the leader is in epoch {epoch}"
        )
    return signs


def _just_taken(facts: ServerFacts, before: ServerFacts | None, epoch: int) -> bool:
    """Whether the newest snapshot is new since the previous survey.

    The server must have served then and now, and the snapshot must be of the leader's epoch. Under
    load, it contains writes that came after the leader was asked, and each survey may meet such a
    snapshot. If it is still ahead of the leader in the next survey, it is reported then.
    """
    if (
        before is None
        or before.disk.value is None
        or facts.disk.value is None
        or not (before.serving and facts.serving)
    ):
        return False
    newest = facts.disk.value.history.snapshots[-1]
    return newest not in before.disk.value.history.snapshots and newest >> 32 == epoch


def history_started_over(topology: Topology, leader: Leader) -> tuple[Evidence, ...]:
    """Evidence that the ensemble serves without data that a stopped member still has; empty if there is none.

    It compares that member's disk with voters whose data is all younger than the last write there.
    Either the leader is such a voter, and its history begins again without the old data. Or the
    leader continued from a point before the end of that disk, and the emptied voters and the
    stopped member are a quorum, which may have acknowledged the rest. Without emptied voters,
    only writes count that were certainly committed.

    A leader that was killed often has an end of its own. What only it had was never acknowledged to
    a client.
    """
    leaders_facts = topology.survey.by_name(leader.name)
    if topology.live is None or leaders_facts is None or leaders_facts.disk.value is None:
        return ()
    side = [facts for facts in topology.members if facts.name in leader.names]

    for stopped in topology.members:
        disk = stopped.disk.value
        if stopped.serving or stopped.name in leader.names or disk is None or not disk.has_data:
            continue
        if disk.history.newest_s is None or _continues(files_of(leaders_facts), disk.history):
            continue
        emptied = [facts for facts in side if began_empty_after(facts, disk.history)]
        if leaders_facts in emptied:
            loss = _started_again(topology, leaders_facts, side, emptied, stopped)
        else:
            loss = _continued_before_end(topology, leaders_facts, emptied, stopped)
        dropped = dropped_under_leader(topology, stopped)
        if not loss and dropped and dropped.were_committed:
            loss = dropped.why
        if loss:
            reach = "at least up to" if disk.history.last is None else "up to"
            what = f"is down, with data {reach} zxid {_end_of(stopped):#x}; {loss}"
            return Evidence(stopped.name, what), *_ages_of_data(emptied, disk.history.newest_s, stopped.name)
    return ()


def hosts_that_may_hide_loss(topology: Topology, stopped: ServerFacts) -> list[str]:
    """The serving voters whose unread disks `history_started_over` needs to clear the member `stopped`."""
    files = files_of(stopped)
    if stopped.serving or files.newest_s is None:
        return []
    side = [facts for facts in topology.members if facts.serving and topology.member_id(facts) in topology.live_voters]
    if any(_continues(files_of(facts), files) for facts in side):
        return []

    # a server that has served since that last write was not emptied after it
    since_write_s = topology.survey.began - files.newest_s
    unread = [facts for facts in side if facts.is_disk_unanswered and (uptime_s(facts) or 0.0) <= since_write_s]
    emptied = [facts for facts in side if began_empty_after(facts, files)]
    suspects = [*unread, *emptied]
    # an emptied follower got its first snapshot at the point from which the leader continued
    sources = [*filter(leads, side), *emptied]
    lacks_writes = any(_continued_before_end(topology, source, suspects, stopped) for source in sources)
    may_all_be_emptied = len(suspects) == len(side)
    # only the leader's files show from where it continued
    may_all_be_old = any(map(leads, unread)) and all(
        facts in unread or was_started_after(facts, files) for facts in side
    )
    return [facts.name for facts in unread] if lacks_writes or may_all_be_emptied or may_all_be_old else []


def _continues(leaders: History, stopped: History) -> bool:
    """Whether the leader was elected with the very data of the stopped server, such as a later copy of the same files.

    A new leader takes a snapshot at its last zxid.
    """
    has_same_logs = set(stopped.logs) <= set(leaders.logs)
    return bool(stopped.end) and stopped.end in leaders.snapshots and has_same_logs


def _started_again(
    topology: Topology,
    leader: ServerFacts,
    side: Sequence[ServerFacts],
    emptied: Sequence[ServerFacts],
    stopped: ServerFacts,
) -> str:
    """Says that an emptied leader and all its followers began a history without `stopped`; empty if they did not."""
    # the first log of a server that joined by a snapshot never begins before the end of that data
    logs = files_of(leader).logs
    if not logs or logs[0] > _end_of(stopped):
        return ""
    if not all(facts in emptied for facts in side if facts.has_data):
        return ""
    voters = sorted(topology.live_voters & set(map(topology.member_id, emptied)))
    names = [topology.name_of(voter) for voter in voters]
    return f"{_enumerated(names)} started again without the data of {stopped.name}"


def _enumerated(names: Sequence[str]) -> str:
    """Such as `zk1, zk2 and zk3`."""
    if len(names) < 2:
        return "".join(names)
    return f"{', '.join(names[:-1])} and {names[-1]}"


def _continued_before_end(
    topology: Topology, leader: ServerFacts, emptied: Sequence[ServerFacts], stopped: ServerFacts
) -> str:
    """Says that the leader lacks writes which `stopped` and the emptied voters may have acknowledged; empty if not."""
    end = _end_of(stopped)
    continued_from = _continued_from(files_of(leader), end)
    if topology.live is None or not emptied or continued_from is None or continued_from >= end:
        return ""
    emptied_voters = topology.live_voters & set(map(topology.member_id, emptied))
    if not topology.live.quorums.contains_quorum(emptied_voters | {topology.member_id(stopped)}):
        return ""
    return f"leader {leader.name} continued from {continued_from:#x}"


def _end_of(facts: ServerFacts) -> int:
    """The last zxid on the server's disk; 0 if unknown."""
    return files_of(facts).end or 0


def _ages_of_data(emptied: Sequence[ServerFacts], last_write_s: float, stopped: str) -> Iterator[Evidence]:
    for facts in emptied:
        oldest_s = files_of(facts).oldest_s
        if oldest_s is not None:
            after = f"{oldest_s - last_write_s:.0f} s after the last write on {stopped}"
            yield Evidence(facts.name, f"was empty: its oldest data file was written {after}")


def _continued_from(history: History, end: int) -> int | None:
    """The zxid, within the epoch of `end`, from which a leader of a later epoch continued; None if unknown.

    Such a leader takes a snapshot at that point.
    """
    epoch = end >> 32
    snapshots = [zxid for zxid in history.snapshots if zxid >> 32 == epoch]
    logs = [zxid for zxid in history.logs if zxid >> 32 == epoch]
    has_later_epoch = any(zxid >> 32 > epoch for zxid in history.logs)
    if not snapshots or not has_later_epoch:
        return None
    last_snapshot = max(snapshots)
    return last_snapshot if last_snapshot >= max(logs, default=0) else None


def _lost_identity(facts: ServerFacts, before: ServerFacts) -> bool:
    """Whether a znode that is never deleted was there, and is gone or another one now."""
    former = before.identity.value
    if former is None or not former.lasting:
        return False
    now = facts.identity.value
    if now is None:
        return facts.identity.outcome is FactOutcome.ABSENT
    return two_histories(facts, before) or (former.path == LEDGER and now.path != LEDGER)


def _history(facts: ServerFacts) -> str:
    value = facts.identity.value
    return str(value) if value else "no permanent znode"


def wiped_history(topology: Topology, leader: Leader) -> tuple[Evidence, ...]:
    """Members whose recorded data is gone, while the data that the leader serves has no ledger."""
    if not _ledger_gone(topology, leader):
        return ()
    what = f"its data was wiped (it lacks the mark that is noted in dataDir), and the ledger ({LEDGER}) is gone"
    advice = "if you wiped it on purpose, remove .zkprov-data from its dataDir"
    wiped = [facts for facts in topology.members if facts.disk.value is not None and facts.disk.value.wiped]
    return tuple(Evidence(facts.name, f"{what}; {advice}") for facts in wiped)


def captured_by(topology: Topology, leader: Leader, confirmed: LastHealthy | None) -> tuple[Evidence, ...]:
    """Members that a watch saw with another history, and that now follow a leader which was no member then."""
    if confirmed is None or topology.live is None or topology.survey.by_name(leader.name) is None:
        return ()
    leader_before = confirmed.survey.by_name(leader.name)
    if leader_before is not None and leader_before.config.value:
        return ()

    evidence = []
    for facts in topology.with_standing(ServerStanding.MEMBER, ServerStanding.JOINER):
        before = confirmed.survey.by_name(facts.name)
        if facts.name in leader.names and before is not None and _lost_identity(facts, before):
            what = f"had {_history(before)}; now it has {_history(facts)}, and follows {leader.name}"
            evidence.append(Evidence(facts.name, what))
    return tuple(evidence)


def _ledger_gone(topology: Topology, leader: Leader) -> bool:
    """Whether each server of this leader that answers shows a history without zkprov's ledger."""
    serving = [facts for facts in topology.survey.servers if facts.name in leader.names and facts.serving]
    return bool(serving) and all(map(_shows_no_ledger, serving))


def _shows_no_ledger(facts: ServerFacts) -> bool:
    identity = facts.identity
    return identity.outcome is FactOutcome.ABSENT or (identity.value is not None and identity.value.path != LEDGER)
