"""A member with a new disk returns under its own id, under load. It has no vote until it is in sync, and is then a
newcomer.
"""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Load, Sampler, Zkprov, epoch, lists_on_disk, mode, wait_for
from tests.real.test_remove_node import leader_of, ledger, members
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import await_end, end
from zkprov.model.host.disk_mark import DISK
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
QUICK = ("--yes", "--settle", "0", "--samples", "1", "--no-backup")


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
        zkprov("plan", "replace", first.name, "--same-host", *QUICK[1:], "--out", plan).expect(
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
        refused = zkprov(*restart).expect(7, "its data is damaged")
        aside = re.search(r"mv /.+?(?= # )", refused.said)
        assert aside, refused
        zkprov("abort").expect(4)
        subprocess.run(aside[0], shell=True, check=True)
        zkprov("replace-node", host.name, "--same-host", *QUICK).expect(0, "a newcomer")
    assert not load.missing(host)
