"""Changes of busy ensembles, in which every server that connects to the leader gets a snapshot under writes.

The load of one ensemble takes a whole core. So these tests are in one file, which runs them one after the other.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.busy import (
    FORCE_SNAPSHOTS,
    busy_lab,
    leader_among,
    make_busy,
    members_of,
)
from tests.real.busy_changes import DATA, LOAD, QUICK, SEASON, busy_change
from tests.real.conftest import MakeLab
from tests.real.driver import Zkprov, edited_inventory, live_config, mode, wait_for, word
from tests.real.test_bootstrap import started
from tests.real.test_groups import everywhere
from zkprov.lab import outage, traffic
from zkprov.lab.lab import Lab
from zkprov.model.cluster.members import Seat
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def test_adopt_then_upgrade(make_lab: MakeLab, tmp_path: Path) -> None:
    """Each of the two is a rolling restart. The quorum groups and their weights must outlast both."""
    seats = [Seat(1, 2), Seat(2, 3), Seat(3)]
    groups = {"group1": "1", "group2": "2", "group3": "3", "weight1": "2", "weight2": "3"}
    lab = make_lab(release="3.8.6", also=["3.9.7"], static=True, seats=seats, data=DATA, settings=FORCE_SNAPSHOTS)
    make_busy(lab, DATA, LOAD)
    zkprov = Zkprov(lab, tmp_path / "runs")
    with busy_change(zkprov):
        zkprov("adopt", *QUICK).expect(0, "zkprov can change the members")
    everywhere(list(lab.founders), **groups)

    before = lab.processes()
    with busy_change(zkprov):
        zkprov("upgrade", "--to", "3.9.7", "--soak", "0", *QUICK).expect(0, "all run 3.9.7")
    assert all("version: 3.9.7" in word(host) for host in lab.founders)
    assert len(lab.processes()) == len(before) and not set(lab.processes()) & set(before)
    assert ":observer" not in live_config(*lab.founders), "the former leader has its vote again"
    everywhere(list(lab.founders), **groups)


def test_heal_then_add_a_server_of_the_other_side(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(data=DATA)
    make_busy(lab, DATA, LOAD)
    zkprov = Zkprov(lab, tmp_path / "runs")
    with busy_change(zkprov):
        others = outage.make_outage(lab)
        zkprov("heal", "--keep", "zk1", *QUICK).expect(0, "has the members {1,2,3}")
        assert not any(mode(host) for host in others)
        zkprov("add-node", others[0].name, *QUICK).expect(0)
    assert mode(others[0]) == "follower"


def test_complete_a_bootstrap_that_clients_use_then_recover(make_lab: MakeLab, tmp_path: Path) -> None:
    """A new ensemble has data only if clients use its first server before the others have joined."""
    lab = make_lab(start=False, spares=0, data=DATA)
    zkprov = Zkprov(lab, tmp_path / "runs")
    first = zkprov.start("bootstrap", *QUICK, "--samples", "1000")
    started(first, "is created: members {1}")
    first.signal()
    first.wait().expect(7)
    zkprov("abort").expect(0)  # it may have begun to add zk2
    traffic.fill_lab(lab, DATA)
    traffic.start_load(lab, LOAD)
    with busy_change(zkprov):
        zkprov("bootstrap", *QUICK).expect(3, "the ensemble already exists", "zkprov add-node zk2 zk3")
        zkprov("add-node", "zk2", "zk3", *QUICK, *SEASON).expect(0, "has the members {1,2,3}")

    # the leader keeps its disk, so every acknowledged write can be kept
    lost = [host for host in lab.founders if mode(host) == "follower"]
    with busy_change(zkprov):
        for host in lost:
            outage.wipe(lab, host.id or 0)
        wait_for(lambda: not any(mode(host) for host in lab.founders), 60, "the end of the quorum")
        wiped = [f"--wiped={host.name}=a new disk" for host in lost]
        zkprov("recover", *wiped, *QUICK).expect(0, "is rebuilt")
    assert len(members_of(lab)) == 2, "the third server must wait for the newcomer period"


# The shared ensemble runs until the end of this file, so the tests with an ensemble of their own come first.
@pytest.fixture(scope="module")
def shared(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """Four members. The tests may change who they are, and each works with those that it finds."""
    home = tmp_path_factory.mktemp("busy")
    with busy_lab("busy", DATA, LOAD, servers=4, settings=FORCE_SNAPSHOTS, home=home) as lab:
        yield lab


@pytest.fixture
def zkprov(shared: Lab, tmp_path: Path) -> Zkprov:
    return Zkprov(shared, tmp_path / "runs")


def follower_of(lab: Lab) -> InventoryHost:
    return next(host for host in members_of(lab) if mode(host) == "follower")


def unused_host(lab: Lab) -> InventoryHost:
    return next(host for host in lab.hosts if not Path(host.config_dir).parent.exists())


def test_replace_the_leader(shared: Lab, zkprov: Zkprov) -> None:
    """It has the steps of `add-node`, and those with which `remove-node` removes a leader."""
    old = leader_among(shared.hosts)
    new = unused_host(shared)
    with busy_change(zkprov):
        zkprov("replace-node", old.name, new.name, *QUICK, *SEASON).expect(0)
    assert mode(new) in ("follower", "leader")
    assert old not in members_of(shared) and not mode(old)


def test_set_role(shared: Lab, zkprov: Zkprov) -> None:
    host = follower_of(shared)
    with busy_change(zkprov):
        zkprov("set-role", host.name, "observer", *QUICK).expect(0)
    assert mode(host) == "observer"
    with busy_change(zkprov):
        zkprov("set-role", host.name, "participant", *QUICK, *SEASON).expect(0)
    assert mode(host) == "follower"


def test_backup_and_set_address_after_a_snapshot_sync(shared: Lab, zkprov: Zkprov, tmp_path: Path) -> None:
    """Neither causes a sync, so they follow one. The backup has a snapshot that was received under writes."""
    host = follower_of(shared)
    spare = shared.hosts[-1]
    port = spare.secure_client_port  # a lab without TLS does not use it
    moved = zkprov.with_inventory(edited_inventory(shared, tmp_path / "moved.yml", host.name, zkprov_client_port=port))
    with busy_change(zkprov):
        zkprov("restart", "--only", host.name, *QUICK).expect(0)
        zkprov("backup", "create", "--data-of", host.name).expect(0)
        backups = zkprov("backup", "verify", "--output", "json").expect(0).json["backups"]
        passed = {check["what"] for backup in backups for check in backup["checks"] if check["ok"]}
        assert passed >= {"checksums", "loads", "zxid"}

        moved("set-address", host.name, *QUICK).expect(0)
        assert f":{port}" in live_config(leader_among(shared.hosts)) and not mode(host)
        moved("check", "--timeout", "10").expect(0)
        zkprov("set-address", host.name, *QUICK).expect(0)
    assert mode(host) == "follower"
