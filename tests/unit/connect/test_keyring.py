"""Passwords reach only the addresses that the operator has listed, through every kind of session."""

import ast
import struct
from pathlib import Path

import msgspec
import pytest
from kazoo.protocol import serialization as wire

import zkprov
from tests.support.pace import patient
from tests.support.peers import AMPLE_S, frame, opened, stubs
from tests.support.surveys import disk_of, found, healthy, host, members
from zkprov.connect import kazoo_client
from zkprov.connect.keyring import ANONYMOUS, NO_KEYS, Credentials, Keyring
from zkprov.ensemble.canary.member_session import MemberSession
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.cluster.server import ClientAddress, HostPort, Server, ServerAddress
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import SUPER_PASSWORD, Inventory
from zkprov.model.security.sasl import Sasl

__all__ = ["stubs"]
PASSWORD = "marked-password"
ONE = HostPort("zk1", 2181)
OTHER = HostPort("zk2", 2181)


class Recorder:
    """A server that accepts every session and request, and keeps what it receives."""

    def __init__(self, stubs):
        self.received = b""
        self.operations = []
        self.sessions = 0
        self.at = stubs.listen(self._serve)

    async def _serve(self, reader, writer):
        if not await opened(reader, writer):
            return
        self.sessions += 1
        while True:
            (size,) = struct.unpack("!i", await reader.readexactly(4))
            data = await reader.readexactly(size)
            xid, operation = struct.unpack_from("!ii", data)
            self.received += data
            self.operations.append(operation)
            no_challenge = struct.pack("!i", -1) if operation == wire.SASL.type else b""
            writer.write(frame(struct.pack("!iqi", xid, 1, 0) + no_challenge))
            if operation == wire.Close.type:
                return

    @property
    def got_password(self):
        return PASSWORD.encode() in self.received

    @property
    def got_credentials(self):
        return bool({wire.Auth.type, wire.SASL.type} & set(self.operations))


@pytest.fixture
def servers(stubs, monkeypatch):
    """A listed server, an unlisted one, and an ensemble with both kinds of credentials."""
    monkeypatch.setenv(SUPER_PASSWORD, PASSWORD)
    listed = Recorder(stubs)
    unlisted = Recorder(stubs)
    with Ensemble.connected([listed.at], sasl=Sasl("zkprov", PASSWORD)) as ensemble:
        yield listed, unlisted, ensemble


def test_only_a_listed_address_gets_credentials():
    credentials = Credentials(("digest", f"super:{PASSWORD}"), ("zkprov", PASSWORD))
    keyring = Keyring.for_addresses([ONE], credentials)
    assert keyring.credentials_for(ONE) == credentials
    assert not keyring.withholds_from(ONE)
    for at in (OTHER, HostPort(ONE.host, 2182)):
        assert keyring.credentials_for(at) == ANONYMOUS
        assert keyring.withholds_from(at)
    assert PASSWORD not in repr(credentials)


def test_without_credentials_every_address_is_usable():
    assert not NO_KEYS.withholds_from(OTHER)


def test_a_client_for_changes_never_connects_to_an_unlisted_server(servers):
    listed, unlisted, ensemble = servers
    for _ in range(8):  # kazoo picks a server at random
        kazoo_client.close(ensemble.clients.connect([unlisted.at, listed.at]))
    assert listed.got_password
    assert unlisted.sessions == 0


def test_a_client_for_changes_cannot_be_moved_to_an_unlisted_server(servers):
    listed, unlisted, ensemble = servers
    client = ensemble.clients.connect([listed.at])
    try:
        ensemble.clients.use_endpoints([unlisted.at, listed.at])
        assert client.hosts == [(listed.at.host, listed.at.port)]
        kazoo_client.reconnect_to(client, [unlisted.at])
        assert client.hosts == [(listed.at.host, listed.at.port)]
    finally:
        kazoo_client.close(client)
    assert unlisted.sessions == 0


