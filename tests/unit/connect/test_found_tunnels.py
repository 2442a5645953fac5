"""A port that gives this machine no answer gets a tunnel if its host says that the server listens there, and it is no member's."""

from __future__ import annotations

import asyncio
import errno
import subprocess
import sys
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from tests.support import peers
from tests.support.pace import paced
from tests.support.peers import SRVR, says, stubs
from tests.support.ssh_peer import connections, keys, sshds
from zkprov.connect import dial
from zkprov.connect.kazoo_handler import KazooHandler
from zkprov.connect.tunnels import Listener, Tunnels, no_connections
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import NotHealthyError, UnreachableError
from zkprov.model.inventory.hosts import Access, Inventory, InventoryHost
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.host.listener import read_listener
from zkprov.observe.sessions import Sessions
from zkprov.observe.survey import take_survey
from zkprov.observe.target import Target
from zkprov.operations.add_node.request import check_resolves
from zkprov.remote.process.server_processes import MAIN_CLASS

pytestmark = pytest.mark.programs

__all__ = ["connections", "keys", "sshds", "stubs"]

HERE = "127.0.0.1"
FIREWALLS = {"drops": None, "rejects": errno.ECONNREFUSED, "has no route": errno.EHOSTUNREACH}


@pytest.fixture
def scene(keys, sshds, connections, monkeypatch):
    """This machine as a host. `firewall` stands between zkprov and its ports, and `ssh_fails` between zkprov and its sshd."""
    scene = SimpleNamespace(sshd=sshds(), firewall="", ssh_fails=None, asked=0, direct=0)
    connect = dial.Dialer._connect_to

    async def through_firewall(dialer, address):
        scene.direct += 1
        if scene.firewall == "drops":
            await asyncio.Event().wait()
        if scene.firewall:
            raise OSError(FIREWALLS[scene.firewall], "firewall")
        return await connect(dialer, address)

    def ask_host(host, at):
        scene.asked += 1
        if scene.ssh_fails:
            raise UnreachableError("no login", outcome=scene.ssh_fails)
        return read_listener(connections, host, at)

    def survey(at, timeout_s=20):
        host = replace(keys.host(scene.sshd), address=at.host, client_port=at.port, admin_port=None)
        scene.host = host
        scene.tunnels.allow(host)
        with Sessions(tunnels=scene.tunnels) as sessions:
            options = {"want_sessions": False, "words": (), "discover": False, "timeout_s": paced(timeout_s)}
            return take_survey([Target("zk1", at)], ensemble="test", sessions=sessions, **options).servers[0]

    monkeypatch.setattr(dial.Dialer, "_connect_to", through_firewall)
    scene.tunnels = Tunnels([], lambda: connections, ask_host)
    scene.tunnels.note_members([])
    scene.survey = survey
    return scene


@pytest.mark.parametrize("firewall", FIREWALLS)
def test_a_server_behind_a_firewall_answers_and_the_command_remembers_the_way(scene, stubs, firewall):
    at = stubs.listen(says(SRVR))
    scene.firewall = firewall
    facts = scene.survey(at)
    assert facts.serving and facts.is_closed_here

    tries = scene.direct, scene.asked
    assert scene.survey(at).serving
    assert (scene.direct, scene.asked) == tries


@pytest.mark.parametrize("firewall", ["rejects", "has no route"])
def test_the_client_port_of_a_member_gets_no_tunnel_until_the_command_adds_its_host(scene, stubs, firewall):
    at = stubs.listen(says(SRVR))
    scene.firewall = firewall
    scene.tunnels.note_members([at])
    facts = scene.survey(at)
    assert not facts.up and not facts.has_no_listener
    assert scene.tunnels.is_closed(at) and not scene.sshd.forwarded

    scene.tunnels.new_hosts.add(scene.host.name)
    assert scene.survey(at).serving


