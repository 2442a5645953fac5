"""Upgrades real machines under load. A server that does not start is rolled back, and a missing release stops no
server.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from tests.hosts.archive import archive
from tests.hosts.operator import QUICK, Operator
from tests.hosts.test_playbooks import tarball
from tests.real.driver import Load, Sampler, Zkprov, epoch, events_in, mode, wait_for, word

pytestmark = pytest.mark.real
UPGRADE = ("upgrade", "--to", "3.9.7", "--yes", "--samples", "2", "--sample-interval", "0.2", "--soak", "1s")
NINE = "/opt/zookeeper/apache-zookeeper-3.9.7-bin"
DROP_INS = "/etc/systemd/system/zookeeper.service.d"
CLOSES_NEW_RELEASE = f"[Service]\nExecStartPre=+/bin/chmod 700 {NINE}\n"
"""No check before the stop runs `ExecStartPre`."""


def sources(*releases: str) -> dict[str, dict[str, str]]:
    return {r: {"archive": str(path), "sha512": sha512} for r in releases for path, sha512 in [archive(r)]}


class Old:
    """Three machines that run `release`, and an inventory that says where that one and others come from."""

    def __init__(self, made: Operator, release: str, *others: str) -> None:
        self.made = made
        self.release = release
        del made.variables["zkprov_archive"], made.variables["zkprov_archive_sha512"]
        made.variables |= {"zkprov_release": release, "zkprov_releases": sources(release, *others)}
        self.inventory()("bootstrap", *QUICK, timeout_s=300).expect(0, "has the members {1,2,3}")
        self.hosts = made.hosts()

    def inventory(self, **more: Any) -> Zkprov:
        return self.made.of(3, **more)

    def with_another(self, host: str, nine: Mapping[str, str]) -> Zkprov:
        """For that host 3.9.7 comes from elsewhere."""
        known = {**self.made.variables["zkprov_releases"], "3.9.7": nine}
        return self.inventory(host_vars={host: {"zkprov_releases": known}})

    def running(self) -> list[str]:
        return [word(h).partition("version: ")[2].partition("-")[0] for h in self.hosts]

    def on_each(self, command: str) -> dict[str, str]:
        return {m.name: m.shell(command).strip() for m in self.made.machines}

    def pids(self) -> dict[str, str]:
        return self.on_each("systemctl show --value -p MainPID zookeeper")


def all_run(old: Old, release: str) -> None:
    assert old.running() == [release] * 3
    assert set(old.on_each("readlink /opt/zookeeper/current").values()) == {f"apache-zookeeper-{release}-bin"}
    assert set(old.on_each("systemctl is-active zookeeper").values()) == {"active"}
    assert set(old.on_each("cat /var/lib/zkprov/*/run 2>/dev/null || true").values()) == {""}, "a fence is left"
    old.inventory()("check").expect(0)


def fail_although_the_trial_passes(old: Old) -> None:
    """The first server is rolled back, and no other is touched."""
    before = old.pids()
    old.on_each(f"mkdir -p {DROP_INS}; printf %s '{CLOSES_NEW_RELEASE}' >{DROP_INS}/test.conf; systemctl daemon-reload")

    done = old.inventory()(*UPGRADE, "--no-backup", timeout_s=300)
    done.expect(4, "exited after its start", "its log says: ClassNotFoundException", "is back on 3.8.6")
    after = old.pids()
    assert sum(after[name] != before[name] for name in before) == 1
    assert old.running() == ["3.8.6"] * 3

    old.on_each(f"rm {DROP_INS}/test.conf; systemctl daemon-reload; chmod 755 {NINE}")


@pytest.mark.timeout(900)
def test_machines_are_brought_to_another_release(operator: Callable[[int], Operator], tmp_path: Path) -> None:
    old = Old(operator(3), "3.8.6", "3.9.7")
    hosts = old.hosts
    before = old.pids()

    # not to be had for one of them: the others get it all the same, and no server was stopped
    first, second = (h for h in hosts if mode(h) == "follower")
    missing = old.with_another(second.name, {"archive": f"{tmp_path}/none.tar.gz", "sha512": "0" * 128})
    done = missing(*UPGRADE, "--no-backup", timeout_s=200)
    done.expect(4, "Stopped at step", f"{tmp_path}/none.tar.gz is not on this machine", "zkprov_releases")
    assert old.pids() == before and old.running() == ["3.8.6"] * 3
    there = old.on_each(f"test -e {NINE} && echo there || true")
    assert [n for n in there if there[n]] == [h.name for h in hosts if h.name != second.name]
    old.on_each(f"rm -rf {NINE}")

    # without a server in it: the check before the first stop finds that
    empty = tarball(tmp_path / "apache-zookeeper-3.9.7-bin.tar.gz")
    broken = old.with_another(
        first.name, {"archive": empty["zkprov_archive"], "sha512": empty["zkprov_archive_sha512"]}
    )
    done = broken(*UPGRADE, "--no-backup", "--step-timeout", "30", timeout_s=200)
    done.expect(4, f"{first.name} fails in a trial start", "zookeeper.jar is damaged")
    assert old.pids() == before

    # if the operator overrules that check, the first server is rolled back, and no other is touched
    done = broken(*UPGRADE, "--accept", "next-start", "--step-timeout", "30", timeout_s=200)
    done.expect(4, "the server exited after its start", "is back on 3.8.6 and serves again")
    done.expect(4, f"{first.name}: its log says: ClassNotFoundException", "QuorumPeerMain")
    after = old.pids()
    assert {name for name in before if after[name] != before[name]} == {first.name}
    old.made.machines[first.name].shell(f"rm -rf {NINE}")

    fail_although_the_trial_passes(old)
    all_run(old, "3.8.6")

    # as an earlier zkprov has installed it with umask 027: the upgrade must repair that
    old.made.machines[second.name].shell(f"chmod 750 {NINE} {NINE}/lib")

    zkprov = old.inventory()
    leader = next(h for h in hosts if mode(h) == "leader")
    was = epoch(hosts[0])
    events = tmp_path / "e.jsonl"
    with Load(hosts, per_s=50) as load, Sampler(SimpleNamespace(hosts=hosts)) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        done = zkprov(*UPGRADE, "--events", str(events), timeout_s=300)
        done.expect(0, "all run 3.9.7", "set zkprov_release: 3.9.7")
    turns = [e["evidence"]["step"] for e in events_in(events) if e["kind"] == "step.done"]
    assert "lay-out 3.9.7" in turns and turns[-1] == f"restart {leader.name[2:]}"
    # no member has waited for zkprov between the switch and its start
    acts = [e["evidence"]["what"] for e in events_in(events) if e["kind"] == "act"]
    in_one_call = {f"{h.name}: stop; switch to 3.9.7; start" for h in hosts if h.name != leader.name}
    assert {what for what in acts if "switch" in what} == {*in_one_call, f"{leader.name}: switch to 3.9.7; start"}
    # a leader more by the hand-over, and no election besides
    assert [epoch(h) for h in hosts] == [was + 1] * 3
    sampler.one_leader()
    assert not any(load.missing(h) for h in hosts)
    all_run(old, "3.9.7")
    zkprov(*UPGRADE).expect(0, "nothing to do")

    # what the inventory still says differs; with what it is told to say nothing does
    drift = zkprov("plan", "configure", "--output", "json").expect(0).json["drift"]
    told = {(s["key"], s["there"], s["wanted"]) for h in drift["hosts"] for f in h["files"] for s in f["settings"]}
    assert told == {("current", "3.9.7", "3.8.6"), ("running", "3.9.7", "3.8.6")}
    old.made.variables["zkprov_release"] = "3.9.7"
    old.inventory()("plan", "configure", "--detailed-exitcode").expect(0, "no drift")
