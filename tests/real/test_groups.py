"""Changes of a real ensemble with quorum groups, under load, and the changes that are refused."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Load, Sampler, Touched, Zkprov, edited_inventory, epoch, live_config, mode, wait_for
from tests.real.test_remove_node import gone_for_good, leader_of
from zkprov.model.cluster.members import Seat
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
ADD = ("--yes", "--settle", "0", "--samples", "1", "--step-timeout", "20")
QUICK = (*ADD, "--drain", "0")


def groups(text: str) -> dict[str, str]:
    """`group.1` → `1:2`, and `weight.1` where it is not 1."""
    found = dict(re.findall(r"^((?:group|weight)\.\d+)=(\S+)$", text, re.MULTILINE))
    return {k: v for k, v in found.items() if (k.startswith("group"), v) != (False, "1")}


def on_disk(host: InventoryHost) -> dict[str, str]:
    """Of the list that its zoo.cfg names."""
    zoo_cfg = (Path(host.config_dir) / "zoo.cfg").read_text()
    return groups(Path(re.findall(r"^dynamicConfigFile=(.*)$", zoo_cfg, re.MULTILINE)[-1]).read_text())


def everywhere(hosts: list[InventoryHost], **expected: str) -> None:
    """In memory and on disk of each."""
    want = {f"{k[:-1]}.{k[-1]}": v for k, v in expected.items()}
    assert [groups(live_config(h)) for h in hosts] == [want] * len(hosts)
    wait_for(lambda: all(on_disk(h) == want for h in hosts), what=f"{want} on disk: {[on_disk(h) for h in hosts]}")


def listed(of: dict[int, list[int]]) -> dict[str, str]:
    return {f"group{g}": ":".join(str(i) for i in sorted(ids)) for g, ids in of.items()}


def test_votes_change_one_at_a_time_under_load(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(4, seats=[Seat(1), Seat(1), Seat(2), Seat(3)])
    zkprov = Zkprov(lab, tmp_path / "runs")
    hosts = list(lab.founders)
    zk5 = lab.host(5)
    leader = leader_of(hosts)
    assert leader.id is not None and leader.quorum_group is not None
    # into the group of who leads, so that it is not the last of it when it leaves
    of = {1: [1, 2], 2: [3], 3: [4]}
    its = leader.quorum_group
    alone = next(h for h in hosts if h != leader and len(of[h.quorum_group or 0]) == 1)
    touched = Touched(lab, "zk5")
    zkprov("add-node", "zk5", *ADD).expect(2, "zk5 has no quorum group", "group 1 {1,2}, group 2 {3}")
    touched.nothing()
    zkprov = zkprov.with_inventory(edited_inventory(lab, tmp_path / "i.yml", "zk5", zkprov_quorum_group=its))
    with Load([h for h in hosts if h != leader], per_s=50) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        zkprov("add-node", "zk5", *ADD).expect(
            0, f"5 votes in group {its}", "one quorum", "has the members {1,2,3,4,5}"
        )
        hosts.append(zk5)
        of[its].append(5)
        everywhere(hosts, **listed(of))
        zkprov("set-role", "zk5", "observer", *ADD).expect(0)
        everywhere(hosts, **listed(of), weight5="0")
        assert mode(zk5) == "observer"
        zkprov("set-role", "zk5", "participant", *ADD).expect(0, f"5 votes in group {its}")
        everywhere(hosts, **listed(of))
        sampler.epochs.clear()
        zkprov("remove-node", leader.name, *QUICK).expect(
            0, f"hand over leadership from {leader.name}", "stopped and disabled"
        )
        hosts.remove(leader)
        of[its].remove(leader.id)
        everywhere(hosts, **listed(of))
        assert len(sampler.epochs) <= 2, "handed over, and no election besides"
        # of two groups both would be needed; a majority of four would do without it
        zkprov("remove-node", alone.name, *QUICK).expect(3, "Refused (R4)", "tolerated failures: 1 before, 0 after")
    gone_for_good(leader, *hosts)
    assert not any(load.missing(h) for h in hosts)
    zkprov("check").expect(0, "a quorum needs most of these groups: 1 {")


def test_weights_outlast_a_handover_and_a_joiner_gets_its_own(make_lab: Any, tmp_path: Path) -> None:
    """`test_busy.py` adopts and upgrades an ensemble with groups and weights."""
    lab = make_lab(4, spares=1, seats=[Seat(1, 2), Seat(1), Seat(2, 3), Seat(3)])
    inventory = edited_inventory(lab, tmp_path / "i.yml", "zk5", zkprov_quorum_group=2, zkprov_quorum_weight=0)
    zkprov = Zkprov(lab, tmp_path / "runs", inventory)
    hosts = list(lab.founders)
    leader = leader_of(hosts)
    was = epoch(hosts[0])
    with Load(hosts, per_s=50) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        zkprov("restart", "--only", leader.name, *ADD).expect(
            0, f"hand over leadership, restart {leader.name}", "one quorum"
        )
        wait_for(lambda: all(mode(h) for h in hosts))
    everywhere(hosts, group1="1:2", group2="3", group3="4", weight1="2", weight3="3")
    assert [epoch(h) for h in hosts] == [was + 1] * 4, "handed over, and no election besides"
    sampler.one_leader()
    assert not any(load.missing(h) for h in hosts)

    zkprov("add-node", "zk5", *ADD).expect(0, "5 votes in group 2, weight 0")
    everywhere([*hosts, lab.host(5)], group1="1:2", group2="3:5", group3="4", weight1="2", weight3="3", weight5="0")
