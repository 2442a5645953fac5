"""Ports that listen only on their host, and are asked through SSH tunnels."""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import msgspec
import paramiko
import pytest

from tests.support.pace import paced, patient
from tests.support.peers import SRVR, Stubs, deaf, says, stubs, tree, welcome
from tests.support.ssh_peer import Keys, Make, connections, keys, sshds
from zkprov.connect.kazoo_handler import KazooHandler
from zkprov.connect.ssh.connections import Connections
from zkprov.connect.ssh.forward import not_forwarded
from zkprov.connect.tunnels import Tunnels
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import UnreachableError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.survey.facts import FactOutcome, ServerFacts
from zkprov.observe.sessions import Sessions
from zkprov.observe.survey import take_survey
from zkprov.observe.target import Target

pytestmark = pytest.mark.programs

__all__ = ["connections", "keys", "sshds", "stubs"]

HERE = "127.0.0.1"
CLIENT = HostPort("10.0.0.1", 2181)
ADMIN = HostPort("10.0.0.1", 8080)


@pytest.mark.parametrize(
    ("variables", "client", "admin", "tunnels"),
    [
        ({}, CLIENT, ADMIN, {ADMIN: HostPort(HERE, 8080)}),
        ({"admin_address": None}, CLIENT, ADMIN, {}),
        ({"admin_address": "0.0.0.0"}, CLIENT, ADMIN, {}),
        ({"admin_address": "10.9.9.9"}, CLIENT, HostPort("10.9.9.9", 8080), {}),
        ({"admin_port": None}, CLIENT, None, {}),
        ({"client_host": "10.9.9.9", "admin_port": None}, HostPort("10.9.9.9", 2181), None, {}),
        ({"client_host": "::1", "admin_port": None}, CLIENT, None, {CLIENT: HostPort("::1", 2181)}),
        (
            {"posture": TlsMode.TLS, "client_host": "localhost", "admin_port": None},
            HostPort("10.0.0.1", 2281),
            None,
            {HostPort("10.0.0.1", 2281): HostPort("localhost", 2281)},
        ),
        ({"tunnel": True}, CLIENT, ADMIN, {CLIENT: HostPort(HERE, 2181), ADMIN: HostPort(HERE, 8080)}),
        (
            {"tunnel": True, "client_host": "10.9.9.9", "admin_port": None},
            HostPort("10.9.9.9", 2181),
            None,
            {HostPort("10.9.9.9", 2181): HostPort("10.9.9.9", 2181)},
        ),
        ({"connection": "local"}, CLIENT, HostPort(HERE, 8080), {}),
        ({"connection": "local", "tunnel": True, "client_host": HERE}, HostPort(HERE, 2181), HostPort(HERE, 8080), {}),
    ],
)
def test_a_host_has_tunnels_for_the_ports_that_need_them(
    variables: dict[str, object], client: HostPort, admin: HostPort | None, tunnels: dict[HostPort, HostPort]
) -> None:
    host = msgspec.structs.replace(InventoryHost("zk1", "10.0.0.1"), **variables)
    assert (host.client, host.admin, host.tunnels) == (client, admin, tunnels)


@pytest.fixture
def asked(keys: Keys, sshds: Make, connections: Connections) -> Callable[..., ServerFacts]:
    """Looks at what stubs listen on as at ports of a host that are known by an address where nothing is."""
    sshd = sshds()

    def ask(
        client: HostPort, admin: HostPort | None = None, *, forwards: bool = True, timeout_s: float = 5.0
    ) -> ServerFacts:
        sshd.forwards = forwards
        # 192.0.2.1: of nobody (RFC 5737)
        host = msgspec.structs.replace(
            keys.host(sshd),
            address="192.0.2.1",
            client_host=HERE,
            client_port=client.port,
            admin_port=admin and admin.port,
        )
        with Sessions(tunnels=Tunnels([host], lambda: connections)) as sessions:
            survey = take_survey(
                [Target("zk1", host.client, host.admin)],
                ensemble="test",
                timeout_s=timeout_s,
                sessions=sessions,
                discover=False,
            )
        (server,) = survey.servers
        return server

    return ask


