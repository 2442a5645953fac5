"""Two Kafka brokers in ZooKeeper mode, with a topic that both of them replicate."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from kafka import KafkaAdminClient, KafkaProducer
from kafka.errors import KafkaError, TopicAlreadyExistsError

from tests.dependents.system import MEMBERS, System
from tests.real.driver import client
from tests.real.kafka_brokers import KafkaBroker, classpath
from tests.support.pace import patient
from zkprov.model.inventory.hosts import InventoryHost

TOPIC = {"events": {"num_partitions": 2, "replication_factor": 2, "configs": {"min.insync.replicas": "2"}}}


class Kafka(System):
    preset = "kafka"

    def prepare(self, ports: Iterator[int]) -> None:
        settings = {"zookeeper.session.timeout.ms": str(self.session_s * 1000)}
        self.brokers = {
            member: KafkaBroker(self.folder / f"broker{member}", member, next(ports), classpath(), **settings)
            for member in MEMBERS
        }
        self._servers: dict[int, Sequence[InventoryHost]] = {}

    def name_of(self, member: int) -> str:
        return str(self.brokers[member])

    def declared(self) -> dict[str, Any]:
        return {"preset": "kafka", "chroot": "/kafka", "brokers": [self.name_of(member) for member in MEMBERS]}

    def log(self, member: int) -> Path:
        return self.brokers[member].folder / "out"

    def launch(self, member: int, servers: Sequence[InventoryHost]) -> None:
        broker, self._servers[member] = self.brokers[member], servers
        broker.start(servers)
        assert broker.process is not None
        self.processes[member] = broker.process

    def is_up(self, member: int) -> bool:
        if not self.brokers[member].is_ready():
            return False
        with client(*self._servers[member]) as session:
            return session.exists(f"/kafka/brokers/ids/{member}") is not None

    def works(self) -> bool:
        return takes_writes(self.name_of(1))


def takes_writes(broker: str) -> bool:
    """Whether two brokers store a write to each partition of a topic, which is created if it is missing."""
    try:
        with closing(KafkaAdminClient(bootstrap_servers=broker)) as admin, suppress(TopicAlreadyExistsError):
            admin.create_topics(TOPIC)
        with closing(KafkaProducer(bootstrap_servers=broker, acks="all", enable_idempotence=False)) as producer:
            for partition in range(2):
                producer.send("events", b"event", partition=partition).get(patient(10))
    except KafkaError:
        return False
    return True
