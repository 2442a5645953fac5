"""R13 in a move to new hosts, with and without the hook `before-remove`. The tests play Kafka and that hook."""

from __future__ import annotations

import re
from collections.abc import Callable

import pytest

from tests.simulation.edges.machines import SimulatedMachines
from tests.simulation.support.scene import Scene
from zkprov.ensemble.surveys import brokers
from zkprov.model.inventory.kafka import Broker, BrokerFacts, KafkaCluster
from zkprov.model.suggestion import suggestion_lines
from zkprov.plan.run_state import State

MOVE = ("adopted 3", "spare zk4, zk5, zk6", "absent zk1, zk2, zk3")
OLD = "192.0.2.1:2181,192.0.2.2:2181,192.0.2.3:2181"
NEW = "192.0.2.4:2181,192.0.2.5:2181,192.0.2.6:2181"
NOTE = "R13: Kafka is asked again after the hook before-remove"
HOOK_ENDS = "after hook before-remove zk1"


class Kafka:
    """One broker."""

    def __init__(self) -> None:
        self.connect = OLD
        self.offline: tuple[str, ...] = ()

    def ask(self, *_: object) -> tuple[KafkaCluster]:
        facts = BrokerFacts(1, "abc", 1, {1: "k1:9092"}, self.offline, (), f"{self.connect}/kafka")
        return (KafkaCluster("kafka at /kafka", "/kafka", (Broker("k1:9092", facts),)),)

    def gets(self, connect: str) -> Callable[[], None]:
        return lambda: setattr(self, "connect", connect)


@pytest.fixture
def kafka(monkeypatch: pytest.MonkeyPatch) -> Kafka:
    made = Kafka()
    monkeypatch.setattr(brokers, "ask_clusters", made.ask)
    return made


def with_hook(*lines: str) -> Scene:
    scene = Scene(*lines, checked=False)
    scene.world.hooks = {"before-remove"}
    return scene


def text_of(scene: Scene) -> str:
    return " ".join(scene.last.text.split())


def test_with_the_hook_one_sync_moves_the_ensemble(kafka: Kafka) -> None:
    scene = with_hook(*MOVE)
    assert scene.play("sync", at={HOOK_ENDS: kafka.gets(NEW)}).exit_code == 0
    assert NOTE in scene.recorded_runs[-1].plan.notes


def test_without_the_hook_the_refusal_names_it_and_a_string_that_works_now(kafka: Kafka) -> None:
    scene = Scene(*MOVE)
    assert scene.play("sync").exit_code == 3
    assert "Refused (R13)" in text_of(scene) and "or let the hook before-remove do that" in text_of(scene)
    assert f"zookeeper.connect={OLD},{NEW}/kafka" in re.sub(r"\s", "", scene.last.text)
    kafka.connect = f"{OLD},{NEW}"
    assert scene.play("sync").exit_code == 0


def test_a_hook_that_leaves_a_broker_behind_stops_the_run_before_the_first_removal(kafka: Kafka) -> None:
    scene = with_hook(*MOVE)
    result = scene.play("sync").result
    assert result.state is State.STOPPED and "would know fewer than two members" in result.headline
    assert any(f"zookeeper.connect={NEW}/kafka" in line for line in suggestion_lines(result.next))
    assert all(f"zk{number} is not in the string" in scene.play("zkprov connect-string").text for number in (1, 2, 3))

    assert scene.play("resume").result.state is State.STOPPED
    assert scene.play("resume", at={HOOK_ENDS: kafka.gets(NEW)}).exit_code == 0


def test_a_resumed_run_lets_the_hook_repair_kafka(kafka: Kafka) -> None:
    scene = with_hook(*MOVE)
    scene.play("sync", f"at {HOOK_ENDS}: kill")
    kafka.offline = ("t-0",)

    def repair() -> None:
        kafka.offline = ()
        kafka.connect = NEW

    assert scene.play("wait 1m", "resume", at={HOOK_ENDS: repair}).exit_code == 0


def test_a_saved_plan_does_not_rely_on_its_hook(kafka: Kafka) -> None:
    """A plan is stale without its hooks. The world has no digest of them, so this reaches the check behind that."""
    scene = with_hook(*MOVE)
    assert scene.play("zkprov plan sync --out plan.json").exit_code == 0
    scene.world.hooks = set()
    result = scene.play("zkprov apply plan.json").result
    assert result.state is State.STOPPED and "would know fewer than two members" in result.headline


@pytest.mark.parametrize(
    "lines",
    [
        ("healthy 5", "crash zk1", "wait 5s", "remove zk1"),
        ("healthy 3", "new port zk1", "edit zk1 client_port=2182", "sync"),
    ],
    ids=["the server is down", "it moves"],
)
def test_a_hook_that_will_not_run_in_time_changes_nothing(kafka: Kafka, lines: tuple[str, ...]) -> None:
    kafka.connect = "192.0.2.1:2181,192.0.2.2:2181"
    scene = with_hook(*lines[:-1])
    assert scene.play(lines[-1]).exit_code == 3
    assert "Refused (R13)" in text_of(scene) and "before-remove" not in text_of(scene)


def test_the_hook_may_take_as_long_as_the_step(kafka: Kafka, monkeypatch: pytest.MonkeyPatch) -> None:
    limits = set[float]()
    monkeypatch.setattr(SimulatedMachines, "run_hooks", lambda *arguments: limits.add(arguments[-1]))
    assert Scene("healthy 4", "remove zk4 --step-timeout 1h").last.exit_code == 0
    assert limits == {3600.0}
