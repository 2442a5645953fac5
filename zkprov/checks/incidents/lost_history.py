"""Checks whether the ensemble still serves the history that it had.

It compares disks, zkprov's marks, and what a watch saw before.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from zkprov.checks.cluster.server_reports import two_histories
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gates.leaders import Leader
from zkprov.checks.verdict import Evidence, Signs
from zkprov.model.host.disk_facts import History
from zkprov.model.survey.facts import LASTING, Outcome, ServerFacts, Survey

LEDGER = LASTING[0]


class LastHealthy(msgspec.Struct, frozen=True):
    """What a watch saw when the ensemble was last well. Everything later must continue from there.

    `zxid`: the highest of its leaders.
    """

    survey: Survey
    zxid: int = 0


def lost_transactions(
    topology: Topology, leader: Leader, earlier: Survey | None, confirmed: LastHealthy | None
) -> Signs:
    """(proved, suspected): zxids that the ensemble had and that an established leader has not reached.

    A disk is compared with the leader's answer in the next survey, because an election in between
    can only raise the leader's zxid. A configuration on disk was committed at its version, and a
    snapshot contains only what was committed. A log may contain more, so it is not used.
    """
    facts = topology.survey.by_name(leader.name)
    if facts is None or facts.srvr.value is None or topology.live is None:
        return (), ()
    head = facts.srvr.value.zxid
    found: list[Evidence] = []
    if confirmed is not None and confirmed.zxid > head:
        found.append(Evidence(leader.name, f"is at zxid {head:#x}, but the ensemble was at {confirmed.zxid:#x} before"))
    before = confirmed.survey.by_name(leader.name) if confirmed else None
    if before is not None and two_histories(facts, before):
        found.append(Evidence(leader.name, f"has {_history(facts)}, but the ensemble had {_history(before)} before"))
    doubted: list[Evidence] = []
    for one in topology.members:
        was = earlier.by_name(one.name) if earlier else None
        stood = _beyond(was, head, leader) if was is not None else []
        for sign in _beyond(one, head, leader, was):
            (found if sign in stood else doubted).append(Evidence(one.name, sign))
    return tuple(found), tuple(doubted)


def _beyond(facts: ServerFacts, head: int, leader: Leader, was: ServerFacts | None = None) -> list[str]:
    """What the server's disk has and the leader has not reached, in words."""
    disk = facts.disk.value
    signs = []
    if disk is None or not (facts.name in leader.names or not facts.serving):
        return []
    if disk.acting is not None and disk.acting.members.version > head:
        committed = f"{disk.acting.members.version:#x} ({disk.acting.source})"
        signs.append(f"its configuration was committed at zxid {committed}, but the leader is at {head:#x}")
    history = disk.history
    if not disk.has_data:
        return signs
    epoch = max(head >> 32, leader.epoch or 0)
    if history.snapshots and history.snapshots[-1] > head and not _just_taken(facts, was, epoch):
        signs.append(f"has a snapshot of zxid {history.snapshots[-1]:#x}, but the leader is at {head:#x}")
    if (history.current or 0) > epoch:
        signs.append(
            f"has followed a leader of epoch {history.current} (currentEpoch), but the leader is in epoch {epoch}"
        )
    return signs


def _just_taken(facts: ServerFacts, was: ServerFacts | None, epoch: int) -> bool:
    """Whether the newest snapshot is new since the previous survey.

    The server must have served then and now, and the snapshot must be of the leader's epoch. Under
    load, it contains writes that came after the leader was asked, and each survey may meet such a
    snapshot. If it is still ahead of the leader in the next survey, it is reported then.
    """
    if was is None or was.disk.value is None or facts.disk.value is None or not (was.serving and facts.serving):
        return False
    newest = facts.disk.value.history.snapshots[-1]
    return newest not in was.disk.value.history.snapshots and newest >> 32 == epoch


def history_started_over(topology: Topology, leader: Leader) -> tuple[Evidence, ...]:
    """Evidence that the ensemble serves without data that a stopped member still has; empty if there is none.

    It compares that member's disk with voters whose data is all younger than the last write there.
    Either the leader is such a voter, and its history begins again without the old data. Or the
    leader continued from a point before the end of that disk, and the emptied voters and the
    stopped member are a quorum, which may have acknowledged the rest.

    A leader that was killed often has an end of its own. What only it had was never acknowledged to
    a client.
    """
    head = topology.survey.by_name(leader.name)
    if topology.live is None or head is None or not (disk := head.disk.value):
        return ()
    for down in topology.members:
        left = down.disk.value
        if (
            left is None
            or not left.has_data
            or down.serving
            or down.name in leader.names
            or left.history.newest_s is None
        ):
            continue
        anew = [f for f in topology.members if f.name in leader.names and _younger(f, left.history)]
        end = left.history.end or 0
        newest = left.history.newest_s
        ids = frozenset(topology.member_id(f) for f in anew) & topology.live.voters
        # the first log of a server that joined by a snapshot never begins before `end`
        over = bool(disk.history.logs) and disk.history.logs[0] <= end
        readable = [f for f in topology.members if f.name in leader.names and f.disk.value and f.disk.value.has_data]
        if head in anew and over and all(f in anew for f in readable):
            names = " and ".join(filter(None, topology.names_of(ids).rpartition(", ")[::2]))
            what = f"is down, with data up to zxid {end:#x}; {names} started again without the data of {down.name}"
            return Evidence(down.name, what), *_when(anew, newest, down.name)
        stale = _continued_from(disk.history, end)
        enough = topology.live.quorums.contains_quorum(ids | {topology.member_id(down)})
        if anew and head not in anew and stale is not None and stale < end and enough:
            what = f"is down, with data up to zxid {end:#x}; leader {leader.name} continued from {stale:#x}"
            return Evidence(down.name, what), *_when(anew, newest, down.name)
    return ()


