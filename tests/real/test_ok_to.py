"""`ok-to-stop` and `ok-to-remove` predict correctly what happens in an ensemble of five with one server down."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from kazoo.exceptions import KazooException

from tests.real.conftest import MakeLab
from tests.real.driver import Touched, Zkprov, client, mode, wait_for
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("ok to")]
DOWN = 5
SUBSETS = [(1,), (4, DOWN), (2, 3)]
"""One running server, one together with the server that is down, and two that the quorum needs."""
STAYS_S = 3.0


@pytest.fixture(scope="module")
def five(make_shared_lab: MakeLab, tmp_path_factory: pytest.TempPathFactory) -> Zkprov:
    lab = make_shared_lab(5, spares=0)
    LocalHost(lab.host(DOWN)).service.stop(5)
    return Zkprov(lab, tmp_path_factory.mktemp("runs"))


def up(lab: Lab) -> list[InventoryHost]:
    """All but the one that is down, once they serve."""
    hosts = [h for h in lab.founders if h.id != DOWN]
    wait_for(lambda: sorted(mode(h) for h in hosts) == ["follower"] * 3 + ["leader"], what="a quorum of four")
    return hosts


def each(hosts: list[InventoryHost], act: str, *arguments: float) -> None:
    with ThreadPoolExecutor(len(hosts) or 1) as pool:
        list(pool.map(lambda h: getattr(LocalHost(h).service, act)(*arguments), hosts))


def writes(host: InventoryHost) -> bool:
    try:
        with client(host) as session:
            session.create("/written", sequence=True)
    except (KazooException, TimeoutError):
        return False
    return True


@pytest.mark.parametrize("ids", SUBSETS, ids=lambda ids: "".join(map(str, ids)))
def test_stopping_servers_has_the_predicted_result(five: Zkprov, ids: tuple[int, ...]) -> None:
    hosts = up(five.lab)
    touched = Touched(five.lab, "zk1", *hosts)
    asked = five("ok-to-stop", *(f"zk{i}" for i in ids), "--output", "json")
    touched.nothing()
    gone = [h for h in hosts if h.id in ids]
    left = [h for h in hosts if h.id not in ids]
    each(gone, "stop", 5.0)
    try:
        if asked.code == 0:
            assert asked.json["ok"] and asked.json["staying"] == [h.id for h in left]
            wait_for(lambda: any(mode(h) == "leader" for h in left), what="a leader among those that stay")
            assert writes(left[0])
        else:
            asked.expect(3)
            assert not asked.json["ok"] and asked.json["reasons"][0]["rule"] == "R4"
            wait_for(lambda: not any(mode(h) for h in left), what="the end of the quorum")
            ends = time.monotonic() + STAYS_S
            while time.monotonic() < ends:
                assert not any(mode(h) for h in left)
    finally:
        each(gone, "start")
        up(five.lab)


def test_a_removal_is_judged_and_a_stop_needs_no_inventory(five: Zkprov) -> None:
    connect = ("--connect", ",".join(str(h.client) for h in up(five.lab)))
    five("ok-to-remove", "zk1", "zk5").expect(0, "OK to remove zk1, zk5")
    five("ok-to-stop", *connect, "3", inventory=False).expect(0, "OK to stop")
