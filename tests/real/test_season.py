"""R2 on real servers: a restart does not renew the newcomer period, but a wiped disk does."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.driver import (
    QUICK,
    Zkprov,
    mode,
    wait_for,
)
from zkprov.lab.outage import kill, wipe

pytestmark = pytest.mark.real


def test_a_restart_of_all_makes_no_newcomers_and_a_wipe_does(make_lab, tmp_path: Path) -> None:
    lab = make_lab(3, tick_ms=1000)
    zkprov = Zkprov(lab, tmp_path / "runs")
    zkprov.add("zk4").expect(0)

    def newcomers() -> dict[str, float]:
        found = zkprov("status", "--output", "json").json["ensemble"]
        return dict(found["newcomers"])

    before = newcomers()
    assert set(before) == {"4"}
    for server_id in (1, 2, 3, 4):
        kill(lab, server_id)
    zkprov("status").expect(4)
    lab.up()
    wait_for(lambda: zkprov("status").code == 0, what="safety after the restart")
    after = newcomers()
    assert set(after) == {"4"}, "the founders are seasoned for good"
    assert after["4"] < before["4"], "and the time of a newcomer goes on"

    # The founder's disk is lost: with a leader present it takes a snapshot, and is as young as its disk.
    follower = next(i for i in (1, 2, 3) if mode(lab.host(i)) == "follower")
    wipe(lab, follower)
    (Path(lab.host(follower).data_dir) / "myid").write_text(f"{follower}\n")
    lab.up()
    wait_for(lambda: mode(lab.host(follower)) == "follower")
    wait_for(lambda: zkprov("status").code == 0, what="safety after the wipe")
    assert set(newcomers()) == {"4", str(follower)}
    refused = zkprov("add-node", "zk5", *QUICK).expect(3, "Refused (R2)")
    assert f"zk{follower}" in refused.said.partition("are newcomers")[2].partition("zk5")[0]