def _when(anew: Sequence[ServerFacts], newest: float, down: str) -> Iterator[Evidence]:
    for facts in anew:
        history = facts.disk.value.history if facts.disk.value else History()
        if history.oldest_s is not None:
            after = f"{history.oldest_s - newest:.0f} s after the last write on {down}"
            yield Evidence(facts.name, f"was empty: its oldest data file was written {after}")


def _younger(facts: ServerFacts, left: History) -> bool:
    """Whether the server began with an empty disk after the last write in `left`."""
    history = facts.disk.value.history if facts.disk.value else History()
    if history.oldest_s is None or left.newest_s is None:
        return False
    return history.oldest_s > left.newest_s and not _was_purged(history)


def _was_purged(history: History) -> bool:
    """Whether older files were purged. On a busy server, the files that are left may be only minutes old.

    A purge keeps the log that began before the oldest snapshot. On a disk that was empty, a snapshot comes first.
    """
    return bool(history.logs and history.snapshots) and history.logs[0] <= history.snapshots[0]


def _continued_from(history: History, end: int) -> int | None:
    """The zxid, within the epoch of `end`, from which a leader of a later epoch continued; None if unknown.

    Such a leader takes a snapshot at that point.
    """
    within = [z for z in history.snapshots if z >> 32 == end >> 32]
    logs = [z for z in history.logs if z >> 32 == end >> 32]
    later = any(z >> 32 > end >> 32 for z in history.logs)
    return max(within) if within and later and max(within) >= max(logs, default=0) else None


def _lost_identity(facts: ServerFacts, before: ServerFacts) -> bool:
    """Whether a znode that is never deleted was there, and is gone or another one now."""
    was = before.identity.value
    if was is None or not was.lasting:
        return False
    now = facts.identity.value
    if now is None:
        return facts.identity.outcome is Outcome.ABSENT
    return two_histories(facts, before) or (was.path == LEDGER and now.path != LEDGER)


def _history(facts: ServerFacts) -> str:
    value = facts.identity.value
    return str(value) if value else "no permanent znode"


def wiped_history(topology: Topology, leader: Leader) -> tuple[Evidence, ...]:
    """Members whose recorded data is gone, while the data that the leader serves has no ledger."""
    if not _ledger_gone(topology, leader):
        return ()
    what = f"its data was wiped (it lacks the mark that is noted in dataDir), and the ledger ({LEDGER}) is gone"
    meant = "; if you wiped it on purpose, remove .zkprov-data from its dataDir"
    return tuple(
        Evidence(f.name, what + meant) for f in topology.members if f.disk.value is not None and f.disk.value.wiped
    )


def captured_by(topology: Topology, leader: Leader, confirmed: LastHealthy | None) -> tuple[Evidence, ...]:
    """Members that a watch saw with another history, and that now follow a leader which was no member then."""
    if confirmed is None or topology.live is None:
        return ()
    before = confirmed.survey
    found = []
    head = topology.survey.by_name(leader.name)
    was_outside = (old := before.by_name(leader.name)) is None or not old.config.value
    if head is None or not was_outside:
        return ()
    for facts in topology.with_standing(ServerStanding.MEMBER, ServerStanding.JOINER):
        then = before.by_name(facts.name)
        if facts.name in leader.names and then is not None and _lost_identity(facts, then):
            found.append(
                Evidence(
                    facts.name,
                    f"had {_history(then)}; now it has {_history(facts)}, and follows {leader.name}",
                )
            )
    return tuple(found)


def _ledger_gone(topology: Topology, leader: Leader) -> bool:
    """Whether each server of this leader that answers shows a history without zkprov's ledger."""
    asked = [f for f in topology.survey.servers if f.name in leader.names and f.serving]
    absent = [
        f.identity.outcome is Outcome.ABSENT or (f.identity.value is not None and f.identity.value.path != LEDGER)
        for f in asked
    ]
    return bool(absent) and all(absent)
