"""Finds the Kafka brokers on each side of a split, and those that must restart after its repair.

A broker that restarts, or whose session expires, registers with the first server that it reaches. It still looks healthy,
but clients that ask it send their writes to the wrong brokers.

After the repair, such a broker registers on the kept side by itself. But if the controller of the other side had a higher
epoch, the broker ignores the right one until it restarts (measured with Kafka 3.9.1).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.incidents.sides import Side
from zkprov.checks.verdict import Evidence
from zkprov.model.inventory.dependents import PRESETS, DependentState
from zkprov.model.inventory.kafka import RegisteredBroker
from zkprov.model.survey.facts import ServerFacts, Survey

LISTED_MS = 7 * 24 * 3_600_000
"""After this time, a broker is not listed any more, because it may have been removed for good."""
RESTART = "restart the Kafka brokers of the side that you will not keep, with only servers of the other side in zookeeper.connect"
KEEP_PROPERTIES = (
    "if a broker exits with `Invalid cluster.id`, never delete its meta.properties, or it could delete its partitions; "
    "correct its zookeeper.connect"
)


def brokers_on(survey: Survey, servers: Collection[str]) -> tuple[RegisteredBroker, ...]:
    """The brokers that are registered on these servers, which are one side of a split.

    Right after a split, both sides have the znodes from before. Left out is a broker that is connected to no server here
    and registered elsewhere.
    """
    here = [f for f in survey.servers if f.name in servers]
    elsewhere = [f for f in survey.servers if f.name not in servers]
    connected = {int(c.session, 16) for f in here for c in f.cons.value or () if c.session}
    complete = all(f.cons.value is not None for f in here if f.serving)
    found = dict[str, RegisteredBroker]()
    for chroot, number in _clusters(survey):
        others = {path for f in elsewhere if (state := _state(f, number)) for path in state.members}
        for state in filter(None, (_state(facts, number) for facts in here)):
            for path, addresses in state.members.items():
                session, czxid, ctime_ms = state.registered.get(path, (0, 0, 0))
                if complete and path in others and session % (1 << 64) not in connected:
                    continue
                broker = RegisteredBroker(chroot + path, next(iter(addresses), ""), czxid, ctime_ms)
                found.setdefault(broker.path, broker)
    return tuple(found.values())


def _clusters(survey: Survey) -> Iterator[tuple[str, int]]:
    """The chroot of each Kafka cluster, and its place in `survey.dependents`."""
    for number, dependent in enumerate(survey.dependents):
        if dependent.paths.found == PRESETS["kafka"].found:
            yield dependent.chroot, number


def _state(facts: ServerFacts, number: int) -> DependentState | None:
    states = facts.dependents.value
    return states[number] if states is not None and number < len(states) else None


def broker_evidence(survey: Survey, sides: Iterable[Side]) -> tuple[Evidence, ...]:
    """The brokers on each side, or why they are unknown."""
    if not any(True for _ in _clusters(survey)):
        return ()
    found = []
    for side in sides:
        facts = [f for name in side.servers if (f := survey.by_name(name)) is not None and f.serving]
        if brokers := brokers_on(survey, side.servers):
            found.append(f"Kafka brokers on {side.leader}'s side: {', '.join(map(str, brokers))}")
        elif all(f.dependents.value is None for f in facts):
            why = f": {facts[0].dependents}" if facts else ""
            found.append(f"unknown which Kafka brokers are on {side.leader}'s side{why}")
    return tuple(Evidence("", text) for text in found)


def brokers_to_restart(topology: Topology) -> tuple[RegisteredBroker, ...]:
    """The brokers that were on another side when a split was repaired, and have not registered again since then.

    A broker that registers on the kept side by itself has done so before the ledger got its entry.
    """
    ledger = ledger_in(topology)
    if ledger is None or ledger.now_ms - ledger.moved.since_ms > LISTED_MS:
        return ()
    survey = topology.survey
    registered = dict[str, int]()
    for chroot, number in _clusters(survey):
        for state in filter(None, (_state(facts, number) for facts in topology.members)):
            for path, (_, czxid, _) in state.registered.items():
                registered[chroot + path] = max(czxid, registered.get(chroot + path, 0))
    return tuple(b for b in ledger.moved.brokers if registered.get(b.path, 0) <= ledger.moved.zxid)
