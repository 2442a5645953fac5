"""New servers replace members under load. The disks of the old servers cannot elect a leader."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Load, Sampler, Zkprov, events_in, lists_on_disk, mode, wait_for
from tests.real.test_remove_node import gone_for_good, kill_follower, leader_of, ledger, members
from zkprov.hosts.local.host import LocalHost

pytestmark = pytest.mark.real
QUICK = ("--yes", "--settle", "0", "--samples", "1", "--drain", "0", "--season", "3s", "--reason", "a lab")


@pytest.mark.timeout(400)
def test_a_quorum_of_the_first_members_is_replaced_under_load(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    leader = leader_of(list(lab.founders))
    follower, kept = (host for host in lab.founders if host != leader)
    old = [follower, leader]
    new = [lab.host(4), lab.host(5)]
    remaining = [kept, *new]
    with Load([*old, *remaining], per_s=50) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 50)
        sampler.epochs.clear()  # a leader without a transaction tells the epoch before its own
        for leaves, comes in zip(old, new, strict=True):
            assert mode(leader) == "leader"
            zkprov("replace-node", str(leaves.id), comes.name, *QUICK).expect(0, "one quorum")
    assert all(len(set(names)) <= 2 for names in sampler.leaders)
    assert len(sampler.epochs) <= 2, "an election beyond the handover"
    for host in remaining:
        assert members(host) == {kept.id, 4, 5} and not load.missing(host)
    assert len({lists_on_disk(h) for h in remaining}) == 1
    for host in old:
        gone_for_good(host, *new)
    zkprov("check").expect(0)
    zkprov("prove").expect(0)

    # all that was theirs is put back, and started by hand: they elect nobody
    for host in old:
        aside = ledger(new[0], f"retired/{host.id}")["where"].rpartition(".retired-")[2]
        for folder in (host.config_dir, host.data_dir):
            Path(f"{folder}.retired-{aside}").rename(folder)
        LocalHost(host).service.enable()
        LocalHost(host).service.start()
    with Sampler(lab) as sampler:
        wait_for(lambda: len(sampler.leaders) > 30, what="three seconds of it")
        zkprov("status").expect(0, "SAFE")
    assert all(set(names) <= {h.name for h in remaining} for names in sampler.leaders), sampler.leaders
    for host in old:
        LocalHost(host).service.stop(5)


def test_a_dead_member_is_removed_before_its_replacement_is_added(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    events = tmp_path / "events.jsonl"
    leader_of(list(lab.founders))
    dead = kill_follower(lab)
    rest = [h for h in lab.founders if h != dead]
    zkprov("replace-node", dead.name, "zk4", *QUICK, "--events", str(events)).expect(0, f"{dead.name} is down")
    begun = [e["evidence"]["step"] for e in events_in(events) if e["kind"] == "step.begun"]
    assert begun[0] in {f"backup {h.id}" for h in rest}
    assert begun[1:] == [f"remove {dead.id}", f"retire {dead.id}", "start 4", "admit 4", "promote 4"]
    new = lab.host(4)
    assert members(*rest) == {*(h.id for h in rest), 4} == members(new)
    gone_for_good(dead, *rest)
    zkprov("check").expect(0)


def test_the_only_server_is_replaced(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(1)
    zkprov = Zkprov(lab, tmp_path / "runs")
    with Load([lab.host(1), lab.host(2)], per_s=20) as load:
        zkprov("replace-node", "zk1", "zk2", *QUICK).expect(7, "no old member stays")
        zkprov("resume", "--yes").expect(0, "has the members {2}")
    new = lab.host(2)
    assert mode(new) == "leader" and members(new) == {2} and not load.missing(new)
    gone_for_good(lab.host(1), new)
