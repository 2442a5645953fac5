"""A plan that would strand Kafka brokers is refused, with the brokers to restart and what to set."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.advice import pairs_of
from tests.support.plans import PROVENANCE
from tests.support.plans import plan as adding
from tests.support.surveys import facts, healthy, host, inventory
from zkprov.checks.blocker import Blocker
from zkprov.checks.dependents.kafka import brokers_know_members, controllers_know_members
from zkprov.checks.health import check_health
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.model.inventory.dependents import PRESETS, Dependent, DependentState
from zkprov.model.inventory.kafka import Broker, BrokerFacts, Controller, ControllerFacts, KafkaCluster, MigrationMode
from zkprov.model.repair.split_brain import SideSeen, SideServer, Split
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.survey.facts import Survey
from zkprov.operations.remove_node.plan import RemoveRequest, plan_remove
from zkprov.plan.plan import Options, Plan
from zkprov.plan.rules.brokers import brokers_elsewhere, with_brokers
from zkprov.reports.plan.text import brokers_know

REGISTERED = {1: "k1:9092", 2: "k2:9092", 3: "k3:9092"}


def removing(*ids: int, count: int = 5, **options: object) -> Plan:
    request = RemoveRequest(PROVENANCE, Options(settle_s=0.0, **options), tuple(f"zk{i}" for i in ids))  # type: ignore[arg-type]
    health = check_health(healthy(count, leader=count).health().topology.survey, Purpose.CHANGE)
    made = plan_remove(health, inventory(9), request)
    assert isinstance(made, Plan), made
    return made


def cluster(*known: str, **changed: object) -> KafkaCluster:
    """Brokers that know these members each, such as `123`. The first one is the controller."""
    brokers = []
    for number, ids in enumerate(known, 1):
        connect = ",".join(f"10.0.0.{i}:2181" for i in ids) + "/kafka"
        registered = {i: REGISTERED[i] for i in range(1, len(known) + 1)}
        facts = BrokerFacts(number, "abc", 1, registered, (), (), connect)
        brokers.append(Broker(REGISTERED[number], msgspec.structs.replace(facts, **changed)))
    return KafkaCluster("kafka at /kafka", "/kafka", tuple(brokers))


def test_each_plan_says_how_many_members_each_broker_keeps() -> None:
    made = with_brokers(removing(1), [cluster("123", "123", "345")], inventory(9))
    assert isinstance(made, Plan)
    number = next(s.number for s in made.steps if s.kind == "remove")
    assert list(brokers_know(made)) == [
        f"k1:9092, k2:9092 know 3 members; 2 after step {number}",
        "k3:9092 knows 3 members; no step changes that",
    ]
    assert msgspec.json.decode(msgspec.json.encode(made), type=Plan) == made


def test_a_plan_that_relies_on_the_hook_does_not_count_by_the_old_connect_string() -> None:
    made = with_brokers(removing(1, 2), [cluster("12")], inventory(9), has_hook=True)
    assert isinstance(made, Plan)
    assert list(brokers_know(made)) == ["k1:9092 knows 2 members; the hook before-remove must set a new connect string"]


def test_a_removal_that_strands_brokers_is_refused() -> None:
    refused = with_brokers(removing(1, 2), [cluster("123", "123", "345")], inventory(9))
    assert isinstance(refused, Blocker)
    assert (refused.rule, refused.exit_code) == ("R13", 3)
    assert refused.evidence == ("k2:9092, k1:9092 (knows zk1, zk2, zk3; afterwards zk3)",)
    todo = [text for command, text in pairs_of(refused.next) if not command]
    assert todo == [
        "set zookeeper.connect=10.0.0.3:2181,10.0.0.4:2181,10.0.0.5:2181/kafka on these brokers",
        "restart first, one at a time: k2:9092, k1:9092",
        "or let the hook before-remove do that during the run; see `zkprov help change/move`",
    ]
    commands = [command for command, _ in pairs_of(refused.next) if command]
    assert commands == ["zkprov remove-node zk1 zk2", "zkprov remove-node zk1 zk2 --override R13 --reason …"]


@pytest.mark.parametrize("port", [2181, 2281])
def test_where_tls_is_optional_a_broker_is_told_the_ports_that_it_uses(port: int) -> None:
    hosts = {f"zk{number}": host(number, posture=TlsMode.OPTIONAL) for number in range(1, 6)}
    kafka = cluster("12", connect=f"10.0.0.1:{port},10.0.0.2:{port}/kafka")
    refused = with_brokers(removing(1), [kafka], inventory(5, **hosts))
    assert isinstance(refused, Blocker)
    assert ",".join(f"10.0.0.{number}:{port}" for number in (2, 3, 4, 5)) in refused.next[0].purpose


def test_the_refusal_for_an_unhealthy_cluster_names_the_brokers_that_its_override_would_strand() -> None:
    refused = with_brokers(removing(1), [cluster("12", offline=("t-0",))], inventory(9))
    assert isinstance(refused, Blocker) and "not healthy" in refused.headline
    assert "--override R13 also waives: Kafka brokers would know fewer than two members" in refused.whole_evidence


def test_one_known_member_is_too_few_even_if_another_one_leaves() -> None:
    assert isinstance(with_brokers(removing(1), [cluster("3")], inventory(9)), Blocker)


@pytest.mark.parametrize(
    ("asked", "headline"),
    [
        (cluster("234", cluster=""), ""),
        (KafkaCluster("kafka", "/kafka", (Broker("k1:9092", why="no answer"),)), "cannot determine"),
        (cluster("234", offline=("t-0",)), "not healthy"),
        (cluster("234", controller=-1), "not healthy"),
    ],
)
def test_unknown_never_counts_as_passed(asked: KafkaCluster, headline: str) -> None:
    found = with_brokers(removing(1), [asked], inventory(9))
    if not headline:
        assert isinstance(found, Plan)
        return
    assert isinstance(found, Blocker) and headline in found.headline
    assert (found.rule, found.exit_code) == ("R13", 4)
    forced = with_brokers(removing(1, overrides={"R13": "k1 burnt"}), [asked], inventory(9))
    assert isinstance(forced, Plan) and "override R13: k1 burnt" in forced.notes


def test_a_plan_that_takes_no_member_is_never_refused() -> None:
    silent = KafkaCluster("kafka", "/kafka", (Broker("k1:9092", why="no answer"),))
    made = with_brokers(adding(), [silent], msgspec.structs.replace(inventory(1), hosts=(host(1),)))
    assert isinstance(made, Plan) and not made.brokers
    assert made.unchecked == ("which members this broker knows: kafka: k1:9092: no answer",)


def test_brokers_of_the_other_side_are_named_after_a_split() -> None:
    kafka = Dependent("kafka", PRESETS["kafka"], "/kafka")
    state = DependentState({"/brokers/ids/1": ("k1:9092",)})
    there = (facts("zk1", None, dependents=(DependentState(),)), facts("zk4", None, dependents=(state,)))
    survey = Survey("kafka", 0.0, 0.0, there, dependents=(kafka,))
    sides = tuple(SideSeen(name, (SideServer(f"zk{i}", "", i, True),)) for name, i in (("A", 1), ("B", 4)))
    first, last = brokers_elsewhere(Split(sides, "A", "A", (), "x"), survey)
    assert first == ("restart the client k1:9092 (/kafka/brokers/ids/1): this Kafka broker was connected to side B")
    assert "never delete its meta.properties" in last
    assert not brokers_elsewhere(Split(sides, "B", "B", (), "x"), survey)


def test_brokers_that_know_too_few_members_fail_the_check() -> None:
    five = healthy(5).live
    hosts = inventory(9).hosts
    left = five.without(1).without(2)
    assert brokers_know_members([cluster("123", "345")], [five], hosts).verdict is Verdict.PASS
    gate = brokers_know_members([cluster("123", "345")], [five, left], hosts)
    assert (gate.verdict, str(gate.evidence[0])) == (Verdict.FAIL, "k1:9092 knows only zk3 of the members {3,4,5}")
    silent = KafkaCluster("kafka", "/kafka", (Broker("k1:9092", why="no answer"),))
    assert brokers_know_members([silent], [five], hosts).verdict is Verdict.UNKNOWN
    assert "1 partition is offline" in brokers_know_members([cluster("234", offline=("t-0",))], [five], hosts).summary


def migrating(*known: str | None, mode: MigrationMode = MigrationMode.MIGRATING) -> KafkaCluster:
    """Two brokers under the KRaft controllers 30 and 31, each of which knows these members. None: it does not answer."""
    voters = {30: "c30:9093", 31: "c31:9093"}
    changed = {"connect": ""} if mode is MigrationMode.KRAFT else {}
    brokers = cluster("345", "345", mode=mode, voters=voters, **changed).brokers
    other = Broker(brokers[1].at, msgspec.structs.replace(brokers[1].facts, controller=2))
    controllers = []
    for number, ids in enumerate(known, 30):
        connect = ",".join(f"10.0.0.{i}:2181" for i in ids) + "/kafka" if ids else ""
        answer = None if ids is None else ControllerFacts(connect, voters)
        controllers.append(Controller(number, voters[number], answer, "" if answer else "refused"))
    return KafkaCluster("kafka at /kafka", "/kafka", (brokers[0], other), controllers=tuple(controllers))


@pytest.mark.parametrize("mode", [MigrationMode.MIGRATING, MigrationMode.KRAFT])
@pytest.mark.parametrize(
    ("known", "exit_code", "evidence", "check_stops"),
    [
        (("123", "345"), 0, "", False),
        (("", ""), 0, "", False),  # the migration is finalized
        (("12", "345"), 3, "controller 30@c30:9093 (knows zk1, zk2; afterwards zk2)", False),
        (("345", None), 4, "controller 31@c31:9093: refused", True),
        (("345",), 4, "lacks 31@c31:9093", True),
        ((), 4, "lacks 30@c30:9093, 31@c31:9093", False),
    ],
)
def test_kraft_controllers_must_keep_two_members(mode, known, exit_code: int, evidence: str, check_stops: bool) -> None:
    plan = removing(1)
    kafka = migrating(*known, mode=mode)
    judged = with_brokers(plan, [kafka], inventory(9))
    if exit_code:
        assert isinstance(judged, Blocker) and judged.exit_code == exit_code
        assert "KRaft controller" in judged.headline and evidence in judged.evidence[0]
    else:
        assert isinstance(judged, Plan) and judged.notes == plan.notes
    assert brokers_know_members([kafka], [plan.base], ()).verdict is Verdict.PASS
    assert controllers_know_members([kafka], [plan.base], ()).stops is check_stops


def test_a_plan_shows_the_controllers_or_says_that_they_were_not_asked() -> None:
    asked = with_brokers(removing(1), [migrating("345", "345")], inventory(9))
    assert isinstance(asked, Plan) and "controller 30@c30:9093" in asked.brokers
    for plan in (adding(), removing(1, overrides={"R13": "Kafka 3.6"})):
        unasked = with_brokers(plan, [migrating()], inventory(9))
        assert isinstance(unasked, Plan) and "which members the KRaft controllers know" in unasked.unchecked[-1]
