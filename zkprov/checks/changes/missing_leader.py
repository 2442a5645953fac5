"""Decides what brings writes back if a stop or a handover has left the ensemble without a leader.

A server without a leader answers no question about its election, but its sockets show it. Only an elected server listens on
its quorum port. It opens that port before it writes its snapshot, so its followers connect at once, at any size of the data.

A handover can stall without any fault. A follower tries the successor's quorum port five times within half a second, and then
begins an election, in which a successor that opens the port later takes no part. At 1,000,000 znodes, that stopped writes for 191 s.

ZooKeeper ends a failed attempt only after `initLimit`, and may then elect the same server again. A restart ends the attempt at
once. To ZooKeeper it is a crash, which loses no acknowledged write. No rescue changes a file or a configuration.
"""

from __future__ import annotations

from collections.abc import Set

import msgspec

from zkprov.checks.changes.data_size import DataSize, sync_s, write_s
from zkprov.checks.changes.start_progress import SOME_BYTES, quorum_ports
from zkprov.checks.cluster.electorate import servers_of
from zkprov.checks.cluster.time_limits import tick_s
from zkprov.checks.gates.own_disk import why_not_start, would_lead_alone
from zkprov.checks.silence.absent_members import ALLOW_LONGER_SYNC, suggest_bringing_back
from zkprov.checks.start.advice import ways_to_quorum
from zkprov.checks.start.member_states import MemberState, doubts_about_data, ids_with, lacks_quorum, member_states
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Evidence
from zkprov.model.host.disk_facts import Disk, Sockets
from zkprov.model.suggestion import Suggestions, manual_step
from zkprov.model.survey.facts import FactOutcome
from zkprov.proof import prove

ELECTION_S = 3.0
"""Five times what an election takes. It does not depend on the ticks or on the data."""
UNPROVEN_FACTOR = 2
"""zkprov waits so many times as long if it only sees that a voter is silent, or that no server is elected."""
OVERLOAD_SHARE = 0.25
LONGEST_OVERLOAD_S = 30.0
"""Overloaded hosts may still get a leader. zkprov waits for them for that share of `--step-timeout`, and at most so long."""


class Rescue(msgspec.Struct, frozen=True, kw_only=True):
    """Why there is no leader, and which voters to stop and then to start. Without any, zkprov cannot bring writes back.

    `advice`: how the operator removes the cause
    `successor`: the server that is elected but cannot lead
    `is_proven`: whether the hosts show the cause
    `may_be_overload`: whether slow hosts would look the same
    """

    cause: str
    evidence: tuple[Evidence, ...] = ()
    advice: Suggestions = ()
    stop: frozenset[int] = frozenset()
    start: frozenset[int] = frozenset()
    successor: int | None = None
    is_proven: bool = True
    may_be_overload: bool = False

    @property
    def gives_up(self) -> bool:
        return not self.stop and not self.start


