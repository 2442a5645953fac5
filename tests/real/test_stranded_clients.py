"""A removal stops while a real client knows no other server, and that client keeps its session."""

from __future__ import annotations

import re
from contextlib import ExitStack

import pytest

from tests.real.driver import QUICK, Zkprov, client, edited_inventory, live_config, mode, wait_for
from tests.real.java_sessions import java_sessions
from tests.real.test_closed_ports import session
from zkprov.lab import certificates, outage
from zkprov.model.cluster.members import Seat
from zkprov.model.security.tls_mode import TlsMode

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]
REMOVE = ("remove-node", *QUICK, "--no-backup")
STOPPED = "did not move to a server that stays"


def connect_string(*hosts) -> str:
    return ",".join(str(host.client) for host in hosts)


def roles(host) -> dict[int, str]:
    lines = re.findall(r"^server\.(\d+)=.*:(participant|observer)", live_config(host), re.MULTILINE)
    return {int(number): role for number, role in lines}


@pytest.mark.parametrize(
    ("part", "layout"),
    [
        ("follower", {}),
        ("leader", {}),
        ("observer", {}),
        ("follower", {"static": True}),
        ("follower", {"seats": [Seat(1)] * 4}),
    ],
    ids=["follower", "leader", "observer", "adopted", "groups"],
)
def test_a_client_that_knows_only_the_leaver_stops_its_removal(make_lab, tmp_path, part, layout):
    lab = make_lab(4, **layout)
    zkprov = Zkprov(lab, tmp_path / "run")
    if layout.get("static"):
        zkprov("adopt", *QUICK).expect(0)
    leaver = next(host for host in lab.founders if mode(host) == ("leader" if part == "leader" else "follower"))
    others = [host for host in lab.founders if host != leaver]
    if part == "observer":
        zkprov("set-role", leaver.name, "observer", *QUICK).expect(0)
    before = roles(others[0])

    with (
        java_sessions(connect_string(leaver), 3, tmp_path) as stranded,
        java_sessions(connect_string(*lab.founders), 40, tmp_path) as informed,
    ):
        stopped = zkprov(*REMOVE, leaver.name).expect(7, STOPPED, "3 sessions from 127.", connect_string(*others))
        assert f"{leaver.name} is an observer" in stopped.said
        assert roles(others[0]) == before | {leaver.id: "observer"}
        assert stranded.settled() == (3, 0)

        zkprov("abort", "--yes").expect(0)
        assert roles(others[0]) == before
        zkprov(*REMOVE, leaver.name).expect(7, STOPPED)

        stranded.count(connect_string(*lab.founders))
        assert "warning" not in zkprov("resume", "--yes").expect(0).said
        assert leaver.id not in roles(others[0])
        assert (stranded.settled(), informed.settled()) == ((3, 0), (40, 0))


def test_clients_that_know_only_leavers_stop_the_first_removal(make_lab, tmp_path):
    lab = make_lab(5)
    zkprov = Zkprov(lab, tmp_path / "run")
    leavers = sorted(lab.founders, key=lambda host: mode(host) != "leader")[:2]
    names = [host.name for host in leavers]
    with (
        java_sessions(connect_string(*leavers), 4, tmp_path) as stranded,
        java_sessions(connect_string(*lab.founders), 40, tmp_path) as informed,
    ):
        zkprov(*REMOVE, *names).expect(7, STOPPED, "they came back", "are observers")
        assert len(roles(leavers[0])) == 5
        zkprov("abort", "--yes").expect(0, *(f"{name} votes again" for name in names))
        assert stranded.settled() == (4, 0)

        zkprov(*REMOVE, *names, "--accept", "stranded-clients").expect(0, "cut off, as accepted: 4 sessions")
        assert informed.settled() == (40, 0)


def test_a_client_with_local_sessions_is_found_by_its_new_session(make_lab, tmp_path):
    lab = make_lab(4, tick_ms=500, settings={"localSessionsEnabled": "true", "localSessionsUpgradingEnabled": "true"})
    zkprov = Zkprov(lab, tmp_path / "run")
    leaver = next(host for host in lab.founders if mode(host) == "follower")
    with ExitStack() as clients:
        informed, stranded = (clients.enter_context(client(leaver)) for _ in range(2))
        informed.set_hosts(connect_string(*lab.founders))
        zkprov(*REMOVE, leaver.name).expect(7, STOPPED, "1 session from 127.")
        wait_for(lambda: stranded.connected, what="its server")

        stranded.stop()
        zkprov("resume", "--yes").expect(0)


def test_a_client_of_the_tls_port_stops_the_removal_without_an_admin_server(make_lab, tmp_path):
    lab = make_lab(4, posture=TlsMode.OPTIONAL, admin=False)
    zkprov = Zkprov(lab, tmp_path / "run")
    leaver, other = [host for host in lab.founders if mode(host) == "follower"][:2]
    files = certificates.client_files(lab.folder / "tls")
    tls = {"use_ssl": True, "ca": files.ca, "certfile": files.cert, "keyfile": files.key}
    variables = {"zkprov_ca_file": files.ca, "zkprov_cert_file": files.cert, "zkprov_key_file": files.key}
    with_files = zkprov.with_inventory(edited_inventory(lab, tmp_path / "tls.yml", everywhere=variables))
    remove = (*REMOVE, leaver.name, "--timeout", "20")

    with session([leaver.secure_client_port, other.secure_client_port], **tls):
        with session([leaver.secure_client_port], **tls):
            zkprov(*remove).expect(4, "cannot list all clients", "zkprov_ca_file", "--accept stranded-clients")
            with_files(*remove).expect(7, STOPPED, "1 session from 127.")
        with_files("resume", "--yes", "--timeout", "20").expect(0)


def test_a_leaver_that_ends_while_the_run_is_stopped_is_not_removed(make_lab, tmp_path):
    lab = make_lab(4)
    zkprov = Zkprov(lab, tmp_path / "run")
    leaver, other = [host for host in lab.founders if mode(host) == "follower"][:2]
    with java_sessions(connect_string(leaver), 1, tmp_path):
        zkprov(*REMOVE, leaver.name).expect(7, STOPPED)

        # as after a kill in a try: it is outside the configuration, and cannot start with the one on its disk
        with client(other, lab=lab) as super_user:
            super_user.reconfig(joining=None, leaving=str(leaver.id), new_members=None)
        wait_for(
            lambda: f"server.{leaver.id}=" not in live_config(leaver) and mode(leaver), what="its new configuration"
        )
        outage.kill(lab, leaver.id)
        zkprov("resume", "--yes").expect(7, STOPPED)
        assert mode(leaver) == "observer"

        outage.kill(lab, leaver.id)
        zkprov("resume", "--yes").expect(7, STOPPED, f"only {leaver.name}, which does not serve")
        assert roles(other)[leaver.id] == "observer"
        zkprov("resume", "--yes", "--accept", "stranded-clients").expect(0, "cut off, as accepted: 1 session")
