"""Plans know the size of the data, and `check --trees` reads all of it."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Zkprov, client, edited_inventory

pytestmark = pytest.mark.real
SMALL_HEAP = ["-Xmx24m"]


def fill(zkprov: Zkprov, parent: str, znodes: int, size: int) -> None:
    with client(*zkprov.lab.founders) as session:
        session.create(parent)
        for first in range(0, znodes, 250):
            batch = session.transaction()
            for number in range(first, first + 250):
                batch.create(f"{parent}/child-{number:06}", b"x" * size)
            batch.commit()


def test_a_small_heap_and_a_short_limit_are_refused(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(3, tick_ms=1000, jvm_flags=["-Xmx160m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"])
    zkprov = Zkprov(lab, tmp_path / "runs")
    fill(zkprov, "/wide", 6000, 200)
    plan_file = tmp_path / "plan.json"
    small = zkprov.with_inventory(edited_inventory(lab, tmp_path / "small.yml", "zk4", zkprov_jvm_flags=SMALL_HEAP))
    small("plan", "add-node", "zk4", "--out", str(plan_file)).expect(0, "znodes, 1.3 MB")

    # the children of /wide are a list of 96 kB, which is read in pieces
    trees = zkprov("check", "--trees", "--subtree", "/wide", "--output", "json").expect(0).json["trees"]
    assert (trees["znodes"], trees["differences"], trees["problems"]) == (6001, [], [])
    zkprov("check", "--trees", "--subtree", "/typo").expect(4, "nothing was compared")

    fill(zkprov, "/more", 8000, 3000)
    refused = "Refused (R14): the heap of zk4 cannot hold the data"
    small.add("zk4").expect(3, refused, "set -Xmx128m in zkprov_jvm_flags of zk4")
    small("apply", str(plan_file), "--yes").expect(3, refused, "the plan was made for")

    settings = {**lab.host(1).settings, "initLimit": "1", "tickTime": "20"}
    short = edited_inventory(lab, tmp_path / "short.yml", everywhere={"zkprov_settings": settings})
    zkprov.with_inventory(short)("restart", "--config", *QUICK).expect(3, "Refused (R15)", "set initLimit to")

    flags = ["-Xmx128m", "-XX:+UseSerialGC"]
    ample = zkprov.with_inventory(edited_inventory(lab, tmp_path / "ample.yml", "zk4", zkprov_jvm_flags=flags))
    ample.add("zk4").expect(0)
