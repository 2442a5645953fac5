"""One broker asked over one connection: what it says, and each way in which it may not say it."""

from __future__ import annotations

import asyncio
import base64
import hashlib
import hmac
import ssl
import struct
from dataclasses import dataclass, field

import pytest
from kafka.protocol.admin import DescribeConfigsRequest, DescribeConfigsResponse
from kafka.protocol.consumer import ListOffsetsResponse
from kafka.protocol.metadata import ApiVersionsResponse, MetadataResponse
from kafka.protocol.sasl import SaslAuthenticateResponse, SaslHandshakeResponse

from tests.support.authorities import Authority, key, key_pem, lay
from tests.support.peers import AMPLE_S, TIMEOUT_S, deaf, says, stubs  # noqa: F401
from zkprov.connect.dial import Dialer
from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.kafka import BrokerFacts, ControllerFacts, Login, MigrationMode
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.kafka import ask_broker, ask_controller

CONNECT = "zk1:2181,zk2:2181/kafka"
VERSIONS = {2: 7, 3: 12, 17: 1, 18: 0, 32: 4, 36: 2}
"""Of each request that is asked, as Kafka 3.9 has them."""
OF_CONTROLLER = {17: 1, 18: 0, 32: 4, 36: 2}
DENIED = 31
NOT_LEADER = 6
INVALID_REQUEST = 42
MIGRATING = {"zookeeper.metadata.migration.enable": "true", "controller.quorum.voters": "30@c1:9093, 31@c2:9093"}


