"""How to ask the brokers and KRaft controllers of a Kafka cluster, and what each of them answers."""

from __future__ import annotations

import re
from enum import StrEnum

import msgspec

from zkprov.model.security.tls_mode import ClientFiles
from zkprov.model.text.printable import printable


class Login(msgspec.Struct, frozen=True):
    """A SASL user of the brokers. The password is only in its file."""

    user: str
    password_file: str
    mechanism: str = "SCRAM-SHA-512"


class ControllerAccess(msgspec.Struct, frozen=True):
    """The KRaft controllers as the inventory names them (id → `host:port`), and how to connect to them."""

    voters: dict[int, str]
    tls: ClientFiles | None = None
    login: Login | None = None


class BrokerAccess(msgspec.Struct, frozen=True):
    """The brokers as the inventory names them, and how to connect to them. `ids`: broker → its id, if that is given."""

    brokers: tuple[str, ...]
    tls: ClientFiles | None = None
    login: Login | None = None
    controllers: ControllerAccess | None = None
    ids: dict[str, int] = {}


class MigrationMode(StrEnum):
    """How far a broker is in the migration from ZooKeeper to KRaft."""

    ZOOKEEPER = "zookeeper"
    MIGRATING = "migrating"
    """It still registers in ZooKeeper, but accepts a KRaft controller."""
    KRAFT = "kraft"
    """It does not connect to ZooKeeper. Its controllers may."""


class BrokerFacts(msgspec.Struct, frozen=True):
    """What one broker says of itself and of its cluster.

    `brokers`: id → address, for each broker that is registered
    `under_replicated`, `offline`: partitions, as `topic-0`
    `controller`: under a KRaft controller, a broker chosen at random
    `connect`: its `zookeeper.connect`; empty if it does not connect to ZooKeeper
    `voters`: id → address, for each KRaft controller in its `controller.quorum.voters`
    """

    id: int
    cluster: str
    controller: int
    brokers: dict[int, str]
    under_replicated: tuple[str, ...]
    offline: tuple[str, ...]
    connect: str
    mode: MigrationMode = MigrationMode.ZOOKEEPER
    voters: dict[int, str] = {}


class ControllerFacts(msgspec.Struct, frozen=True):
    """What one KRaft controller says of itself. The fields are like those of `BrokerFacts`."""

    connect: str
    voters: dict[int, str] = {}


class Controller(msgspec.Struct, frozen=True):
    """A KRaft controller of the inventory. Without `facts`, `why` says what went wrong."""

    id: int
    at: str
    facts: ControllerFacts | None = None
    why: str = ""

    def __str__(self) -> str:
        return f"controller {self.id}@{self.at}"


class Broker(msgspec.Struct, frozen=True):
    """A broker of the inventory. Without `facts`, `why` says what went wrong."""

    at: str
    facts: BrokerFacts | None = None
    why: str = ""


class KafkaCluster(msgspec.Struct, frozen=True):
    """All brokers of a Kafka cluster as they answered.

    `name`: as in the inventory
    `addresses`: host name → its addresses as resolved here, for the names in `zookeeper.connect`
        and those of the members
    """

    name: str
    chroot: str
    brokers: tuple[Broker, ...]
    addresses: dict[str, frozenset[str]] = {}
    controllers: tuple[Controller, ...] = ()

    @property
    def answers(self) -> dict[str, BrokerFacts]:
        """Address → answer, for each broker that answered."""
        return {broker.at: broker.facts for broker in self.brokers if broker.facts is not None}

    @property
    def uses_kraft(self) -> bool:
        """Whether the migration to KRaft has begun on any broker."""
        return any(facts.mode is not MigrationMode.ZOOKEEPER for facts in self.answers.values())

    @property
    def connect_strings(self) -> dict[str, str]:
        """Name → `zookeeper.connect`, for each broker and controller that connects to ZooKeeper."""
        strings = {at: facts.connect for at, facts in self.answers.items()}
        strings |= {
            str(controller): controller.facts.connect for controller in self.controllers if controller.facts is not None
        }
        return {name: connect for name, connect in strings.items() if connect}


def parse_voter(text: str) -> tuple[int, str] | None:
    """The id and the address in an entry of `controller.quorum.voters`, such as `3000@c1:9093`; None if it is none."""
    match = re.fullmatch(r"([0-9]{1,10})@(\S+:[0-9]{1,5})", text.strip())
    return (int(match[1]), match[2]) if match else None


class RegisteredBroker(msgspec.Struct, frozen=True):
    """A broker as its znode shows it.

    `path`: its znode, with the chroot
    `address`: where clients reach it, as registered; empty if the znode has none
    `czxid`, `ctime_ms`: the creation of the znode
    """

    path: str
    address: str = ""
    czxid: int = 0
    ctime_ms: int = 0

    @property
    def chroot(self) -> str:
        return self.path.partition("/brokers/ids/")[0]

    def __str__(self) -> str:
        return printable(f"{self.address} ({self.path})" if self.address else self.path)
