"""Upgrades a real ensemble under load. A server that does not start is rolled back, and an interrupted run is resumed."""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.real.driver import Load, Sampler, Zkprov, edited_inventory, epoch, events_in, mode, wait_for, word
from tests.real.watch import leader_of
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]
QUICK = ("--yes", "--samples", "2", "--sample-interval", "0.1", "--step-timeout", "30", "--soak", "1s")


def releases(lab: Lab) -> list[str]:
    """What each founder says that it runs."""
    return [word(h).partition("version: ")[2].partition("-")[0] for h in lab.founders]


def pids(lab: Lab) -> dict[str, int]:
    return {h.name: process.pid for h in lab.founders for process in LocalHost(h).processes()}


def restarted_since(before: dict[str, int], lab: Lab) -> set[str]:
    now = pids(lab)
    return {name for name in before if now[name] != before[name]}


def with_a_broken(lab: Lab, path: Path, release: str, host: str, *, there: bool = True) -> Path:
    """The inventory, in which `release` on `host` has no server in it, or does not lie there at all."""
    known = yaml.safe_load(lab.inventory_path.read_text())["all"]["children"][lab.name]["vars"]["zkprov_releases"]
    jar = path.with_suffix(".jar")
    if there:
        jar.write_bytes(b"")
    return edited_inventory(
        lab, path, host, zkprov_releases={**known, release: {**known[release], "classpath": str(jar)}}
    )


@contextlib.contextmanager
def without_an_election_or_a_lost_write(lab: Lab) -> Iterator[None]:
    """Around a rolling restart under load. Its handover brings the only new leader."""
    was = epoch(lab.host(1))
    with Load(lab.founders, per_s=20) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 5)
        yield
        wait_for(lambda: all(mode(h) for h in lab.founders))
    assert [epoch(h) for h in lab.founders] == [was + 1] * 3
    sampler.one_leader()
    assert not any(load.missing(h) for h in lab.founders)


@pytest.mark.parametrize("old, new", [("3.9.7", "3.10.0"), ("3.7.2", "3.8.6"), ("3.6.4", "3.7.2"), ("3.5.10", "3.6.4")])
def test_all_members_are_upgraded_and_downgraded_under_load(make_lab: Any, tmp_path: Path, old: str, new: str) -> None:
    lab = make_lab(3, spares=0, release=old, also=[new])
    zkprov = Zkprov(lab, tmp_path / "runs")
    leader = leader_of(lab.founders)
    events = tmp_path / "events.jsonl"
    with without_an_election_or_a_lost_write(lab):
        zkprov("upgrade", "--to", new, *QUICK, "--events", str(events)).expect(
            0,
            f"install {new} on zk",
            f"hand over leadership, restart {leader.name} with {new}",
            f"all run {new}",
            f"set zkprov_release: {new}",
        )
    assert releases(lab) == [new] * 3
    turns = [e["evidence"]["step"] for e in events_in(events) if e["kind"] == "step.done"]
    first = min(h.id or 0 for h in lab.founders if h != leader)
    assert turns[:4] == ["backup 1", f"lay-out {new}", f"restart {first}", f"settle {first}"]
    assert turns[-1] == f"restart {leader.id}"
    zkprov("check").expect(0, new)
    zkprov("backup", "create").expect(0)
    zkprov("backup", "verify").expect(0)

    # the older release starts on the data that the newer one has written
    with without_an_election_or_a_lost_write(lab):
        downgraded = zkprov("downgrade", "--to", old, "--reason", "clients that fail", "--no-backup", *QUICK)
        downgraded.expect(0, f"all run {old}")
    assert releases(lab) == [old] * 3


def test_a_server_that_does_not_start_is_rolled_back_and_an_interrupted_run_is_resumed(
    make_lab: Any, tmp_path: Path
) -> None:
    lab = make_lab(3, spares=0, release="3.8.6", also=["3.9.7"])
    zkprov = Zkprov(lab, tmp_path / "runs")
    first, second = [h for h in lab.founders if mode(h) == "follower"]
    upgrade = ("upgrade", "--to", "3.9.7", "--no-backup", *QUICK)
    before = pids(lab)

    missing = with_a_broken(lab, tmp_path / "missing.yml", "3.9.7", second.name, there=False)
    zkprov.with_inventory(missing)(*upgrade).expect(4, "Stopped at step", "missing:")
    assert pids(lab) == before

    with Load(lab.founders, per_s=20) as load:
        half = zkprov.with_inventory(with_a_broken(lab, tmp_path / "half.yml", "3.9.7", second.name))
        stopped = half(*upgrade).expect(7, f"{second.name} is back on 3.8.6 and serves again", f"3.9.7 on {first.name}")
        stopped.expect(7, "zkprov resume", "zkprov abort")
        assert restarted_since(before, lab) == {first.name, second.name}
        half("abort").expect(0, "Aborted run", "Rollback in run", "all run 3.8.6")
        assert releases(lab) == ["3.8.6"] * 3

        events = tmp_path / "events.jsonl"
        running = zkprov.start("upgrade", "--to", "3.9.7", *QUICK, "--events", str(events))
        try:
            wait_for(lambda: any("switch to 3.9.7" in str(e["evidence"].get("what")) for e in events_in(events)), 90)
        finally:
            running.signal(signal.SIGKILL)
            running.wait()
        zkprov("resume").expect(0, "all run 3.9.7")
    assert releases(lab) == ["3.9.7"] * 3
    assert not any(load.missing(h) for h in lab.founders)
    assert not any((Path(f"{h.config_dir}.zkprov") / "run").exists() for h in lab.founders), "a fence is left"

    # the inventory still names 3.8.6
    before = pids(lab)
    zkprov("restart", "--only", first.name, *QUICK[:-2]).expect(0)
    assert releases(lab) == ["3.9.7"] * 3 and restarted_since(before, lab) == {first.name}
    zkprov("check").expect(0, "3.9.7")
    zkprov("backup", "create").expect(0)
    zkprov("backup", "verify").expect(0, "release 3.9.7 loaded it")