class _Voters:
    """The voters of an ensemble in which no member serves."""

    def __init__(self, topology: Topology) -> None:
        assert topology.live is not None  # noqa: S101 - `lacks_quorum` is false without it
        self.topology = topology
        self._live = topology.live
        members = {topology.member_id(facts): facts for facts in topology.members}
        self.disks = {server_id: facts.disk.value for server_id, facts in members.items() if facts.disk.value}
        answering = {server_id for server_id, facts in members.items() if facts.srvr.outcome is FactOutcome.NOT_SERVING}

        # a reconfig that is only proposed needs its quorum too
        proposed = [disk.next.members for number, disk in self.disks.items() if disk.next and number in answering]
        self._configs = [topology.live, *(config for config in proposed if config.version > topology.live.version)]
        self.ids = frozenset().union(*(config.voters for config in self._configs))
        self.waiting = self.ids & answering
        self.needed = frozenset().union(*(c.voters for c in self._configs if not c.quorums.contains_quorum(answering)))
        """The voters of the configurations that lack a quorum."""
        self.sockets = {number: seen for number in self.waiting if (seen := _sockets_of(self.disks.get(number)))}

    def are_quorum(self, ids: Set[int]) -> bool:
        return all(config.quorums.contains_quorum(ids) for config in self._configs)

    def elected(self) -> list[int]:
        ports = {server.id: server.address.quorum_port for server in self.topology.live_servers}
        return sorted(number for number, sockets in self.sockets.items() if ports.get(number) in sockets.listening)

    def connected(self) -> frozenset[int]:
        ports = quorum_ports(self.topology)
        return frozenset(number for number, sockets in self.sockets.items() if ports.intersection(sockets.connected))

    def connecting(self) -> frozenset[int]:
        """The voters whose connection to a quorum port gets no answer. They take part in no election until `initLimit`."""
        ports = quorum_ports(self.topology)
        return frozenset(number for number, sockets in self.sockets.items() if ports.intersection(sockets.connecting))

    def doubtful(self) -> frozenset[int]:
        """The voters that may have lost their data. They must not help to elect a server that has missed writes (R5)."""
        empty = ids_with(member_states(self.topology), MemberState.EMPTY) & self._live.voters
        return empty.union(doubts_about_data(self.topology))

    def startable(self) -> frozenset[int]:
        down = ids_with(member_states(self.topology), MemberState.STARTABLE) - doubts_about_data(self.topology).keys()
        stopped = [number for number in down & self.ids if not self.disks[number].active]
        return frozenset(number for number in stopped if not would_lead_alone(self.disks[number], number, self._live))

    def restartable(self) -> frozenset[int]:
        """The voters that would start again with the files and the data that they run on."""

        def starts_as_before(number: int) -> bool:
            disk = self.disks[number]
            line = self.topology.live_server(number)
            is_edited = bool(disk.written_since) and not disk.written_by_server
            is_replaced = disk.recreation is not None and disk.recreation.is_on_restart
            return line is not None and not (why_not_start(disk, line) or disk.wiped or is_edited or is_replaced)

        return frozenset(filter(starts_as_before, self.sockets))


def _sockets_of(disk: Disk | None) -> Sockets | None:
    return disk.process.sockets if disk and disk.process else None


def choose_rescue(
    topology: Topology,
    *,
    may_start: Set[int],
    returning: Set[int],
    deposed: Set[int],
    unstartable: Set[int] = frozenset(),
) -> Rescue | None:
    """What to do if this state lasts. None while a member serves, while a sync is under way, or if the state is unknown.

    `may_start`: the servers that zkprov may start if they are down
    `returning`: the servers that were started, or that the step is about to start
    `deposed`: the successors that were stopped before. Each is stopped only once, so the rescues come to an end.
    `unstartable`: the servers that would not start again, and therefore must not be stopped
    """
    if not lacks_quorum(topology):
        return None
    voters = _Voters(topology)
    startable = voters.startable() & may_start
    can_elect = voters.are_quorum(voters.waiting)
    rescue = (
        _end_failed_election(voters, startable, deposed, unstartable)
        if can_elect
        else _complete_quorum(voters, startable)
    )
    if rescue is None:
        return None

    if not rescue.gives_up and prove.prove(servers_of(topology)).safe:
        return rescue
    awaited = (voters.ids & returning) - voters.waiting
    if not voters.waiting or (awaited and voters.are_quorum(voters.waiting | awaited)):
        return None
    return msgspec.structs.replace(rescue, stop=frozenset(), start=frozenset())


def _complete_quorum(voters: _Voters, startable: frozenset[int]) -> Rescue:
    topology = voters.topology
    missing = voters.needed - voters.waiting
    silent = [facts for facts in topology.members if topology.member_id(facts) in missing]
    helps = voters.are_quorum((voters.waiting - voters.doubtful()) | startable)
    stopped = {number for number in missing if number in voters.disks and voters.disks[number].active is False}
    return Rescue(
        cause=f"without {topology.names_of(missing)}, the voters are not a quorum",
        evidence=tuple(Evidence(facts.name, str(facts.srvr)) for facts in silent),
        advice=suggest_for_quorum(topology),
        start=startable if helps else frozenset(),
        is_proven=helps,
        may_be_overload=voters.are_quorum(voters.ids - stopped),
    )


def suggest_for_quorum(topology: Topology) -> Suggestions:
    """What the operator can do if too few voters run."""
    return ways_to_quorum(topology) or suggest_bringing_back(topology)


