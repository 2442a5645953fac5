"""Real Kafka on its way from ZooKeeper to KRaft, asked at each stage."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

import pytest

from tests.dependents.kafka_cluster import takes_writes
from tests.dependents.runs import REPLACE, RESTART, run_quietly
from tests.dependents.system import START_S, connect_string, free_ports
from tests.real.driver import Zkprov, client, edited_inventory, mode, wait_for
from tests.real.kafka_brokers import KafkaBroker, classpath
from tests.support.authorities import lay
from tests.support.debian import Missing
from tests.support.pace import paced, patient
from zkprov.lab.lab import Lab

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]
CLUSTER = "q1Sh-9_ISia_zwGINzRvyQ"
MIGRATES = "zookeeper.metadata.migration.enable"
PLAIN_LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
REMOVAL = ("plan", "replace-node", "zk1", "zk4", "--timeout", "3")


class Migration:
    """Two brokers in ZooKeeper mode that know all members, and a KRaft controller that knows only zk1 and zk2."""

    def __init__(self, lab: Lab, zkprov: Zkprov) -> None:
        self.lab = lab
        self._zkprov = zkprov
        ports = free_ports(lab)
        jars = classpath()
        port = next(ports)
        self.voter = f"3000@127.0.0.1:{port}"
        common = {
            MIGRATES: "true",
            "controller.quorum.voters": self.voter,
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "PLAINTEXT",
            "zookeeper.session.timeout.ms": str(round(paced(10_000))),
            "initial.broker.registration.timeout.ms": "600000",
        }
        own = {"process.roles": "controller", "listeners": f"CONTROLLER://127.0.0.1:{port}"}
        self.controller = KafkaBroker(zkprov.folder / "controller", 3000, port, jars, **common, **own)
        self.brokers = [KafkaBroker(zkprov.folder / f"broker{n}", n, next(ports), jars, **common) for n in (1, 2)]

    def start(self) -> None:
        self.controller.start(connect_string(self.lab.founders[:2]) + "/kafka", CLUSTER)
        for broker in self.brokers:
            broker.start(self.lab.founders)

    def asking(self, *, controllers: bool, host: str = "127.0.0.1", **more: object) -> Zkprov:
        """zkprov with an inventory that names the brokers at `host`. `more`: further keys of that entry."""
        system = {"preset": "kafka", "chroot": "/kafka", "brokers": [f"{host}:{b.port}" for b in self.brokers]}
        if controllers:
            system["controllers"] = [self.voter]
        system |= more
        path = self._zkprov.folder / f"hosts-{controllers}-{host}-{len(more)}.yml"
        return self._zkprov.with_inventory(edited_inventory(self.lab, path, everywhere={"zkprov_dependents": [system]}))

    def restart(self, node: KafkaBroker, changed: dict[str, str]) -> None:
        node.stop(patient(30))
        node.settings = {**node.settings, **changed}
        node.start(self.lab.founders)

    def move_to_kraft(self, broker: KafkaBroker) -> None:
        self.restart(broker, {"process.roles": "broker", MIGRATES: "", "zookeeper.connect": ""})
        self.wait_until_healthy()
        self.asking(controllers=True)("check").expect(0)

    def wait_until_healthy(self) -> None:
        wait_for(lambda: takes_writes(str(self.brokers[0])), START_S, "a write to Kafka")
        named = self.asking(controllers=True)
        wait_for(lambda: gates(named) == ("pass", "pass"), START_S, "a healthy Kafka")


def gates(zkprov: Zkprov) -> tuple[str, str]:
    """The verdicts of `check` on the brokers and on the controllers."""
    found = {gate["gate"]: gate["verdict"] for gate in zkprov("check", "--output", "json").json["gates"]}
    return found["brokers"], found["controllers"]


def stack_traces(migration: Migration) -> list[str]:
    """Kafka's complaints about a request that zkprov sends."""
    logs = "".join(node.log for node in (migration.controller, *migration.brokers))
    return re.findall(r".*(?:InvalidRequestException|Error processing describe configs|clientId=zkprov).*", logs)


@pytest.fixture
def migration(lab: Lab, tmp_path) -> Iterator[Migration]:
    """Nothing is started yet."""
    with client(*lab.founders) as session:
        session.create("/kafka/cluster/id", json.dumps({"version": "1", "id": CLUSTER}).encode(), makepath=True)
    try:
        made = Migration(lab, Zkprov(lab, tmp_path / "run"))
    except Missing as problem:
        pytest.skip(str(problem))
    yield made
    for node in (made.controller, *made.brokers):
        node.stop()


def test_a_controller_with_a_login_that_waits_for_the_brokers(migration: Migration, tmp_path) -> None:
    login = 'required username="admin" password="never-shown" user_admin="never-shown";'
    migration.controller.settings = {
        **migration.controller.settings,
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "listener.name.controller.sasl.enabled.mechanisms": "PLAIN",
        "listener.name.controller.plain.sasl.jaas.config": f"{PLAIN_LOGIN} {login}",
    }
    for broker in migration.brokers:
        broker.settings = {}
    migration.start()
    wait_for(lambda: takes_writes(str(migration.brokers[0])), START_S, "a write to Kafka")
    with client(*migration.lab.founders) as session:
        wait_for(lambda: session.exists("/kafka/migration"), START_S, "the controller's first write")
    password = lay(tmp_path, "password", "never-shown\n")
    password.chmod(0o600)

    migration.asking(controllers=False)(*REMOVAL).expect(0, "a KRaft controller has created /kafka/migration")
    migration.asking(controllers=True)(*REMOVAL).expect(4, "it may need `controller_sasl`")
    sasl = {"user": "admin", "mechanism": "PLAIN", "password_file": str(password)}
    migration.asking(controllers=True, controller_sasl=sasl)(*REMOVAL).expect(3, "KRaft controllers would know fewer")
    assert not stack_traces(migration)


def test_each_stage_of_the_migration_is_judged_correctly(migration: Migration) -> None:
    named = migration.asking(controllers=True)
    unnamed = migration.asking(controllers=False)
    migration.start()
    wait_for(lambda: "Completed migration" in migration.controller.log, 2 * START_S, "the migration")
    migration.wait_until_healthy()
    assert gates(unnamed) == ("pass", "unknown")
    assert gates(migration.asking(controllers=True, host="localhost")) == ("pass", "pass")
    unnamed("check").expect(0)
    unnamed(*REMOVAL).expect(4, "Refused (R13)", migration.voter)
    named(*REMOVAL).expect(3, "KRaft controllers would know fewer than two members", migration.voter)
    migration.restart(migration.controller, {})
    migration.wait_until_healthy()
    named(*REMOVAL).expect(0, f"controller {migration.voter} know 3 members")

    first, second = migration.brokers
    migration.move_to_kraft(first)
    run_quietly(named, *RESTART)
    migration.move_to_kraft(second)
    # only the controller still uses ZooKeeper, and a change of the leader ends its connection on any server
    leader = wait_for(lambda: next((h for h in migration.lab.founders if mode(h) == "leader"), None), what="a leader")
    run_quietly(named, *RESTART, "--only", leader.name)
    unnamed(*REMOVAL).expect(4, "Refused (R13)", migration.voter)
    named(*REMOVAL).expect(0, f"controller {migration.voter} knows 3 members")

    migration.restart(migration.controller, {MIGRATES: ""})
    migration.wait_until_healthy()
    assert migration.voter not in named(*REMOVAL).expect(0).said
    run_quietly(named, *REPLACE)
    assert not stack_traces(migration)
