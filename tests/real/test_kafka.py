"""All members are replaced under real Kafka brokers, which only clients with TLS and a password may ask."""

from __future__ import annotations

import base64
import contextlib
import datetime as dt
import hashlib
import hmac
import json
import re
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, KazooException

from tests.real.driver import Zkprov, client, edited_inventory, wait_for
from tests.real.kafka_brokers import KafkaBroker, classpath
from tests.support.authorities import Authority, key, key_pem, lay
from tests.support.pace import paced, patient
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab

pytestmark = pytest.mark.real
QUICK = (
    "--timeout",
    "3",
    "--yes",
    "--settle",
    "0",
    "--samples",
    "1",
    "--drain",
    "0",
    "--season",
    "3s",
    "--reason",
    "a lab",
    "--no-backup",
)
START_S = 60.0
PASSWORD = "never-shown"


class Registered:
    """Watches `/brokers/ids`: `lost` has each time when a broker was missing that should be there."""

    def __init__(self, hosts, expected: set[str]) -> None:
        self.client = KazooClient(",".join(str(h.client) for h in hosts), timeout=paced(3))
        self.expected = set(expected)
        self.lost = []
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._watch)

    def __enter__(self) -> Registered:
        self.client.start(patient(15))
        wait_for(lambda: self.ids() == self.expected, START_S, "the brokers are registered")
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._end.set()
        self._thread.join()
        self.client.stop()
        self.client.close()

    def ids(self) -> set[str] | None:
        with contextlib.suppress(KazooException):
            return set(self.client.get_children("/kafka/brokers/ids"))
        return None

    def _watch(self) -> None:
        while not self._end.wait(0.2):
            expected = set(self.expected)
            found = self.ids()
            if found is not None and expected - found and expected <= self.expected:
                self.lost.append((time.time(), expected - found))

    def move_to(self, *hosts) -> None:
        self.client.stop()
        self.client.set_hosts(",".join(str(host.client) for host in hosts))
        self.client.start(patient(15))

    def restart(self, broker: KafkaBroker, connect: str) -> None:
        self.expected -= {str(broker.number)}
        broker.stop(patient(20))
        broker.start(connect)
        broker.await_ready()
        wait_for(lambda: str(broker.number) in (self.ids() or ()), START_S, f"{broker} is back")
        self.expected |= {str(broker.number)}


def read(question: Callable[[str], Any], path: str) -> Any:
    """The answer, also if the leader leaves meanwhile."""
    while True:
        with contextlib.suppress(ConnectionLoss):
            return question(path)


def scram_entry() -> bytes:
    """The znode of a user who may log in with SCRAM-SHA-512 (RFC 5802)."""
    salt = b"salt"
    iterations = 4096
    salted = hashlib.pbkdf2_hmac("sha512", PASSWORD.encode(), salt, iterations)
    client_key = hmac.digest(salted, b"Client Key", "sha512")
    keys = {
        "salt": salt,
        "stored_key": hashlib.sha512(client_key).digest(),
        "server_key": hmac.digest(salted, b"Server Key", "sha512"),
    }
    entry = ",".join([f"{name}={base64.b64encode(value).decode()}" for name, value in keys.items()])
    return json.dumps({"version": 1, "config": {"SCRAM-SHA-512": f"{entry},iterations={iterations}"}}).encode()


@pytest.fixture
def cluster(make_lab, tmp_path) -> Iterator[tuple[Lab, list[KafkaBroker]]]:
    """An ensemble of three, and two brokers that know it."""
    authority = Authority(now=dt.datetime.now(dt.UTC))
    pem = lay(tmp_path, "broker.pem", key_pem(key("server")), authority.certificate_of("127.0.0.1"))
    lay(tmp_path, "ca.pem", authority.pem)
    lay(tmp_path, "password", f"{PASSWORD}\n").chmod(0o600)
    modules = "org.apache.kafka.common.security"
    plain = f"{modules}.plain.PlainLoginModule"
    scram = f"{modules}.scram.ScramLoginModule"
    lab = make_lab(3, tick_ms=round(paced(500)))
    made = []
    with client(*lab.founders) as session:
        session.create("/kafka/config/users/zkprov", scram_entry(), makepath=True)
    try:
        for number, spare in ((1, lab.host(8)), (2, lab.host(9))):
            # two ports of a server that the lab could still add: no survey asks there
            port = spare.quorum_port
            own = spare.election_port
            settings = {
                "listeners": f"CLIENTS://127.0.0.1:{port},PLAINTEXT://127.0.0.1:{own}",
                "listener.security.protocol.map": "CLIENTS:SASL_SSL,PLAINTEXT:PLAINTEXT",
                "listener.name.clients.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
                "listener.name.clients.plain.sasl.jaas.config": f'{plain} required user_zkprov="{PASSWORD}";',
                "listener.name.clients.scram-sha-512.sasl.jaas.config": f"{scram} required;",
                "listener.name.clients.ssl.keystore.type": "PEM",
                "listener.name.clients.ssl.keystore.location": str(pem),
            }
            made.append(KafkaBroker(tmp_path / f"broker{number}", number, port, classpath(), **settings))
            made[-1].start(lab.founders)
        for broker in made:
            broker.await_ready()
        yield lab, made
    finally:
        for broker in made:
            broker.stop()