def _end_failed_election(
    voters: _Voters, startable: frozenset[int], deposed: Set[int], unstartable: Set[int]
) -> Rescue | None:
    elected = voters.elected()
    connected = voters.connected()
    is_syncing = any(voters.are_quorum(connected | {number}) for number in elected) if elected else bool(connected)
    if is_syncing or voters.sockets.keys() != voters.waiting:
        return None
    if not elected:
        names = voters.topology.names_of(voters.waiting)
        # after a sync has exceeded initLimit, the sockets look the same until the followers notice it
        advice = (
            manual_step(f"check that {names} reach each other's election ports; their logs show each election"),
            ALLOW_LONGER_SYNC,
        )
        return Rescue(
            cause=f"{names} run, but elect no leader",
            advice=advice,
            start=startable,
            is_proven=False,
            may_be_overload=True,
        )

    successor = min(elected, key=lambda number: number in deposed)
    rescue = _describe_successor(voters, successor)
    restartable = voters.restartable() - unstartable
    if successor in deposed or successor not in restartable:
        return rescue
    stop = (voters.connecting() & restartable) | {successor}
    # while the successor is down, it cannot win the next election
    stays_down = {successor} if voters.are_quorum((voters.waiting | startable) - {successor}) else set()
    return msgspec.structs.replace(rescue, stop=stop, start=(stop | startable) - stays_down)


def _describe_successor(voters: _Voters, successor: int) -> Rescue:
    topology = voters.topology
    name = topology.name_of(successor)
    address = next(server.address for server in topology.live_servers if server.id == successor)
    place = f"{address.host}:{address.quorum_port}"
    connecting = voters.connecting()
    evidence = [
        Evidence(
            topology.name_of(number),
            f"{'gets no answer from' if number in connecting else 'is not connected to'} {place}",
        )
        for number in sorted(voters.waiting - voters.connected() - {successor})
    ]
    if connecting:
        advice = f"let all members reach the quorum port of {name}, {place}; a firewall may drop it"
    else:
        advice = f"check that all members reach the quorum port of {name}, {place}; their logs say why they did not"
    return Rescue(
        cause=f"{name} was chosen as leader, but no quorum connected to its quorum port",
        evidence=tuple(evidence),
        advice=(manual_step(advice),),
        successor=successor,
    )


def change_of_leader_s(topology: Topology, size: DataSize | None) -> float:
    """How long a healthy change of the leader may take: a tick to notice it, the election, the leader's snapshot, and a sync."""
    tick = max((tick_s(facts) for facts in topology.members), default=0.0)
    return tick + ELECTION_S + (write_s(size) + sync_s(size) if size else 0.0)


class Stall:
    """Follows the surveys of an ensemble without a leader, and tells when a rescue is due. `since`: by the monotonic clock."""

    def __init__(self, since: float, step_timeout_s: float) -> None:
        self._since = since
        self._overload_s = min(OVERLOAD_SHARE * step_timeout_s, LONGEST_OVERLOAD_S)
        self._progress_at: float | None = None
        self._bytes_read: dict[str, int] = {}
        self._rescue: Rescue | None = None

    def is_due(self, rescue: Rescue | None, topology: Topology, now: float, needed_s: float) -> bool:
        """Whether the stall has lasted `needed_s`, without progress for half that time, and two surveys in a row ask for `rescue`.

        Before zkprov gives up, another successor counts as progress, because slow followers need time to connect to it.
        """
        previous = self._rescue
        self._rescue = rescue
        is_confirmed = rescue == previous
        former_successor = previous.successor if previous else None
        may_advance = rescue is None or (rescue.gives_up and rescue.successor != former_successor)
        if self._voters_have_read(topology) or may_advance or self._progress_at is None:
            self._progress_at = now
        if rescue is None or not is_confirmed:
            return False
        limit_s = needed_s if rescue.is_proven else UNPROVEN_FACTOR * needed_s
        without_progress_s = limit_s / 2
        if rescue.gives_up and rescue.may_be_overload:
            without_progress_s = max(without_progress_s, self._overload_s)
        return now - self._since >= limit_s and now - self._progress_at >= without_progress_s

    def _voters_have_read(self, topology: Topology) -> bool:
        """Whether a voter's process is new, or has read data since its last progress."""
        has_read = False
        for facts in topology.members:
            process = facts.disk.value.process if facts.disk.value else None
            if process is None or topology.member_id(facts) not in topology.live_voters:
                continue
            key = f"{facts.name} {process.id}"
            if key not in self._bytes_read or (process.bytes_read or 0) - self._bytes_read[key] >= SOME_BYTES:
                self._bytes_read[key] = process.bytes_read or 0
                has_read = True
        return has_read
