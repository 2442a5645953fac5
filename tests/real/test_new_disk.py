"""A member with a new disk returns under its own id, under load. It has no vote until it is in sync, and is then a
newcomer.
"""

from __future__ import annotations

import shutil
import socket
import time
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Load, Sampler, Zkprov, epoch, lists_on_disk, mode, wait_for, word
from tests.real.test_remove_node import leader_of, ledger, members
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import await_end, end
from zkprov.lab.spec import DEFAULT_RELEASE
from zkprov.model.host.disk_mark import DISK
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
QUICK = ("--yes", "--settle", "0", "--samples", "1", "--no-backup")
ELECTION_S = 8


def killed(host: InventoryHost) -> None:
    found = LocalHost(host).processes()
    end(found, 0)
    assert not await_end(found, 10)


def wiped(host: InventoryHost, *, data_alone: bool = False) -> None:
    """Killed, and its disk replaced by an empty one."""
    killed(host)
    config = [] if data_alone else [host.config_dir, f"{host.config_dir}.zkprov"]
    for folder in (host.data_dir, host.data_log_dir, *config):
        shutil.rmtree(folder, ignore_errors=True)


def newcomers(zkprov: Zkprov) -> list[int]:
    return [int(i) for i in zkprov("status", "--output", "json").json["ensemble"]["newcomers"]]


def test_a_member_with_a_new_disk_returns_under_load(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    hosts = list(lab.founders)
    plan = str(tmp_path / "plan.json")
    leader = leader_of(hosts)
    first, second = [h for h in hosts if h != leader]
    # the ledger is there, and knows its former disk
    zkprov("restart", "--only", first.name, "--yes", "--settle", "0", "--samples", "1").expect(0)
    disk = ledger(leader, f"members/{first.id}")["disk"]
    was = epoch(leader)
    with Load(hosts, per_s=50) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        wiped(first)
        zkprov("restart", "--only", first.name, "--yes").expect(3, f"replace-node {first.name} --same-host")
        zkprov("plan", "replace-node", first.name, "--same-host", *QUICK[1:], "--out", plan).expect(
            0, "weakest the ensemble tolerates"
        )
        zkprov("apply", plan, "--yes").expect(0, "serves again after", "a newcomer")
        wait_for(lambda: mode(first) == "follower")
    assert not load.missing(first) and members(first) == {1, 2, 3}
    assert all(len(names) <= 1 for names in sampler.leaders) and epoch(leader) == was, "an election"
    now = ledger(leader, f"members/{first.id}")["disk"]
    assert now not in ("", disk) and now == (Path(first.data_dir) / DISK).read_text().strip()
    assert newcomers(zkprov) == [first.id]
    assert len({lists_on_disk(h) for h in hosts}) == 1
    zkprov("apply", plan, "--yes").expect(0, "nothing to do")
    # a second one would make newcomers a quorum, unless their period is short
    wiped(second, data_alone=True)
    replace = ("replace-node", second.name, "--same-host", *QUICK)
    zkprov(*replace).expect(3, "Refused (R2)")
    zkprov(*replace, "--season", "1s", "--reason", "a lab").expect(0, "a newcomer")
    assert not load.missing(second)
    zkprov("check").expect(0)
    zkprov("prove").expect(0)


def test_a_member_with_damaged_data_syncs_from_the_others(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0)
    zkprov = Zkprov(lab, tmp_path / "runs")
    host = lab.founders[0]
    restart = ("restart", "--only", host.name, "--yes", "--settle", "0", "--samples", "1")
    with Load(lab.founders) as load:
        wait_for(lambda: len(load.acknowledged) > 50)
        zkprov(*restart).expect(0)
        killed(host)
        log = max((Path(host.data_log_dir) / "version-2").glob("log.*"), key=lambda path: path.stat().st_mtime)
        content = bytearray(log.read_bytes())
        content[len(content.rstrip(b"\0")) // 2] ^= 0xFF
        log.write_bytes(content)
        zkprov(*restart).expect(4, f"replace-node {host.name} --same-host")
        zkprov("replace-node", host.name, "--same-host", *QUICK).expect(0, "a newcomer")
    assert not load.missing(host)
    (aside,) = Path(host.data_log_dir).glob(f"zkprov-aside.*/version-2/{log.name}")
    assert aside.read_bytes() == content


@pytest.mark.parametrize("release", ["3.6.4", DEFAULT_RELEASE])
def test_an_emptied_static_member_elects_no_leader(make_lab: Any, tmp_path: Path, release: str) -> None:
    """The step fails, because the client port is taken. Then the leader is lost, and the server is started manually."""
    lab = make_lab(3, spares=0, static=True, release=release, settings={"db.autocreate": None})
    zkprov = Zkprov(lab, tmp_path / "runs")
    leader = leader_of(list(lab.founders))
    host, other = (member for member in lab.founders if member != leader)
    with Load(lab.founders) as load:
        wait_for(lambda: len(load.acknowledged) > 20)
    wiped(host, data_alone=True)
    with socket.socket() as taken:
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        taken.bind((host.address, host.client_port))
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)
        zkprov("replace-node", host.name, "--same-host", "--accept", "next-start", *QUICK).expect(
            4, "keeps db.autocreate=false"
        )
    killed(leader)
    wait_for(lambda: not mode(other))

    # the second start finds the epochs of the first
    for _ in range(2):
        killed(host)
        LocalHost(host).service.start()
        wait_for(lambda: "not currently serving" in word(host), 120)
        time.sleep(ELECTION_S)
        assert not mode(host) and not mode(other)

    killed(host)
    zoo_cfg = Path(host.zoo_cfg)
    zoo_cfg.write_text(zoo_cfg.read_text().replace("db.autocreate=false", ""))
    without_line = zoo_cfg.read_text()
    for method in ("gz", "snappy", ""):
        zoo_cfg.write_text(f"{without_line}\nsnapshot.compression.method={method}\n")
        LocalHost(host).service.start()
        wait_for(lambda: not LocalHost(host).service.is_active(), 120, "the exit at the vote barrier")
        assert not mode(other)

    shutil.rmtree(Path(host.data_dir, "version-2"))
    LocalHost(host).service.start()
    wait_for(lambda: mode(other) == "leader", 120, "the election that the line and the barrier have prevented")
