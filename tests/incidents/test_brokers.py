"""Real Kafka brokers that registered in the second ensemble during a split: they are named until they have restarted."""

from __future__ import annotations

import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.incidents.ways_out import QUICK
from tests.real.driver import Zkprov, client, wait_for
from tests.real.kafka_brokers import KafkaBroker, classpath
from zkprov.lab.breaking import ready_for
from zkprov.lab.lab import Lab
from zkprov.lab.shapes.registry import SHAPES
from zkprov.lab.shapes.rolled import static_3_5
from zkprov.lab.shapes.scene import Scene
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
START_S = 60.0


def ids(host: InventoryHost) -> set[str]:
    """The brokers that are registered, as one server shows them."""
    with client(host) as session:
        return set(session.get_children("/kafka/brokers/ids")) if session.exists("/kafka/brokers/ids") else set()


@pytest.fixture
def split(software: None, lab_home: Path, tmp_path: Path) -> Iterator[tuple[Lab, list[KafkaBroker]]]:
    """zk1 and zk2 are the old ensemble, zk3 to zk5 the new one. Broker 1 went over with zk3, broker 2 did not."""
    lab = ready_for("split", SHAPES["static-3-5"])
    brokers = [KafkaBroker(tmp_path / f"broker{n}", n, lab.host(n + 7).quorum_port, classpath()) for n in (1, 2)]
    try:
        brokers[0].start([lab.host(3)])
        brokers[1].start([lab.host(1), lab.host(2)])
        for broker in brokers:
            broker.await_ready()
        wait_for(lambda: ids(lab.host(1)) == {"1", "2"}, START_S, "the brokers are registered")
        static_3_5(Scene(lab, START_S))
        yield lab, brokers
    finally:
        for broker in brokers:
            broker.stop()
        lab.down()


@pytest.mark.timeout(400)
def test_brokers_in_the_second_ensemble_are_named_until_they_restart(
    split: tuple[Lab, list[KafkaBroker]], tmp_path: Path
) -> None:
    lab, (expired, restarted) = split
    old = lab.host(1)
    new = lab.host(3)
    assert expired.process is not None
    expired.process.send_signal(signal.SIGSTOP)
    wait_for(lambda: "1" not in ids(old) | ids(new), START_S, "the session of broker 1 expires")
    # the second ensemble begins with the znode of broker 2, which must not be taken for its new registration
    wait_for(lambda: not ids(new), START_S, "the former session of broker 2 expires in the second ensemble")
    expired.process.send_signal(signal.SIGCONT)
    restarted.stop(START_S)
    restarted.start([lab.host(4), lab.host(5)])
    restarted.await_ready()
    wait_for(lambda: "2" in ids(new), START_S, "broker 2 registers in the second ensemble")
    wait_for(lambda: expired.is_ready() and "1" in ids(new), START_S, "broker 1 registers in the second ensemble")

    zkprov = Zkprov(lab, tmp_path / "runs")
    both = f"on zk3's side: {expired} (/kafka/brokers/ids/1), {restarted} (/kafka/brokers/ids/2)"
    for command in ("check", "status"):
        found = zkprov(command, "--output", "json").expect(3).json
        (incident,) = found["incidents"]
        assert f"Kafka brokers {both}" in incident["evidence"]
        assert any("only servers of the other side in zookeeper.connect" in step for step in found["next"])

    with client(new) as session:  # the next controller there has a higher epoch than the one on the kept side
        wait_for(lambda: session.exists("/kafka/controller"), START_S, "a controller on the other side")
        session.set("/kafka/controller_epoch", b"50")
        session.delete("/kafka/controller")
        wait_for(lambda: int(session.get("/kafka/controller_epoch")[0]) > 50, START_S, "a new controller")
    zkprov("heal", "--keep", "zk1", "--yes", *QUICK, timeout_s=240).expect(0, f"restart the client {expired}")
    elsewhere = Zkprov(lab, tmp_path / "another-machine")
    for command, code in (("check", 4), ("status", 0)):
        found = elsewhere(command, "--output", "json").expect(code).json
        (gate,) = [g for g in found["gates"] if g["gate"] == "dependents"]
        assert [what.partition(" ")[0] for what in gate["evidence"]] == [str(expired), str(restarted)]
        assert "never delete its meta.properties" in gate["remedy"]

    expired.stop(START_S)
    expired.start([old])
    expired.await_ready()
    wait_for(lambda: str(expired) not in elsewhere("check").out, START_S, "one of them has restarted")
    assert f"{restarted} (/kafka/brokers/ids/2) must restart" in elsewhere("status").out
    restarted.stop(START_S)
    restarted.start([old])
    restarted.await_ready()
    wait_for(lambda: elsewhere("check").code == 0, START_S, "both have restarted")
