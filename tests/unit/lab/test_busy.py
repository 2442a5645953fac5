"""What a busy lab decides without servers: sizes, paths, members, and which writes count as lost."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from zkprov.lab.busy.client import LoadAccess
from zkprov.lab.busy.fill import APPS, Filled, app_path, path_of
from zkprov.lab.busy.members import endpoints_in
from zkprov.lab.busy.record import Acknowledged, ObservedZnode, lost_writes
from zkprov.lab.busy.sizes import Data, with_heap
from zkprov.model.security.tls_mode import ClientFiles


def items(*numbers: int) -> list[str]:
    return [f"item-{number:010}" for number in numbers]


def found(version: int, creates: int, children: list[str]) -> ObservedZnode:
    deletes = creates - len(children)
    return ObservedZnode(version, creates + deletes, children)


ACKNOWLEDGED = Acknowledged("/client", version=7, creates=5, items=items(3, 4))


@pytest.mark.parametrize(
    ("on_server", "lost"),
    [
        pytest.param(found(7, 5, items(3, 4)), 0, id="the same"),
        pytest.param(found(7, 5, [*items(3, 4), "lock-0000000002"]), 0, id="an ephemeral znode"),
        pytest.param(found(8, 6, items(3, 4, 5)), 0, id="a multi without an answer was committed"),
        pytest.param(found(5, 5, items(3, 4)), 2, id="two setData"),
        pytest.param(found(7, 4, items(3)), 1, id="a create"),
        pytest.param(found(7, 5, items(4)), 1, id="an item has vanished"),
        pytest.param(found(7, 5, items(2, 3, 4)), 1, id="a delete"),
        pytest.param(ObservedZnode(), 12, id="the whole znode"),
    ],
)
def test_counts_lost_writes(on_server: ObservedZnode, lost: int) -> None:
    assert lost_writes(ACKNOWLEDGED, on_server) == lost


@pytest.mark.parametrize("children", [items(3, 4), items(4)])
def test_a_delete_without_an_answer_may_have_either_outcome(children: list[str]) -> None:
    deleting = Acknowledged("/client", version=7, creates=5, items=items(3, 4), deleting=items(3)[0])
    assert lost_writes(deleting, found(7, 5, children)) == 0


def test_later_writes_of_a_running_load_are_no_loss() -> None:
    assert lost_writes(ACKNOWLEDGED, found(20, 9, items(7, 8)), still_writing=True) == 0
    assert lost_writes(ACKNOWLEDGED, found(6, 4, items(3)), still_writing=True) == 2


def test_each_filled_znode_is_new_and_follows_its_parent() -> None:
    existing = {f"{app_path(app)}/topics" for app in range(APPS)}
    for index in range(5000):
        path = path_of(index)
        assert path not in existing and path.rpartition("/")[0] in existing
        existing.add(path)


def test_existing_znodes_keep_their_size() -> None:
    assert Filled(1000, 100_000).grown_to(Data(2000, 300)) == Data(2000, 200)
    assert Filled(1000, 100_000).grown_to(Data(10, 9000)) == Data(1000, 100)


def test_time_limits_cover_the_same_time_with_any_tick() -> None:
    data = Data(1_000_000)
    assert data.sync_s > Data(1000).sync_s
    for tick_ms in (50, 2000):
        assert data.limits(tick_ms)["initLimit"] * tick_ms / 1000 >= data.sync_s


def test_the_heap_replaces_only_heap_flags() -> None:
    assert with_heap(["-Xms16m", "-Xss512k", "-Xmx80m"], 300) == ("-Xms300m", "-Xmx300m", "-Xss512k")


CONFIG = """server.1=a:2888:3888:participant;0.0.0.0:2181
server.2=b:2888:3888:observer;127.0.0.1:2182
server.3=c:2888:3888:participant
version=100000000"""
KNOWN = {server: ("known", server) for server in (1, 2, 3, 4)}


def test_clients_use_the_ports_in_the_configuration() -> None:
    expected = {1: ("a", 2181), 2: ("127.0.0.1", 2182), 3: ("known", 3)}
    assert endpoints_in(CONFIG, LoadAccess(KNOWN, (1,))) == expected


def test_clients_with_tls_use_the_known_ports_of_the_members() -> None:
    access = LoadAccess(KNOWN, (1,), tls=ClientFiles("ca", "cert", "key"))
    assert endpoints_in(CONFIG, access) == {server: KNOWN[server] for server in (1, 2, 3)}


@pytest.mark.programs
@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--znodes 5000001", "0 to 5,000,000 znodes"),
        ("--znodes -1", "0 to 5,000,000 znodes"),
        ("--znodes 10 --znode-size 2000000", "0 to 500,000 bytes"),
        ("--znodes 5000000 --znode-size 500000", "this machine has"),
        ("--znode-size 10", "needs --znodes"),
        ("--load 0", "1 to 5,000 writes a second"),
        ("--load 10 --sessions 2001", "1 to 2,000 sessions"),
        ("--load 10 --duration 2d", "1 s to 24 h"),
        ("--sessions 10", "need --load"),
    ],
)
def test_refuses_an_oversize_lab_before_it_creates_anything(tmp_path: Path, options: str, message: str) -> None:
    environment = {**os.environ, "XDG_STATE_HOME": str(tmp_path)}
    command = [sys.executable, "-m", "zkprov", "lab", "up", *options.split()]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 2 and message in " ".join(done.stderr.split())
    assert not list(tmp_path.glob("zkprov/labs/*"))
