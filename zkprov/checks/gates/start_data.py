"""Judges the data that a start would load, by its release and by what the other members have."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from zkprov.checks.cluster.newcomers import newcomers_in, wait_for_newcomers
from zkprov.checks.cluster.refill import suggest_stopping
from zkprov.checks.cluster.server_failure import suggest_new_data
from zkprov.checks.copies.refill import suggest_refill
from zkprov.checks.gates.damaged_data import damage_of
from zkprov.checks.topology.server_reports import epoch_of, leads
from zkprov.checks.topology.topology import Topology
from zkprov.model.host.start_facts import DataFacts, DataFault, DataFaultKind, Obstacle, StartFacts, StartPart
from zkprov.model.release.release import Release
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step
from zkprov.model.survey.facts import Mode, ServerFacts
from zkprov.model.text.shell import shell_command

DELETES_EMPTY_LOG = Release(3, 9, 3)
"""From this release on, a start deletes the newest log if that is empty."""
CHECK_AGAIN = Verb.CHECK.suggest(purpose="then shows the next repair of data")


class DataVerdict(NamedTuple):
    obstacles: tuple[Obstacle, ...] = ()
    unknown: tuple[str, ...] = ()
    next: Suggestions = ()


def judge_data(topology: Topology, name: str, on_host: StartFacts, release: Release | None) -> DataVerdict:
    """The first fault that keeps `release` from starting with the data of the server `name`."""
    facts = topology.survey.by_name(name)
    if facts is None:
        return DataVerdict()
    if on_host.has_own_network or on_host.recreation is not None:
        return DataVerdict(unknown=("the data of a container is not checked",))

    data = on_host.data
    for fault in (*data.faults, *_skipped_epochs(topology, data)):
        if _is_obstacle(fault.kind, facts, release):
            return _verdict_for(topology, fault, facts, data)
    return _judge_accepted_epoch(topology, facts, data)


def _is_obstacle(kind: DataFaultKind, facts: ServerFacts, release: Release | None) -> bool:
    if not facts.up:
        # an attempt to start it costs nothing, and shows every other fault
        return kind is DataFaultKind.GAP
    needs_snapshot = release is None or release.needs_snapshot
    match kind:
        case DataFaultKind.NO_SNAPSHOT:
            settings = facts.disk.value.effective if facts.disk.value else {}
            return needs_snapshot and settings.get("snapshot.trust.empty", "").lower() != "true"
        case DataFaultKind.EMPTY:
            return needs_snapshot and facts.serving
        case DataFaultKind.EMPTY_LOG:
            return release is None or release < DELETES_EMPTY_LOG
        case _:
            return True


def _skipped_epochs(topology: Topology, data: DataFacts) -> Iterator[DataFault]:
    """A lost log that reached to the end of an epoch leaves no gap in the zxids. Only another member's logs show it."""
    for other in topology.members:
        if not other.serving or other.disk.value is None:
            continue
        if other.srvr.value is not None and other.srvr.value.mode is Mode.STANDALONE:
            continue  # it has a history of its own
        history = other.disk.value.history
        # a log from before its newest snapshot may begin with a transaction that was never committed
        committed = [zxid for zxid in history.logs if history.snapshots and zxid > history.snapshots[-1]]
        for zxid in committed:
            if any(before < zxid < after for before, after in data.jumps):
                yield DataFault(DataFaultKind.GAP, f"its logs lack the transaction {zxid:#x}, which {other.name} has")


def _judge_accepted_epoch(topology: Topology, facts: ServerFacts, data: DataFacts) -> DataVerdict:
    """A server follows no leader whose epoch is below its acceptedEpoch. One that serves has read that file earlier."""
    epochs = [epoch_of(member) for member in topology.members if leads(member)]
    epoch = max(filter(None, epochs), default=None)
    if not facts.serving or epoch is None or data.accepted is None or data.accepted <= epoch:
        return DataVerdict()
    surveyed = facts.disk.value.history.accepted if facts.disk.value else None
    if surveyed != data.accepted or data.accepted == data.current == epoch + 1:
        return DataVerdict(unknown=(f"its acceptedEpoch is {data.accepted}, and the leader had epoch {epoch} before",))
    text = f"its acceptedEpoch is {data.accepted}, but the leader has epoch {epoch}"
    return _verdict_for(topology, DataFault(DataFaultKind.DAMAGED, text), facts, data)


def correction_of_files(fault: DataFault, name: str) -> Suggestion | None:
    """What ends the fault and keeps the data; None if the server needs new data."""
    if fault.kind is DataFaultKind.MISPLACED:
        return manual_step(f"correct dataDir and dataLogDir in zoo.cfg of {name}, or move the stray file away")
    if fault.kind is DataFaultKind.EMPTY_LOG:
        return manual_step(f"remove that empty file on {name}")
    if fault.kind is DataFaultKind.TORN_LOG:
        return manual_step(f"move that file out of version-2 on {name}; it is too short for any transaction")
    return None


def _verdict_for(topology: Topology, fault: DataFault, facts: ServerFacts, data: DataFacts) -> DataVerdict:
    obstacles = (Obstacle(StartPart.HISTORY, fault.text),)
    name = facts.name
    if correction := correction_of_files(fault, name):
        return DataVerdict(obstacles, next=(correction,))

    if damage_of(topology, name, data) and any(map(leads, topology.members)):
        return DataVerdict(obstacles, next=suggest_refill(topology, name))

    steps = suggest_new_data(name, data.folders)
    wait = wait_for_newcomers(topology, newcomers_in(topology), topology.member_id(facts))
    if not facts.up:
        return DataVerdict(obstacles, next=(*wait, suggest_stopping(name), *steps))
    if _must_wait_for_others(topology, facts):
        keep = manual_step(f"keep {name} running until the other voters serve again: the quorum needs it")
        return DataVerdict(obstacles, next=(keep, CHECK_AGAIN))
    stop = manual_step(f"stop {name} manually, but only while the other voters are a quorum")
    if facts.disk.value and facts.disk.value.unit:
        command = shell_command("systemctl stop {}", facts.disk.value.unit)
        stop = Suggestion(command, f"on {name}, but only while the other voters are a quorum")
    return DataVerdict(obstacles, next=(*wait, stop, *steps))


def _must_wait_for_others(topology: Topology, facts: ServerFacts) -> bool:
    """Whether a stop of this server would end the quorum, and only because other voters do not serve."""
    if topology.live is None or not facts.serving:
        return False
    others = topology.live_voters - {topology.member_id(facts)}
    is_quorum = topology.live.quorums.contains_quorum
    return is_quorum(others) and not is_quorum(others & topology.serving_ids)


def first_data_repair(repairs: Iterable[Suggestions]) -> Suggestions:
    """The first that is not empty, and how to find the next. A repair may make a newcomer, for which the next must wait."""
    distinct = list(dict.fromkeys(filter(None, repairs)))
    if not distinct:
        return ()
    first, *others = distinct
    return (*first, CHECK_AGAIN) if others and CHECK_AGAIN not in first else first
