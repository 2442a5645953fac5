"""One address that is several servers: zkprov finds the members behind it, or says that it cannot."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import random
import socket
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import Zkprov, client, edited_inventory, mode, wait_for
from tests.support.pace import patient
from tests.support.peers import Stubs, stubs  # noqa: F401 - a fixture
from zkprov.checks.health import Condition, check_health
from zkprov.lab.lab import Lab
from zkprov.lab.outage import kill
from zkprov.model.cluster.server import HostPort
from zkprov.observe.sessions import Sessions
from zkprov.observe.survey import take_survey
from zkprov.observe.target import Target

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("balancer")]

SEVERAL = "leads to several servers"


class Balancers:
    """Makes TCP load balancers without health checks."""

    def __init__(self, listeners: Stubs) -> None:
        self._listeners = listeners

    def to(self, backends: Iterable[HostPort | None], host: str = "127.0.0.1", port: int = 0) -> HostPort:
        """Each connection goes to the next of `backends`. None is a backend that is down."""
        turns = iter(backends)

        async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            if backend := next(turns):
                from_backend, to_backend = await asyncio.open_connection(backend.host, backend.port)
                await asyncio.gather(_copy(reader, to_backend), _copy(from_backend, writer))

        return self._listeners.listen(relay, host, port)

    def round_robin(self, *backends: HostPort | None) -> HostPort:
        return self.to(itertools.cycle(backends))


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer):
        while data := await reader.read(65536):
            writer.write(data)


@pytest.fixture
def balancers(stubs: Stubs) -> Balancers:  # noqa: F811
    return Balancers(stubs)


@pytest.fixture(scope="module")
def lab(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """With ZooKeeper's default whitelist, so that only a session tells a server's id."""
    lab = Lab.create("balanced", 3, home=tmp_path_factory.mktemp("balanced"), whitelist="srvr", spares=0)
    try:
        lab.up()
        with client(*lab.founders) as session:
            session.create("/app")
        yield lab
    finally:
        lab.down()


@pytest.fixture
def zkprov(lab: Lab, tmp_path: Path) -> Zkprov:
    return Zkprov(lab, tmp_path / "runs")


def clients_of(lab: Lab) -> list[HostPort]:
    return [host.client for host in lab.founders]


@pytest.mark.parametrize("kind", ["round robin", "random", "sticky", "one down", "all but one down"])
def test_the_members_behind_a_balancer_are_found(lab: Lab, zkprov: Zkprov, balancers: Balancers, kind: str) -> None:
    first, second, third = members = clients_of(lab)
    turns: dict[str, Iterable[HostPort | None]] = {
        "round robin": itertools.cycle(members),
        "random": map(random.Random(1).choice, itertools.repeat(members)),
        "sticky": itertools.repeat(second),
        "one down": itertools.cycle([first, None, third]),
        "all but one down": itertools.cycle([third, None, None]),
    }
    connect = ("--connect", str(balancers.to(turns[kind])))
    found = zkprov("check", *connect, "-o", "json", inventory=False).expect(0).json
    assert [server["id"] for server in found["servers"]] == [1, 2, 3]
    assert sorted(server["mode"] for server in found["servers"]) == ["follower", "follower", "leader"]
    zkprov("ok-to-stop", "1", "2", *connect, inventory=False).expect(3)


def test_each_address_of_a_name_is_tried(lab: Lab, balancers: Balancers, monkeypatch: pytest.MonkeyPatch) -> None:
    port = 0
    hosts = [f"127.0.0.{number}" for number in (2, 3, 4)]
    for host, member in zip(hosts, clients_of(lab), strict=True):
        port = balancers.to(itertools.repeat(member), host, port).port
    resolve = socket.getaddrinfo

    def with_name(name: str, *more: Any, **keywords: Any) -> list[Any]:
        names = hosts if name == "zk.invalid" else [name]
        return [entry for each in names for entry in resolve(each, *more, **keywords)]

    monkeypatch.setattr(socket, "getaddrinfo", with_name)
    target = Target("zk", HostPort("zk.invalid", port), known_as=("connect",))
    survey = take_survey([target], ensemble="test", timeout_s=patient(10))
    assert sorted(survey.shared[0].asked) == sorted(map(str, clients_of(lab)))


def test_a_host_with_the_address_of_a_balancer_stops_changes(
    lab: Lab, zkprov: Zkprov, balancers: Balancers, tmp_path: Path
) -> None:
    first, second, third = lab.founders
    ports: dict[str, Any] = {
        "zkprov_client_port": balancers.round_robin(*clients_of(lab)).port,
        "zkprov_admin_port": balancers.round_robin(third.admin, second.admin, first.admin).port,
    }
    wrong = zkprov.with_inventory(edited_inventory(lab, tmp_path / "inventory.yml", "zk1", **ports))
    wrong("status").expect(4, "UNKNOWN", SEVERAL, "zkprov_address")
    for change in ("restart", "sync"):
        wrong("plan", change).expect(4, SEVERAL)
    wrong("ok-to-stop", "zk2").expect(3)


def test_two_ensembles_behind_one_address_are_unsafe(
    lab: Lab, zkprov: Zkprov, balancers: Balancers, make_lab: MakeLab
) -> None:
    other = make_lab(2, spares=0)
    connect = ("--connect", str(balancers.round_robin(*clients_of(lab), other.founders[0].client)))
    zkprov("status", *connect, inventory=False).expect(3, "UNSAFE", "also leads to another ensemble")
    zkprov("ok-to-stop", "1", *connect, inventory=False).expect(3)


def test_members_without_client_ports_are_unknown_and_not_down(
    zkprov: Zkprov, balancers: Balancers, make_lab: MakeLab
) -> None:
    static = make_lab(3, spares=0, static=True, whitelist="srvr")
    connect = ("--connect", str(balancers.round_robin(*clients_of(static))))
    zkprov("status", *connect, inventory=False).expect(4, "UNKNOWN", SEVERAL, "3 voters", "--connect ADDRESS:PORT")
    zkprov("ok-to-stop", "1", *connect, inventory=False).expect(3)


def test_a_watch_follows_the_loss_of_the_leader(balancers: Balancers, make_lab: MakeLab) -> None:
    own = make_lab(3, spares=0)
    at = balancers.round_robin(*clients_of(own))
    with Sessions() as sessions:

        def condition() -> Condition:
            target = Target(str(at), at, known_as=("connect",))
            health = check_health(take_survey([target], ensemble="test", sessions=sessions, timeout_s=patient(10)))
            assert health.condition is not Condition.UNSAFE, health.headline
            return health.condition

        wait_for(lambda: condition() is Condition.SAFE)
        opened = sessions.own_ids
        assert condition() is Condition.SAFE and sessions.own_ids == opened, "the sessions are kept"
        kill(own, next(number for number, host in enumerate(own.founders, 1) if mode(host) == "leader"))
        wait_for(lambda: condition() is Condition.DEGRADED)