@dataclass
class Node:
    """A broker or controller that answers like Kafka.

    `error`: of its configuration
    `cut_after`: so many answers
    `users`: name → password
    `leaders`: of the partitions 0, 1 and 2
    `advertised`: id → host; the port is the one at which it was asked
    `stack_traces`: how many Kafka would have logged
    """

    own: int = 1
    connect: str | None = CONNECT
    error: int = 0
    cut_after: int = 99
    users: dict[str, str] = field(default_factory=dict)
    settings: dict[str, str] = field(default_factory=dict)
    versions: dict[int, int] = field(default_factory=lambda: VERSIONS)
    leaders: tuple[int, ...] = (1, 1, -1)
    advertised: dict[int, str] = field(default_factory=dict)
    stack_traces: int = 0

    async def handle(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        scram = Scram(self.users)
        for _ in range(self.cut_after):
            (size,) = struct.unpack("!i", await reader.readexactly(4))
            data = await reader.readexactly(size)
            api, version, correlation = struct.unpack_from("!hhi", data)
            if self.users and not scram.done and api not in (17, 18, 36):
                return
            port = writer.get_extra_info("sockname")[1]
            answer = scram.answer(data) if api == 36 else self._answer(api, version, data, port)
            answer.API_VERSION = version
            answer.with_header(correlation_id=correlation)
            writer.write(bytes(answer.encode(header=True, framed=True)))

    def _answer(self, api: int, version: int, data: bytes, port: int):
        if api == 18:
            entry = ApiVersionsResponse.ApiVersion
            return ApiVersionsResponse(0, [entry(key, 0, newest) for key, newest in self.versions.items()])
        if api == 17:
            return SaslHandshakeResponse(0, ["SCRAM-SHA-256"])
        if api == 3:
            return self._metadata(port)
        if api == 2:
            topic = ListOffsetsResponse.ListOffsetsTopicResponse
            partitions = [
                topic.ListOffsetsPartitionResponse(
                    partition_index=n, error_code=0 if leader == self.own else NOT_LEADER
                )
                for n, leader in enumerate(self.leaders)
            ]
            return ListOffsetsResponse(topics=[topic(name="t", partitions=partitions)])
        request = DescribeConfigsRequest.decode(data, version=version, header=True)
        return DescribeConfigsResponse(results=[self._settings(r.resource_name) for r in request.resources])

    def _metadata(self, port: int):
        node = MetadataResponse.MetadataResponseBroker
        topic = MetadataResponse.MetadataResponseTopic
        partitions = [
            topic.MetadataResponsePartition(partition_index=n, leader_id=leader, replica_nodes=[1, 2], isr_nodes=isr)
            for n, (leader, isr) in enumerate(zip(self.leaders, ([1, 2], [1], [2]), strict=False))
        ]
        brokers = [node(node_id=i, host=host, port=port) for i, host in self.advertised.items()]
        return MetadataResponse(
            brokers=brokers or [node(node_id=i, host=f"k{i}", port=9092) for i in (1, 2)],
            cluster_id="abc",
            controller_id=2,
            topics=[topic(name="t", partitions=partitions)],
        )

    def _settings(self, asked: str):
        result = DescribeConfigsResponse.DescribeConfigsResult
        wrong = asked != str(self.own)
        self.stack_traces += wrong
        values = {"zookeeper.connect": self.connect, **self.settings}
        configs = [result.DescribeConfigsResourceResult(name=name, value=value) for name, value in values.items()]
        error = self.error or (INVALID_REQUEST if wrong else 0)
        return result(error_code=error, resource_type=4, resource_name=asked, configs=configs)


def broker(**fields):
    return Node(**fields).handle


def controller(**fields):
    return Node(**{"own": 30, "versions": OF_CONTROLLER, "settings": MIGRATING, **fields}).handle


class Scram:
    """The server's side of SCRAM-SHA-256 (RFC 5802)."""

    def __init__(self, users: dict[str, str]) -> None:
        self.users = users
        self.done = False
        self.first = ""

    def answer(self, data: bytes):
        text = data[data.index(b"n,," if not self.first else b"c=biws") :].rstrip(b"\0").decode()
        if not self.first:
            self.bare = text.removeprefix("n,,")
            self.first = f"r={self.bare.partition('r=')[2]}more,s={base64.b64encode(b'salt').decode()},i=4096"
            return SaslAuthenticateResponse(error_code=0, auth_bytes=self.first.encode())
        without, _, proof = text.partition(",p=")
        password = self.users.get(self.bare.partition("n=")[2].partition(",")[0], "")
        salted = hashlib.pbkdf2_hmac("sha256", password.encode(), b"salt", 4096)
        signed = f"{self.bare},{self.first},{without}".encode()
        own = hmac.digest(salted, b"Client Key", "sha256")
        expected = hmac.digest(hashlib.sha256(own).digest(), signed, "sha256")
        self.done = bytes(a ^ b for a, b in zip(own, expected, strict=True)) == base64.b64decode(proof)
        final = hmac.digest(hmac.digest(salted, b"Server Key", "sha256"), signed, "sha256")
        said = f"v={base64.b64encode(final).decode()}".encode()
        return SaslAuthenticateResponse(error_code=0 if self.done else 58, auth_bytes=said if self.done else b"")


def ask(at, login=None, timeout_s: float = AMPLE_S) -> Fact[BrokerFacts]:
    async def once() -> Fact[BrokerFacts]:
        dialer = Dialer(timeout_s)
        return await dialer.fact("kafka", lambda: ask_broker(dialer, at, login))

    return asyncio.run(once())


def test_the_facts_of_a_broker_are_read(stubs) -> None:  # noqa: F811
    found = ask(stubs.listen(broker(own=2))).value
    assert found == BrokerFacts(2, "abc", 2, {1: "k1:9092", 2: "k2:9092"}, ("t-1",), ("t-2",), CONNECT)


@pytest.mark.parametrize(
    ("handler", "why"),
    [
        (says(b"HTTP/1.1 400 Bad Request\r\n\r\n"), "not from a Kafka broker"),
        (says(b""), "closed the connection"),
        (says(struct.pack("!ii", 8, 77) + b"\0\0"), "closed the connection"),
        (says(struct.pack("!ii", 4, 77)), "not from a Kafka broker"),
        (broker(cut_after=1), "may need `sasl`"),
        (broker(cut_after=2), "may need `sasl`"),
        (broker(error=DENIED), "may not read zookeeper.connect"),
        (broker(own=3), "not registered in its own cluster"),
        (broker(connect=None), "has no zookeeper.connect"),
        (broker(users={"zkprov": "secret"}), "may need `sasl`"),
        (controller(), "name it in `controllers`"),
        (broker(leaders=()), "name it as it advertises itself (k1:9092, k2:9092)"),
    ],
)
def test_each_bad_answer_has_a_reason(stubs, handler, why: str) -> None:  # noqa: F811
    found = ask(stubs.listen(handler))
    assert found.value is None and why in found.detail and "unexpected" not in found.detail, found


@pytest.mark.parametrize(
    "node",
    [
        Node(own=2, leaders=(), advertised={1: "127.0.0.2", 2: "127.0.0.1", 3: "127.0.0.3"}),
        Node(own=2, leaders=(), advertised={1: "127.0.0.2", 2: "localhost", 3: "127.0.0.3"}),
        Node(own=2, leaders=(1, 2, 3), advertised={1: "127.0.0.2", 2: "127.0.0.4", 3: "127.0.0.3"}),
        Node(own=2, leaders=(1, 2), advertised={1: "127.0.0.1", 2: "127.0.0.1"}),
        Node(own=2, leaders=(1, 3), advertised={1: "127.0.0.2", 2: "127.0.0.4", 3: "127.0.0.3"}),
    ],
    ids=["advertised", "another name", "forwarded port", "one address for all", "the only one that leads nothing"],
)
def test_a_broker_is_asked_only_for_its_own_settings(stubs, node: Node) -> None:  # noqa: F811
    found = ask(stubs.listen(node.handle))
    assert found.value is not None and found.value.id == 2, found
    assert node.stack_traces == 0


def test_a_broker_tells_how_far_it_has_migrated(stubs) -> None:  # noqa: F811
    migrating = ask(stubs.listen(broker(settings=MIGRATING))).value
    assert (migrating.mode, migrating.connect) == (MigrationMode.MIGRATING, CONNECT)
    assert migrating.voters == {30: "c1:9093", 31: "c2:9093"}
    for left_over in (CONNECT, None):
        migrated = ask(stubs.listen(broker(connect=left_over, settings={"process.roles": "broker"}))).value
        assert (migrated.mode, migrated.connect) == (MigrationMode.KRAFT, "")


@pytest.mark.parametrize(
    ("handler", "facts", "why"),
    [
        (controller(), ControllerFacts(CONNECT, {30: "c1:9093", 31: "c2:9093"}), ""),
        (controller(settings={"zookeeper.metadata.migration.enable": "false"}), ControllerFacts(""), ""),
        (controller(versions={18: 0}), None, "only since Kafka 3.7"),
        (controller(own=31), None, "its node.id is not 30"),
        (controller(users={"zkprov": "secret"}), None, "may need `controller_sasl`"),
        (broker(), None, "the port of a broker"),
    ],
)
def test_the_facts_of_a_controller_are_read(stubs, handler, facts: ControllerFacts | None, why: str) -> None:  # noqa: F811
    at = stubs.listen(handler)

    async def once() -> Fact[ControllerFacts]:
        dialer = Dialer(AMPLE_S)
        return await dialer.fact("kafka", lambda: ask_controller(dialer, at, 30))

    found = asyncio.run(once())
    assert found.value == facts and why in found.detail


def test_a_silent_broker_is_given_up_in_time(stubs) -> None:  # noqa: F811
    assert ask(stubs.listen(deaf), timeout_s=TIMEOUT_S).outcome is FactOutcome.TIMEOUT


def test_a_port_that_accepts_only_tls_is_named(stubs, tmp_path) -> None:  # noqa: F811
    pem = lay(tmp_path, "pem", key_pem(key("server")), Authority().certificate_of("127.0.0.1"))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem)

    async def listen() -> Fact[BrokerFacts]:
        async with await asyncio.start_server(lambda *_: None, "127.0.0.1", 0, ssl=context) as server:
            at = server.sockets[0].getsockname()
            return await asyncio.to_thread(ask, HostPort(at[0], at[1]))

    assert "accepts only TLS" in asyncio.run(listen()).detail


@pytest.mark.parametrize(
    ("login", "password", "why"),
    [
        (Login("zkprov", "", "SCRAM-SHA-256"), "secret", ""),
        (Login("zkprov", "", "SCRAM-SHA-256"), "wrong", "it refused the SASL user zkprov"),
        (Login("other", "", "SCRAM-SHA-256"), "secret", "it refused the SASL user other"),
    ],
)
def test_a_login_by_scram_works(stubs, login: Login, password: str, why: str) -> None:  # noqa: F811
    found = ask(stubs.listen(broker(users={"zkprov": "secret"})), (login, password))
    assert found.detail == why and (found.value is None) is bool(why)
    assert password not in repr(found)