@pytest.mark.parametrize("firewall", FIREWALLS)
def test_a_member_behind_a_firewall_that_has_stopped_since_is_down(scene, firewall):
    at = HostPort(HERE, 1)
    scene.firewall = firewall
    scene.tunnels.note_members([at])
    scene.tunnels.found[at] = at
    assert scene.survey(at).has_no_listener


def test_a_member_whose_port_is_opened_again_answers_directly(scene, stubs):
    at = stubs.listen(says(SRVR))
    scene.firewall = "rejects"
    scene.tunnels.note_members([at])
    assert not scene.survey(at).up
    scene.firewall = ""
    assert scene.survey(at).serving
    assert not scene.tunnels.is_closed(at) and not scene.sshd.forwarded


@pytest.mark.parametrize(
    ("surveys", "has_tunnel", "is_repeated"),
    [
        ([], False, None),
        (["member"], False, False),
        (["none"], True, True),
        (["none", "none"], True, False),
        (["none", "member"], False, True),  # a watch sees that another command has added it
        (["none", "member", "none"], False, False),  # it has shown that only through the tunnel
    ],
)
def test_only_a_host_that_no_survey_has_shown_as_a_member_gets_a_tunnel(surveys, has_tunnel, is_repeated):
    host = InventoryHost("zk1", "192.0.2.1", access=Access("192.0.2.1"), admin_port=8080, admin_address=None)
    tunnels = Tunnels([], no_connections)
    tunnels.allow(host)
    tunnels.found |= {at: HostPort(HERE, at.port) for at in (host.client, host.admin)}
    repeated = [tunnels.note_members([host.client] if seen == "member" else []) for seen in surveys]
    assert (host.client in tunnels, repeated[-1] if repeated else None) == (has_tunnel, is_repeated)
    assert host.admin in tunnels


@pytest.mark.parametrize("firewall", FIREWALLS)
def test_a_silent_port_is_free_if_its_host_has_no_listener(scene, firewall):
    scene.firewall = firewall
    facts = scene.survey(HostPort(HERE, 1))
    assert facts.has_no_listener and not facts.is_closed_here


def test_an_open_port_costs_nothing_and_never_gets_a_tunnel(scene, stubs, monkeypatch):
    monkeypatch.setattr(dial, "HEAD_START_S", paced(20))
    at = stubs.listen(says(SRVR))
    assert scene.survey(at).serving
    scene.firewall = "rejects"
    assert not scene.survey(at).up
    assert (scene.direct, scene.asked) == (2, 0)


def test_a_server_that_has_just_opened_its_port_gets_no_tunnel(scene, stubs, monkeypatch):
    monkeypatch.setattr(dial, "HEAD_START_S", paced(20))
    ask_host = scene.tunnels.listener

    def open_meanwhile(at):
        scene.firewall = ""
        return ask_host(at)

    monkeypatch.setattr(scene.tunnels, "listener", open_meanwhile)
    scene.firewall = "rejects"
    facts = scene.survey(stubs.listen(says(SRVR)))
    assert facts.serving and not facts.is_closed_here


def test_the_tunnel_ends_at_the_address_of_the_server_and_not_at_another_one_on_loopback(scene, stubs):
    other = stubs.listen(says(SRVR.replace(b"0x100000002", b"0x7")))
    at = HostPort("127.0.0.2", other.port)
    scene.firewall = "has no route"
    facts = scene.survey(at)
    assert not facts.up and not facts.has_no_listener

    stubs.listen(says(SRVR), at.host, at.port)
    assert scene.survey(at).srvr.value.zxid == 0x100000002


def test_a_port_on_loopback_counts_if_the_process_of_the_server_has_it(keys, sshds, connections, tmp_path):
    host = replace(keys.host(sshds()), config_dir=str(tmp_path), data_dir=str(tmp_path))
    (tmp_path / "zoo.cfg").touch()
    listen = "import socket; s = socket.create_server(('127.0.0.1', 0)); print(s.getsockname()[1], flush=True); input()"
    command = [sys.executable, "-c", listen, MAIN_CLASS.decode(), host.zoo_cfg]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        at = HostPort("127.0.0.2", int(server.stdout.readline()))
        assert read_listener(connections, host, at) == Listener(HERE)
        assert read_listener(connections, replace(host, config_dir=f"{tmp_path}/other"), at) == Listener()
        server.kill()


