"""Changes of members and restarts on one busy ensemble, in which every server that connects to the leader gets a snapshot under writes."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.busy import (
    FORCE_SNAPSHOTS,
    busy_lab,
    leader_among,
    members_of,
)
from tests.real.busy_changes import DATA, LOAD, QUICK, SEASON, busy_change
from tests.real.driver import Zkprov, edited_inventory, live_config, mode
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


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
