"""No zkprov takes the sessions of another one for clients, and none takes a client for its own."""

from __future__ import annotations

import asyncio
import contextlib
import re
import signal
import socket
import struct
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from kazoo.protocol import serialization as wire
from kazoo.security import OPEN_ACL_UNSAFE

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Running, Zkprov, client, wait_for, word
from tests.support.pace import patient
from zkprov.checks.topology.topology import topology_of
from zkprov.connect import kazoo_client
from zkprov.connect.own_xids import OWN_XIDS
from zkprov.ensemble.canary import numbered_writes
from zkprov.ensemble.canary.member_session import MemberSession
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.servers import client_look
from zkprov.inventory.read import read_inventory
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real


def sessions_on(host: InventoryHost) -> list[str]:
    return re.findall(r"sid=(0x[0-9a-f]+)", word(host, "cons"))


def marked_on(host: InventoryHost) -> int:
    return sum(int(xid, 16) in OWN_XIDS for xid in re.findall(r"lcxid=(0x[0-9a-f]+)", word(host, "cons")))


def clients_of(lab: Lab) -> set[int]:
    """As a run sees them."""
    with Ensemble(read_inventory(str(lab.inventory_path)), timeout_s=patient(10)) as ensemble:
        look = ensemble.servers.look_at_clients(ensemble, topology_of(ensemble.survey()), ())
    assert look.lists_all
    return set(look.sessions)


def monitored(lab: Lab, key: str) -> list[int]:
    return [int(found) for host in lab.founders for found in re.findall(rf"{key}\t(\d+)", word(host, "mntr"))]


@contextlib.contextmanager
def running(command: Running) -> Iterator[Running]:
    try:
        yield command
    finally:
        command.signal(signal.SIGINT)
        ended = command.wait()
    assert "Traceback" not in ended.err, ended


def watch(lab: Lab, folder: Path, interval: str) -> Running:
    """Without an inventory or a password, as from another machine."""
    arguments = ("--connect", str(lab.host(1).client), "--watch", "--interval", interval, "--timeout", "10")
    return Zkprov(lab, folder).start("status", *arguments, inventory=False)


@pytest.mark.parametrize(("release", "admin"), [("3.5.10", False), ("3.6.4", True), ("3.9.7", False), ("3.9.7", True)])
def test_only_the_application_is_a_client(make_lab: MakeLab, tmp_path: Path, release: str, admin: bool) -> None:
    one_timeout = {"minSessionTimeout": "20000", "maxSessionTimeout": "20000"}
    lab = make_lab(2, spares=0, release=release, admin=admin, settings=one_timeout)
    first, second = lab.founders
    idle_run = kazoo_client.connect([first.client], patience_s=patient(10))
    with (
        contextlib.closing(idle_run),
        contextlib.ExitStack() as ending,
        running(watch(lab, tmp_path / "watch", "1s")),
        running(Zkprov(lab, tmp_path / "canary").start("canary")),
        client(first) as idle,
        client(second) as busy,
    ):
        ending.callback(idle_run.stop)
        for _ in range(300):
            busy.exists("/")
        kazoo_client.reconnect_to(idle_run, [second.client], patient(10))
        idle_run.handler.drop()  # it returns by itself, and has nothing to ask
        wait_for(lambda: marked_on(first) >= 2 and len(sessions_on(second)) - marked_on(second) == 1, 60, "marks")

        assert clients_of(lab) == {idle.client_id[0], busy.client_id[0]}
        status = Zkprov(lab, tmp_path / "status")("status", "--json", "--timeout", "10")
        assert [server["clients"] for server in status.json["servers"]] == [1, 1]


def test_a_session_is_recognized_if_its_first_request_comes_late(
    make_lab: MakeLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab = make_lab(1, spares=0, settings={"maxSessionTimeout": "120000"})
    host = lab.host(1)
    listed = threading.Event()
    list_sessions = client_look.list_sessions

    async def list_and_then_ask(*arguments):
        answer = await list_sessions(*arguments)
        if not listed.is_set():
            listed.set()
            assert any(session.is_new for session in answer.answer.value)
            send(wire.int_int_struct.pack(OWN_XIDS[0], wire.Exists.type) + wire.Exists("/", None).serialize())
        return answer

    def send(request: bytes) -> None:
        late.sendall(struct.pack("!i", len(request)) + request)
        assert late.recv(4096)

    monkeypatch.setattr(client_look, "list_sessions", list_and_then_ask)
    with socket.create_connection((host.address, host.client_port), patient(10)) as late:
        send(bytes(wire.Connect(0, 0, 120_000, 0, bytes(16), read_only=False).serialize()))
        assert clients_of(lab) == set() and listed.is_set()


def test_a_removal_beside_a_slow_watch_loses_no_session(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(4, spares=0)
    with running(watch(lab, tmp_path / "watch", "1h")):
        wait_for(lambda: all(map(marked_on, lab.founders)), 60, "the watch")
        time.sleep(1)  # its only survey ends
        done = Zkprov(lab, tmp_path / "runs")("remove-node", "zk1", *QUICK).expect(0)
        assert "client session" not in done.said

        def only_connected_sessions_remain() -> bool:
            return max(monitored(lab, "zk_global_sessions")) == sum(len(sessions_on(host)) for host in lab.founders)

        wait_for(only_connected_sessions_remain, 60, "the end of the watch's session on zk1")
        assert sum(monitored(lab, "zk_stale_sessions_expired")) == 0


def test_the_canary_leaves_no_session_to_expire(
    make_lab: MakeLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A later run would take it for a lost client."""
    lab = make_lab(1, spares=0, settings={"minSessionTimeout": "600000", "maxSessionTimeout": "600000"})
    host = lab.host(1)
    opened = []

    class SlowToClose(MemberSession):
        async def open(self, dialer) -> None:
            opened.append(self)
            await super().open(dialer)

        async def close(self) -> None:
            await super().close()
            await asyncio.sleep(10 * numbered_writes.POLL_S)

    monkeypatch.setattr(numbered_writes, "MemberSession", SlowToClose)
    with Ensemble(read_inventory(str(lab.inventory_path)), timeout_s=patient(10)) as ensemble:
        ensemble.survey()
        canary = numbered_writes.NumberedWrites(ensemble, OPEN_ACL_UNSAFE, tmp_path)
        canary.start()
        wait_for(lambda: canary.begun, 60, "the first write")
        opened.clear()
        canary.finish(patient(10))
    assert not opened
    wait_for(
        lambda: not sessions_on(host) and monitored(lab, "zk_global_sessions") == [0], 30, "the end of all sessions"
    )
