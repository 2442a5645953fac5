"""The Kafka brokers on each side of a split, as one survey shows them."""

from __future__ import annotations

import msgspec

from tests.support.surveys import NOW_MS, FakeSurvey, facts, healthy, outage
from zkprov.checks.health import check_health
from zkprov.checks.incidents.misplaced_brokers import KEEP_PROPERTIES, brokers_on
from zkprov.checks.verdict import Purpose
from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.dependents import PRESETS, Dependent, DependentState, Watch
from zkprov.model.inventory.kafka import RegisteredBroker
from zkprov.model.suggestion import remedy_text, suggestion_lines
from zkprov.model.survey.facts import ClientSession, FactOutcome, Survey
from zkprov.model.survey.ledger_entries import LedgerEntries, MovedBrokers

KAFKA = Dependent("kafka", PRESETS["kafka"], "/kafka", watch=Watch.DETECTED)
OLD = ("zk1",)
NEW = ("zk4", "zk5")


def registered(**sessions: int) -> DependentState:
    """`k1=7`: broker 1 holds its znode by session 7."""
    paths = {f"/brokers/ids/{name[1:]}": (name, session) for name, session in sessions.items()}
    return DependentState(
        {path: (f"{name}:9092",) for path, (name, _) in paths.items()},
        registered={path: (session, 0x1001, 5) for path, (_, session) in paths.items()},
    )


def connected(*sessions: str) -> tuple[ClientSession, ...]:
    return tuple(ClientSession(HostPort("10.0.0.9", 4000), session) for session in sessions)


def split(new: DependentState, old: DependentState, *clients: str, cons: bool = True) -> Survey:
    """zk4 and zk5 are the new side; `clients` are the sessions on zk5."""
    there = connected(*clients) if cons else FactOutcome.CLOSED
    servers = (
        facts("zk1", None, cons=(), dependents=(old,)),
        facts("zk4", None, cons=(), dependents=(new,)),
        facts("zk5", None, identity=FactOutcome.ABSENT, cons=there, dependents=(new,)),
    )
    return Survey("kafka", 0.0, 0.0, servers, dependents=(KAFKA,))


def test_a_broker_that_expired_and_one_that_was_restarted_are_found() -> None:
    found = brokers_on(split(registered(k1=7, k2=9), registered(k3=5), "0x7", "0x9"), NEW)
    assert [str(b) for b in found] == ["k1:9092 (/kafka/brokers/ids/1)", "k2:9092 (/kafka/brokers/ids/2)"]
    assert (found[0].czxid, found[0].ctime_ms) == (0x1001, 5)


def test_a_znode_from_before_the_split_is_no_broker_there() -> None:
    both = registered(k1=7, k2=-2)
    assert not brokers_on(split(both, both), NEW)
    (moved,) = brokers_on(split(both, both, "0xfffffffffffffffe"), NEW)
    assert moved.address == "k2:9092", "it is connected there, and the id of its session is negative"


def test_unknown_clients_leave_no_broker_out() -> None:
    both = registered(k1=7)
    assert len(brokers_on(split(both, both, cons=False), NEW)) == 1


def test_a_second_leader_comes_with_the_brokers_of_each_side() -> None:
    made = outage()
    for i in range(1, 8):
        made = made.having(i, dependents=(registered(k1=7) if i > 3 else registered(k2=8, k3=9),))
    survey = msgspec.structs.replace(made.survey, dependents=(KAFKA,))
    (incident,) = check_health(survey).incidents
    assert [str(e) for e in incident.evidence][-2:] == [
        "Kafka brokers on zk3's side: k2:9092 (/kafka/brokers/ids/2), k3:9092 (/kafka/brokers/ids/3)",
        "Kafka brokers on zk7's side: k1:9092 (/kafka/brokers/ids/1)",
    ]
    assert "with only servers of the other side in zookeeper.connect" in suggestion_lines(incident.steps)[1]
    assert "never delete its meta.properties" in suggestion_lines(incident.steps)[2]


def test_a_side_that_cannot_be_read_is_unknown() -> None:
    made = outage()
    for i in range(1, 8):
        made = made.having(i, dependents=FactOutcome.TIMEOUT if i > 3 else (registered(k2=8),))
    (incident,) = check_health(msgspec.structs.replace(made.survey, dependents=(KAFKA,))).incidents
    assert str(incident.evidence[-1]).startswith("unknown which Kafka brokers are on zk7's side: dependents: no answer")
    assert not [e for e in check_health(made.survey).incidents[0].evidence if "Kafka" in str(e)]


def repaired(*czxids: int, days: float = 0.1) -> FakeSurvey:
    """After a repair that was recorded at zxid 0x2000, brokers 1, 2 … registered at these zxids; 0 for not at all."""
    brokers = tuple(RegisteredBroker(f"/kafka/brokers/ids/{n}", f"k{n}:9092") for n in range(1, len(czxids) + 1))
    since_ms = int(NOW_MS - days * 24 * 3_600_000)
    ledger = LedgerEntries("uuid", now_ms=NOW_MS, moved=MovedBrokers(brokers, 0x2000, since_ms))
    paths = {f"/brokers/ids/{n}": czxid for n, czxid in enumerate(czxids, 1) if czxid}
    lasting = {"/cluster/id": (0x20, 1)}
    state = DependentState(
        dict.fromkeys(paths, ()), lasting=lasting, registered={path: (7, czxid, 5) for path, czxid in paths.items()}
    )
    made = healthy(3)
    for i in (1, 2, 3):
        made = made.having(i, ledger=ledger, dependents=(state,))
    return made


def listed(made: FakeSurvey) -> list[str]:
    health = check_health(msgspec.structs.replace(made.survey, dependents=(KAFKA,)))
    gate = health.gate("dependents")
    assert bool(gate.evidence) == (KEEP_PROPERTIES in remedy_text(gate.next))
    return [e.what.partition(" ")[0] for e in gate.evidence]


def test_after_a_repair_brokers_are_listed_until_they_register_again() -> None:
    assert listed(repaired(0x1001, 0x2001, 0)) == ["k1:9092", "k3:9092"]
    assert not listed(repaired(0x2001, 0x2002))
    assert not listed(repaired(0, days=8)), "it may have been removed for good"


def test_a_broker_whose_znode_is_unknown_is_still_listed() -> None:
    made = repaired(0x2001)
    for i in (1, 2, 3):
        made = made.having(i, dependents=FactOutcome.TIMEOUT)
    assert listed(made) == ["k1:9092"]


def test_no_run_waits_for_these_restarts():
    gates = check_health(repaired(0).survey, Purpose.CHANGE).gates
    assert "dependents" not in [gate.gate for gate in gates]