def ends(kind: str) -> bool:
    """Whether the threads that carry bytes are gone, after a moment."""
    for thread in threading.enumerate():
        if thread.name == kind:
            thread.join(5)
    return all(thread.name != kind for thread in threading.enumerate())


def test_four_letter_words_and_sessions_work_through_a_tunnel(asked: Callable[..., ServerFacts], stubs: Stubs) -> None:
    words = asked(stubs.listen(says(SRVR)))
    assert words.srvr.value and words.srvr.value.zxid == 0x100000002
    assert words.config.outcome is FactOutcome.JUNK, "a session to what speaks words only"
    session = asked(stubs.listen(tree({"/zookeeper/config": b"server.1=a:2888:3888:participant\nversion=100000000"})))
    assert session.config.value and session.config.value.ids == {1}
    assert ends("zkprov-there") and ends("zkprov-here")


def test_a_long_answer_comes_whole_and_an_endless_one_ends(asked: Callable[..., ServerFacts], stubs: Stubs) -> None:
    async def endless(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            writer.write(b" " * 65536)
            await writer.drain()

    long = SRVR + b"".join(b"Key%d: value\n" % n for n in range(200_000))
    assert asked(stubs.listen(says(long)), timeout_s=paced(60)).srvr.outcome is FactOutcome.OK
    assert asked(stubs.listen(endless), timeout_s=paced(60)).srvr.outcome is FactOutcome.TOO_LARGE
    assert ends("zkprov-there") and ends("zkprov-here"), "also those whose reader went away"


def test_a_tunnel_to_a_closed_port_is_refused(asked: Callable[..., ServerFacts], stubs: Stubs) -> None:
    closed = stubs.listen(deaf)
    facts = asked(HostPort(HERE, 1), closed, timeout_s=paced(1.5))
    assert facts.srvr.outcome is FactOutcome.REFUSED and facts.srvr.detail == "its host is up, but the port is closed"
    assert facts.zabstate.outcome is FactOutcome.TIMEOUT


@pytest.mark.parametrize("is_adopted", [True, False])
def test_an_admin_server_in_an_adopted_ensemble_is_found_at_the_hosts_address(is_adopted: bool) -> None:
    def forward(_: InventoryHost, to: HostPort, timeout_s: float) -> HostPort:
        if to.host == HERE:
            raise UnreachableError("connection refused", outcome=FactOutcome.REFUSED)
        return to

    host = InventoryHost("zk4", "10.0.0.4", foreign_config_manager="stopped" if is_adopted else "")
    tunnels = Tunnels([host], lambda: SimpleNamespace(forward=forward))
    with contextlib.nullcontext() if is_adopted else pytest.raises(UnreachableError):
        assert tunnels.open_connection(host.admin, 1.0) == HostPort("10.0.0.4", 8080)


def test_an_sshd_that_forwards_nothing_is_reported(asked: Callable[..., ServerFacts], stubs: Stubs) -> None:
    facts = asked(stubs.listen(says(SRVR)), stubs.listen(deaf), forwards=False)
    for fact in (facts.srvr, facts.config, facts.zabstate):
        assert fact.outcome is FactOutcome.DENIED
        assert "its sshd does not allow connections to this port (allow it with AllowTcpForwarding" in str(fact)


def test_a_connection_lost_in_the_middle_is_a_fact(
    keys: Keys, sshds: Make, connections: Connections, stubs: Stubs
) -> None:
    sshd = sshds()

    async def half(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(SRVR[:30])
        await writer.drain()
        sshd.cut()
        await asyncio.sleep(60)

    port = stubs.listen(half).port
    host = msgspec.structs.replace(keys.host(sshd), client_host=HERE, client_port=port, admin_port=None)
    with Sessions(tunnels=Tunnels([host], lambda: connections)) as sessions:
        look = [Target("zk1", host.client)]
        survey = take_survey(
            look, ensemble="test", timeout_s=paced(3), sessions=sessions, want_sessions=False, words=()
        )
    assert survey.servers[0].srvr.outcome is FactOutcome.TRUNCATED


def test_kazoo_uses_a_tunnel_without_resolving_its_name_here(
    keys: Keys, sshds: Make, connections: Connections, stubs: Stubs
) -> None:
    served = stubs.listen(says(welcome()))
    host = msgspec.structs.replace(
        keys.host(sshds()), address="inside.invalid", client_host=HERE, client_port=served.port
    )
    tunnels = Tunnels([host], lambda: connections)
    handler = KazooHandler([served, host.client], tunnels=tunnels)
    assert handler.hosts == f"{served},0.0.0.0:1"
    another = msgspec.structs.replace(host, address="other.invalid")
    both = KazooHandler([host.client], tunnels=Tunnels([host, another], lambda: connections))
    assert both.named([another.client, served, host.client]) == f"0.0.0.0:2,{served},0.0.0.0:1", "a number stays"
    for address in ((HERE, served.port), ("0.0.0.0", 1)):
        with contextlib.closing(handler.create_connection(address, hostname=address[0], timeout=patient(5))) as peer:
            peer.sendall(b"open")
            assert peer.recv(4)
    gone = msgspec.structs.replace(host, client_port=1)
    handler = KazooHandler([gone.client], tunnels=Tunnels([gone], lambda: connections))
    with pytest.raises(ConnectionError, match="connection refused"):
        handler.create_connection(("0.0.0.0", 1), timeout=patient(5))


def test_each_of_many_parallel_tunnels_gets_its_own_answer(
    keys: Keys, sshds: Make, connections: Connections, stubs: Stubs
) -> None:
    """paramiko keeps one reason of failure for a whole connection: the second of two that fail at once had none, or the other's."""
    host = keys.host(sshds())
    served = stubs.listen(deaf)

    def ask(number: int) -> str:
        try:
            with connections.forward(host, served if number % 3 == 0 else HostPort(HERE, 1)):
                return "open"
        except UnreachableError as problem:
            return f"{problem.outcome}: {problem.problem}"

    with ThreadPoolExecutor(12) as pool:
        answers = list(pool.map(ask, range(120)))
    assert answers == ["open" if n % 3 == 0 else "refused: connection refused" for n in range(120)]


def test_an_unreachable_host_does_not_count_as_a_closed_port(
    keys: Keys, sshds: Make, connections: Connections, stubs: Stubs
) -> None:
    """REFUSED frees a port for a joiner, and says that a count of digests will not be told at the next look either."""
    sshd = sshds()
    sshd.close()
    host = msgspec.structs.replace(keys.host(sshd), client_host=HERE, client_port=stubs.listen(says(SRVR)).port)
    with Sessions(tunnels=Tunnels([host], lambda: connections)) as sessions:
        look = [Target("zk1", host.client, host.admin)]
        (facts,) = take_survey(look, ensemble="test", timeout_s=paced(3), sessions=sessions).servers
    for fact in (facts.srvr, facts.config, facts.zabstate, facts.hash):
        assert fact.outcome is FactOutcome.TRUNCATED and "check that sshd runs there" in fact.detail, fact


@pytest.mark.parametrize(
    ("code", "outcome"), [(1, "denied"), (2, "refused"), (3, "truncated"), (4, "truncated"), (77, "truncated")]
)
def test_only_a_port_that_refuses_is_refused(code: int, outcome: str) -> None:
    told = not_forwarded("zk1", paramiko.ChannelException(code, "words\nof an sshd"))
    assert told.outcome == outcome and "\n" not in told.problem
