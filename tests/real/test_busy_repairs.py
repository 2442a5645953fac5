"""Changes that need a busy ensemble of their own: adoption and upgrade, repairs, and the creation of one."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.busy import (
    FORCE_SNAPSHOTS,
    make_busy,
    members_of,
)
from tests.real.busy_changes import DATA, LOAD, QUICK, SEASON, busy_change
from tests.real.conftest import MakeLab
from tests.real.driver import Zkprov, mode, wait_for, word
from zkprov.lab import outage, traffic

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def test_adopt_then_upgrade(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(release="3.8.6", also=["3.9.7"], static=True, data=DATA, settings=FORCE_SNAPSHOTS)
    make_busy(lab, DATA, LOAD)
    zkprov = Zkprov(lab, tmp_path / "runs")
    with busy_change(zkprov):
        zkprov("adopt", *QUICK).expect(0, "zkprov can change the members")
    with busy_change(zkprov):
        zkprov("upgrade", "--to", "3.9.7", "--soak", "0", *QUICK).expect(0)
    assert all("version: 3.9.7" in word(host) for host in lab.founders)


def test_heal_then_add_a_server_of_the_other_side(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(data=DATA)
    make_busy(lab, DATA, LOAD)
    zkprov = Zkprov(lab, tmp_path / "runs")
    with busy_change(zkprov):
        others = outage.make_outage(lab)
        zkprov("heal", "--keep", "zk1", *QUICK).expect(0, "has the members {1,2,3}")
        assert not any(mode(host) for host in others)
        zkprov("add-node", others[0].name, *QUICK).expect(0)


def test_recover(make_lab: MakeLab, tmp_path: Path) -> None:
    """The leader keeps its disk, so every acknowledged write can be kept."""
    lab = make_lab(4, spares=0, data=DATA)
    make_busy(lab, DATA, LOAD)
    zkprov = Zkprov(lab, tmp_path / "runs")
    lost = [host for host in lab.founders if mode(host) == "follower"][:2]
    with busy_change(zkprov):
        for host in lost:
            outage.wipe(lab, host.id or 0)
        wait_for(lambda: not any(mode(host) for host in lab.founders), 60, "the end of the quorum")
        wiped = [f"--wiped={host.name}=a new disk" for host in lost]
        zkprov("recover", *wiped, *QUICK).expect(0, "is rebuilt")
    assert len(members_of(lab)) == 2, "the others must wait for the newcomer period"


def test_an_interrupted_bootstrap_is_completed_after_clients_have_begun(make_lab: MakeLab, tmp_path: Path) -> None:
    """A new ensemble has data only if clients use its first server before the others have joined."""
    lab = make_lab(start=False, spares=0, data=DATA)
    zkprov = Zkprov(lab, tmp_path / "runs")
    first = zkprov.start("bootstrap", *QUICK, "--samples", "1000")
    wait_for(lambda: mode(lab.host(1)) == "leader", 60, "the first server")
    first.signal()
    first.wait().expect(7)
    traffic.fill_lab(lab, DATA)
    traffic.start_load(lab, LOAD)
    with busy_change(zkprov):
        zkprov("bootstrap", *QUICK).expect(3, "the ensemble already exists", "zkprov add-node zk2 zk3")
        zkprov("add-node", "zk2", "zk3", *QUICK, *SEASON).expect(0, "has the members {1,2,3}")