@pytest.mark.parametrize(("failure", "logins"), [(FactOutcome.TIMEOUT, 2), (FactOutcome.DENIED, 1)])
def test_without_ssh_the_direct_failure_stands_and_a_refused_login_is_not_repeated(scene, failure, logins):
    scene.firewall, scene.ssh_fails = "has no route", failure
    assert all(scene.survey(HostPort(HERE, 1)).srvr.has_no_route for _ in range(2))
    assert scene.asked == logins


def test_a_host_that_is_too_late_does_not_turn_a_refusal_into_a_time_out(scene, monkeypatch):
    monkeypatch.setattr(dial.Dialer, "_ask_host", lambda dialer, at: asyncio.get_running_loop().create_future())
    scene.firewall = "rejects"
    assert scene.survey(HostPort(HERE, 1), timeout_s=1).has_no_listener


def test_no_survey_waits_for_the_private_address_of_a_member_that_has_a_tunnel(stubs, monkeypatch):
    greeting = peers.welcome(1 << 56 | 1 << 30)
    monkeypatch.setattr(peers, "welcome", lambda _: greeting)
    private = stubs.listen(peers.deaf)
    at = stubs.listen(peers.tree(peers.config(f"server.1=127.0.0.1:1:2:participant;{private}")))
    survey = take_survey(
        [Target("zk1", at, known_as=("inventory",), tunnel_host=HERE)], ensemble="test", timeout_s=paced(20)
    )
    assert [facts.name for facts in survey.servers] == ["zk1"]


def test_an_sshd_that_forwards_nothing_is_named(scene, stubs):
    scene.firewall, scene.sshd.forwards = "drops", False
    srvr = scene.survey(stubs.listen(says(SRVR))).srvr
    assert srvr.outcome is FactOutcome.DENIED and "AllowTcpForwarding" in srvr.detail


def test_a_session_for_changes_uses_a_tunnel_that_was_found_after_it_began(scene, stubs):
    at = stubs.listen(says(SRVR))
    handler = KazooHandler([at], tunnels=scene.tunnels)
    scene.firewall = "rejects"
    scene.survey(at)
    scene.sshd.forwarded.clear()
    handler.create_connection((at.host, at.port), hostname=at.host, timeout=paced(20)).close()
    assert scene.sshd.forwarded == [(at.host, at.port)]


@pytest.mark.parametrize(
    ("variables", "tunnel", "may"), [((), False, True), (("zkprov_tunnel",), False, False), ((), True, True)]
)
def test_only_an_explicit_false_forbids_a_tunnel(variables, tunnel, may):
    host = InventoryHost("zk1", "192.0.2.1", access=Access("192.0.2.1"), tunnel=tunnel)
    inventory = Inventory("zk", "hosts", (host,), "", variables_of={"zk1": frozenset(variables)})
    assert inventory.may_tunnel(host) is may
    assert not inventory.may_tunnel(replace(host, access=None))


def test_the_name_of_a_member_must_resolve_here_unless_the_inventory_gives_it_a_tunnel():
    def resolve(name):
        raise OSError("unknown")

    host = InventoryHost("zk1", "zk1.test", access=Access("192.0.2.1"))
    inventory = Inventory("zk", "hosts", (host,), "")
    ensemble = SimpleNamespace(inventory=inventory, machines=SimpleNamespace(resolve=resolve))
    check_resolves(ensemble, host, is_new=True)
    check_resolves(ensemble, replace(host, tunnel=True))
    with pytest.raises(NotHealthyError):
        check_resolves(ensemble, host)
