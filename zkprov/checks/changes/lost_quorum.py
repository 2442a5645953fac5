"""What each member can contribute to an ensemble without a quorum, and which command brings a quorum back."""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum

from zkprov.checks.cluster.server_reports import expected_elsewhere
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.own_disk import is_blank, why_not_start
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Outcome, ServerFacts

Way = tuple[str, str]
"""A command and its purpose. Without a command, the purpose says what to do."""
OLDER_DATA = "older-data"
"""The word for `--accept` with which a quorum is started although it may lack acknowledged writes."""


class Part(StrEnum):
    """The state of a member while there is no quorum."""

    WAITS = "waits"  # it runs, and has data or an unread disk
    STARTABLE = "startable"  # it is down, and may be started with its own data
    EMPTY = "empty"  # it has lost its data; it may be running
    UNREAD = "unread"  # it does not answer, and its disk was not read
    UNFIT = "unfit"  # it has data, but hangs, or cannot be started with its files


def lacks_quorum(topology: Topology) -> bool:
    """Whether the members are known, and none of them serves."""
    return topology.live is not None and not any(facts.serving for facts in topology.members)


def parts_of(topology: Topology) -> dict[int, Part]:
    """Id → the state of each member of the live configuration."""
    servers = topology.live.servers if topology.live else ()
    return {server.id: _part_of(topology, server.id) for server in servers}


def _part_of(topology: Topology, server_id: int) -> Part:
    facts = topology.member(server_id)
    server = topology.live.get(server_id) if topology.live else None
    if facts is None or server is None:
        return Part.UNREAD
    disk = facts.disk.value
    if facts.disk.outcome is Outcome.ABSENT or (disk is not None and is_blank(disk)):
        return Part.EMPTY
    if facts.up:
        return Part.WAITS
    if disk is None:
        return Part.UNREAD
    if not _is_stopped(facts) or why_not_start(disk, server):
        return Part.UNFIT
    return Part.STARTABLE


def _is_stopped(facts: ServerFacts) -> bool:
    """Whether the member is down, and its host is where the configuration has it.

    A process whose port is closed counts as down: systemd starts a failing server again and again.
    """
    runs = facts.disk.value.active if facts.disk.value else None
    is_down = runs is False or facts.srvr.outcome is Outcome.REFUSED
    return is_down and not expected_elsewhere(facts)


def ids_with(parts: dict[int, Part], *wanted: Part) -> frozenset[int]:
    return frozenset(server_id for server_id, part in parts.items() if part in wanted)


def doubts_about_data(topology: Topology) -> dict[int, str]:
    """Id → why a voter that runs, or can be started, may lack writes that it has acknowledged."""
    voters = topology.live.voters if topology.live else frozenset()
    doubts = {}
    for server_id in sorted(ids_with(parts_of(topology), Part.WAITS, Part.STARTABLE) & voters):
        facts = topology.member(server_id)
        disk = facts.disk.value if facts else None
        if disk is None:
            doubts[server_id] = "it runs, but its disk was not read; it may be empty"
        elif disk.wiped:
            doubts[server_id] = "its dataDir or dataLogDir was wiped, or is not mounted"
    return doubts


def not_serving(topology: Topology) -> frozenset[int]:
    """The ids of the members that do not serve. They must not keep another member from being started."""
    ids = topology.live.ids if topology.live else frozenset()
    return ids - {topology.member_id(facts) for facts in topology.members if facts.serving}


def start_command(topology: Topology, ids: Iterable[int]) -> str:
    return f"zkprov restart --only {','.join(topology.name_of(i) for i in sorted(ids))}"


def ways_despite_doubts(topology: Topology, wanted: Iterable[int]) -> tuple[Way, ...]:
    """What to do if starting `wanted` gives a quorum only with a voter whose data is in doubt."""
    doubts = doubts_about_data(topology)
    parts = parts_of(topology)
    voters = topology.live.voters if topology.live else frozenset()
    ways = [("", f"make all data of {topology.names_of(doubts)} readable; mount a disk that is missing")]
    if away := ids_with(parts, Part.UNREAD, Part.UNFIT) & voters:
        ways.append(("", f"or bring {topology.names_of(away)} back, with the disks that they had"))
    accepting = f"{start_command(topology, wanted)} --accept {OLDER_DATA}"
    return (*ways, (accepting, "only if that is impossible; acknowledged writes can be lost"))


def ways_to_quorum(topology: Topology) -> tuple[Way, ...]:
    """What brings a quorum back. Empty if there is one, or if zkprov has no command for this state."""
    live = topology.live
    if live is None or not lacks_quorum(topology) or not any(f.disk.value for f in topology.members):
        return ()
    parts = parts_of(topology)
    is_quorum = live.quorums.contains_quorum
    startable = ids_with(parts, Part.STARTABLE)
    ready = startable | ids_with(parts, Part.WAITS)
    empty, unread, unfit = (ids_with(parts, part) & live.voters for part in (Part.EMPTY, Part.UNREAD, Part.UNFIT))

    doubtful = frozenset(doubts_about_data(topology))
    if is_quorum(ready - doubtful):
        intact = startable - doubtful
        purpose = "starts it with its data" if len(intact) == 1 else "starts them with their data"
        return ((start_command(topology, intact), purpose),) if intact else ()
    if is_quorum(ready):
        return ways_despite_doubts(topology, startable) if startable else ()
    if not is_quorum(ready | unfit | unread):
        names = topology.names_of(empty)
        mount = f"no data on {names}: if a disk is only not mounted, mount it; start no server without its data"
        if empty == live.voters:
            return ("", mount), Suggestion(
                "zkprov backup restore --dry-run", "otherwise: shows how a backup would be restored"
            )
        return ("", mount), Suggestion("zkprov recover", "otherwise: rebuilds the ensemble; recent writes can be lost")
    if is_quorum(ready | unfit):
        return ()

    ways = [("", f"bring {topology.names_of(unread)} back, with the disks that they had")]
    if startable and not empty:
        ways.insert(0, (start_command(topology, startable), "starts what zkprov can reach; that is no quorum yet"))
    return (*ways, Suggestion("zkprov recover", "only if their disks are destroyed; recent writes can be lost"))