@pytest.mark.timeout(450)
def test_brokers_stay_registered_while_all_members_are_replaced(cluster, tmp_path) -> None:
    lab, brokers = cluster
    system = {"preset": "kafka", "chroot": "/kafka", "brokers": [str(b) for b in brokers]}
    plain = edited_inventory(lab, tmp_path / "plain.yml", everywhere={"zkprov_dependents": [system]})
    access = {"tls": {"ca": str(tmp_path / "ca.pem")}}
    access["sasl"] = {"user": "zkprov", "mechanism": "PLAIN", "password_file": str(tmp_path / "password")}
    inventory = edited_inventory(lab, tmp_path / "hosts.yml", everywhere={"zkprov_dependents": [system | access]})
    access["sasl"] = {"user": "zkprov", "mechanism": "SCRAM-SHA-512", "password_file": str(tmp_path / "password")}
    scram = edited_inventory(lab, tmp_path / "scram.yml", everywhere={"zkprov_dependents": [system | access]})
    zkprov = Zkprov(lab, tmp_path / "run", inventory)
    zkprov.secrets += (PASSWORD,)
    with Registered([lab.host(i) for i in range(1, 7)], {"1", "2"}) as registered:
        unknown = zkprov.with_inventory(plain)("plan", "remove-node", "zk1", "--override", "R4", "--reason", "a test")
        unknown.expect(4, "Refused (R13)", f"{brokers[0]}: the port accepts only TLS")

        both = f"{brokers[0]}, {brokers[1]}"
        zkprov("replace-node", "zk1", "zk4", *QUICK).expect(0, f"brokers {both} know 3 members; 2 after step")
        for way in (zkprov, zkprov.with_inventory(scram)):
            gates = {gate["gate"]: gate["verdict"] for gate in way("check", "--output", "json").json["gates"]}
            assert gates["brokers"] == "pass"
        zkprov("ok-to-remove", "zk2").expect(3, "(R13)", f"{brokers[0]} knows only zk3 of the members {{3,4}}")
        refused = zkprov("replace-node", "zk2", "zk5", *QUICK)
        refused.expect(3, "Refused (R13): Kafka brokers would know fewer than two members", "afterwards zk3")
        connect = re.search(r"zookeeper\.connect=(\S+)", refused.said)[1]
        order = re.search(r"one at a time: (\S+), (\S+)", refused.said).groups()
        for broker in sorted(brokers, key=lambda b: order.index(str(b))):
            registered.restart(broker, connect)
        zkprov("replace-node", "zk2", "zk5", *QUICK).expect(0)
        # zk3 is the last old member, so a client that cannot be asked would stop the run
        registered.move_to(lab.host(4), lab.host(5))
        zkprov("replace-node", "zk3", "zk6", *QUICK).expect(0)
        assert registered.ids() == {"1", "2"} and not registered.lost
    assert not any("Error processing describe configs" in broker.log for broker in brokers)

    # the control: without zkprov, the same removal of all members that the brokers know
    last = KazooClient(
        str(lab.host(6).client), auth_data=[("digest", lab.auth_file.read_text().strip().split(":", 1)[1])]
    )
    last.start(patient(15))
    try:
        with contextlib.suppress(KazooException):  # the leader may leave before it answers
            last.reconfig(joining=None, leaving="4,5", new_members=None)
        wait_for(lambda: b"server.4" not in read(last.get, "/zookeeper/config")[0], what="the removal")
        for number in (4, 5):
            LocalHost(lab.host(number)).service.stop(5)
        wait_for(lambda: not read(last.get_children, "/kafka/brokers/ids"), what="the loss of all brokers")
        assert all(broker.process.poll() is None for broker in brokers), "they still run"
    finally:
        last.stop()
        last.close()
