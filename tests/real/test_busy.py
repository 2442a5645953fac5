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
from zkprov.lab import outage, traffic
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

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


def test_add_node(shared: Lab, zkprov: Zkprov) -> None:
    joiner = unused_host(shared)
    with busy_change(zkprov):
        zkprov("add-node", joiner.name, *QUICK, *SEASON, "--wait").expect(0)
    assert mode(joiner) == "follower"


def test_remove_the_leader(shared: Lab, zkprov: Zkprov) -> None:
    leader = leader_among(shared.hosts)
    with busy_change(zkprov):
        zkprov("remove-node", leader.name, *QUICK).expect(0)
    assert leader not in members_of(shared) and not mode(leader)


def test_replace_node(shared: Lab, zkprov: Zkprov) -> None:
    old = follower_of(shared)
    new = unused_host(shared)
    with busy_change(zkprov):
        zkprov("replace-node", old.name, new.name, *QUICK, *SEASON).expect(0)
    assert mode(new) == "follower" and old not in members_of(shared)


def test_restart(shared: Lab, zkprov: Zkprov) -> None:
    before = shared.processes()
    with busy_change(zkprov):
        zkprov("restart", *QUICK).expect(0)
    assert len(shared.processes()) == len(before) and not set(shared.processes()) & set(before)
    assert ":observer" not in live_config(*members_of(shared)), "the former leader has its vote again"


def test_set_role(shared: Lab, zkprov: Zkprov) -> None:
    host = follower_of(shared)
    with busy_change(zkprov):
        zkprov("set-role", host.name, "observer", *QUICK).expect(0)
    assert mode(host) == "observer"
    with busy_change(zkprov):
        zkprov("set-role", host.name, "participant", *QUICK, *SEASON).expect(0)
    assert mode(host) == "follower"


def test_set_address_after_a_snapshot_sync(shared: Lab, zkprov: Zkprov, tmp_path: Path) -> None:
    """A move itself causes no sync, so it follows one."""
    host = follower_of(shared)
    spare = shared.hosts[-1]
    port = spare.secure_client_port  # a lab without TLS does not use it
    moved = zkprov.with_inventory(edited_inventory(shared, tmp_path / "moved.yml", host.name, zkprov_client_port=port))
    with busy_change(zkprov):
        zkprov("restart", "--only", host.name, *QUICK).expect(0)
        moved("set-address", host.name, *QUICK).expect(0)
        assert f":{port}" in live_config(leader_among(shared.hosts)) and not mode(host)
        moved("check", "--timeout", "10").expect(0)
        zkprov("set-address", host.name, *QUICK).expect(0)
    assert mode(host) == "follower"


def test_backup_after_a_snapshot_sync(shared: Lab, zkprov: Zkprov) -> None:
    """A backup takes the data of a follower. Each of them has just written a snapshot that it received under writes."""
    followers = ",".join(host.name for host in members_of(shared) if mode(host) == "follower")
    with busy_change(zkprov):
        zkprov("restart", "--only", followers, *QUICK).expect(0)
        zkprov("backup", "create").expect(0)
        backups = zkprov("backup", "verify", "--output", "json").expect(0).json["backups"]
    passed = {check["what"] for backup in backups for check in backup["checks"] if check["ok"]}
    assert passed >= {"checksums", "loads", "zxid"}