def test_with_only_unlisted_members_the_error_names_them(servers):
    _, unlisted, ensemble = servers
    with pytest.raises(NotHealthyError, match=f"only to servers that you list, not to {unlisted.at}") as refused:
        ensemble.clients.connect([unlisted.at])
    assert "inventory" in refused.value.remedy
    assert unlisted.sessions == 0


def test_a_session_of_the_canary_is_anonymous_at_an_unlisted_server(servers):
    listed, unlisted, ensemble = servers

    async def visit(at):
        session = await ensemble.sessions.open_separate(MemberSession, at, ensemble.credentials.for_changes(), AMPLE_S)
        await session.close()

    for server in (listed, unlisted):
        ensemble.sessions.run(visit(server.at), patient(20))
    assert listed.got_password
    assert unlisted.sessions == 1
    assert not unlisted.got_credentials


def test_a_cut_session_is_closed_without_credentials_at_an_unlisted_server(servers):
    listed, unlisted, ensemble = servers
    sessions = ensemble.sessions

    async def move():
        session = await sessions.open_separate(MemberSession, listed.at, ensemble.credentials.for_changes(), AMPLE_S)
        session.cut()
        await sessions.close_cut(unlisted.at, sessions.dialer(AMPLE_S))

    sessions.run(move(), patient(20))
    assert unlisted.sessions == 1
    assert not unlisted.got_credentials


@pytest.mark.parametrize(
    ("address", "is_running", "is_listed"),
    [(host(1).address, False, True), ("192.0.2.7", True, True), ("192.0.2.7", False, False)],
)
def test_a_former_address_is_listed_only_while_it_is_known_to_be_the_host(address, is_running, is_listed):
    zk1 = host(1)
    disk = msgspec.structs.replace(disk_of(1, members([1, 2, 3])), active=is_running)
    with Ensemble(Inventory("hosts.yml", "zk", (zk1,), "")) as ensemble:
        ensemble.surveys.accept(healthy(3).having(1, disk=found("disk", disk)).survey)
        ensemble.hosts.places[zk1.name] = Server(1, (ServerAddress(address, 2888, 3888),), client=ClientAddress(2999))
        assert ensemble.credentials.may_be_sent_to(HostPort(address, 2999)) is is_listed
        assert ensemble.credentials.may_be_sent_to(zk1.client)


SENDERS = {
    "Auth": {"observe/session.py"},
    "SASL": {"observe/session.py", "observe/logins.py", "connect/kazoo_sasl.py"},
    "DigestMd5": {"connect/keyring.py"},
    "begin_sasl": {"connect/kazoo_sasl.py"},
    "Gssapi": {"connect/kerberos.py"},
    "use_sasl": {"connect/kazoo_client.py"},
    "KazooClient": {"connect/kazoo_client.py"},
    "add_auth": set(),
    "add_auth_async": {"connect/kazoo_client.py"},
    "set_hosts": {"connect/kazoo_client.py"},
    "Keyring": {"ensemble/servers/credentials.py"},
    "for_addresses": {"connect/keyring.py", "ensemble/servers/kafka_look.py"},
}
"""Calls that send credentials or choose where they go, and the modules that may make them."""


@pytest.mark.slow
def test_no_other_module_sends_credentials():
    """The clients of a lab are exempt: they have only the lab's own passwords, for servers on this machine."""
    package = Path(zkprov.__file__).parent
    callers = {name: set() for name in SENDERS}
    for path in package.rglob("*.py"):
        module = path.relative_to(package).as_posix()
        if module.startswith("lab/"):
            continue
        calls = [node.func for node in ast.walk(ast.parse(path.read_text())) if isinstance(node, ast.Call)]
        for called in calls:
            name = getattr(called, "attr", getattr(called, "id", ""))
            if name in callers:
                callers[name].add(module)
    assert callers == SENDERS, "take a Keyring from the Ensemble, and open the session with it"
