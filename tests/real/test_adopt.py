"""Adopts real static ensembles: under load, and with an abort."""

from __future__ import annotations

import re
import shutil
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import (
    Done,
    Load,
    Sampler,
    Zkprov,
    edited_inventory,
    epoch,
    events_in,
    lists_on_disk,
    live_config,
    mode,
    version_of,
    wait_for,
    word,
)
from tests.real.test_remove_node import leader_of
from tests.real.test_restart import pids, turns
from zkprov.hosts.local.host import LocalHost
from zkprov.inventory.super_user import hashed
from zkprov.lab.lab import Lab
from zkprov.lab.outage import kill

pytestmark = pytest.mark.real
PASSWORD = "w=ith: ödd # letters"
QUICK = ("--yes", "--samples", "2", "--sample-interval", "0.1", "--step-timeout", "20")


def zoo_cfgs(lab: Lab) -> dict[str, bytes]:
    return {h.name: (Path(h.config_dir) / "zoo.cfg").read_bytes() for h in lab.founders}


def rights(lab: Lab) -> set[str]:
    """Of each founder's zoo.cfg, and of the copy that ZooKeeper makes of it, in octal."""
    paths = [Path(h.config_dir) / name for h in lab.founders for name in ("zoo.cfg", "zoo.cfg.bak")]
    return {f"{p.stat().st_mode & 0o777:o}" for p in paths if p.exists()}


def stopped(lab: Lab, path: Path) -> Path:
    return edited_inventory(lab, path, everywhere={"zkprov_foreign_config_manager": "stopped"})


def without_super_user(make_lab: Any, folder: Path) -> Zkprov:
    """A static ensemble whose zoo.cfg any user can read. The inventory has the password of its future super user."""
    lab = make_lab(3, static=True, settings={"DigestAuthenticationProvider.superDigest": None})
    for host in lab.founders:
        (Path(host.config_dir) / "zoo.cfg").chmod(0o644)
    everywhere = {"zkprov_foreign_config_manager": "stopped", "zkprov_auth_file": None}
    path = edited_inventory(lab, folder / "i.yml", everywhere={**everywhere, "zkprov_super_password": PASSWORD})
    return Zkprov(lab, folder / "runs", path, (PASSWORD, hashed(f"super:{PASSWORD}").partition(":")[2]))


def own_lines(lab: Lab) -> list[str]:
    """What each founder's zoo.cfg has for the founder itself."""
    return [
        re.findall(rf"^server\.{h.id}=(.+)$", (Path(h.config_dir) / "zoo.cfg").read_text(), re.M)[0]
        for h in lab.founders
    ]


def listening_everywhere(lab: Lab) -> None:
    """The ensemble as container images set one up: each server has 0.0.0.0 in its own line."""
    for host in lab.founders:
        kill(lab, host.id or 0)
        path = Path(host.config_dir) / "zoo.cfg"
        path.write_text(re.sub(rf"(?m)^(server\.{host.id}=)[^:]+", r"\g<1>0.0.0.0", path.read_text()))
    for host in lab.founders:
        LocalHost(host).service.start()
    wait_for(lambda: all(map(mode, lab.founders)), what="all serve again")


def test_a_static_ensemble_is_adopted_under_load_and_grows(make_lab: Any, tmp_path: Path) -> None:
    """Each server's own line says 0.0.0.0 before; the servers must find each other by the lines after."""
    zkprov = without_super_user(make_lab, tmp_path)
    lab = zkprov.lab
    listening_everywhere(lab)
    assert all(line.startswith("0.0.0.0:") for line in own_lines(lab))
    hosts = list(lab.founders)
    before = pids(lab)
    leader = leader_of(hosts)
    zkprov("plan", "adopt", "--detailed-exitcode").expect(
        10, "back up", "write 5 lines to zoo.cfg of 3 members", "missing", "quorumListenOnAllIPs=true"
    )
    with Load(hosts, per_s=50) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        zkprov("adopt", *QUICK, "--events", str(tmp_path / "e.jsonl")).expect(0, "zkprov can change the members")
        wait_for(lambda: all(mode(h) for h in hosts))
    steps = turns(tmp_path / "e.jsonl")
    assert [s.split()[0] for s in steps] == ["backup", "flag", "restart", "restart", "restart", "adopt"]
    assert steps[-2] == f"restart {leader.id}", "the leader last"
    assert not set(pids(lab).values()) & set(before.values())
    assert all(len(names) <= 1 for names in sampler.leaders)
    assert not any(load.missing(h) for h in hosts)
    adopted(lab, zkprov)
    assert all(re.search(rb"^reconfigEnabled=true$", text, re.MULTILINE) for text in zoo_cfgs(lab).values())
    assert all(b"superDigest=super" in text for text in zoo_cfgs(lab).values())
    assert rights(lab) == {"640"}, "ZooKeeper has written it again since"
    assert "0.0.0.0:" not in re.sub(r";0\.0\.0\.0:", ";", live_config(*hosts))
    zkprov.add("zk4").expect(0)
    zkprov("check").expect(0)


def broken_off(
    zkprov: Zkprov, events: Path, at: Callable[[dict[str, Any]], bool], number: signal.Signals, *more: str
) -> Done:
    """`adopt`, which gets a signal at the first event that `at` knows."""
    running = zkprov.start("adopt", *QUICK, *more, "--events", str(events))
    wait_for(lambda: running.process.poll() is not None or any(map(at, events_in(events))), 60, "the instant")
    running.signal(number)
    return running.wait()


def done_with(kind: str) -> Callable[[dict[str, Any]], bool]:
    """The end of the first step of a kind."""
    return lambda event: event["kind"] == "step.done" and event["evidence"]["step"].split()[0] == kind


def adopted(lab: Lab, zkprov: Zkprov) -> None:
    """Nothing is missing, nothing of a run stands, and the list has a version everywhere."""
    hosts = list(lab.founders)
    wait_for(lambda: zkprov("check").code == 0, what="a healthy ensemble")
    version = version_of(live_config(*hosts))
    assert int(version, 16) > 0 and {lists_on_disk(h)[-1] for h in hosts} == {version}
    assert not any((Path(f"{h.config_dir}.zkprov") / "run").exists() for h in hosts), "a fence is left"
    assert not any(list(Path(f"{h.config_dir}.zkprov").glob("former*")) for h in hosts), "what was kept is left"
    zkprov("resume").expect(0, "nothing to resume")
    zkprov("adopt", *QUICK).expect(0, "nothing to do")


def test_an_abort_before_the_first_restart_puts_each_zoo_cfg_back(make_lab: Any, tmp_path: Path) -> None:
    zkprov = without_super_user(make_lab, tmp_path)
    lab = zkprov.lab
    before = pids(lab)
    files = zoo_cfgs(lab)
    flagged = tmp_path / "flagged.jsonl"
    broken_off(zkprov, flagged, done_with("flag"), signal.SIGINT).expect(7, "zkprov resume")
    assert not any("stop" in e["evidence"].get("what", "") for e in events_in(flagged)), "a server was stopped"
    assert all(b"reconfigEnabled=true" in text for text in zoo_cfgs(lab).values())
    assert rights(lab) == {"640"}, "the super user's digest is in it"
    # somebody else's restart meanwhile: that one has read what was written, and keeps it in memory
    other = next(h for h in lab.founders if mode(h) == "follower")
    kill(lab, other.id or 0)
    LocalHost(other).service.start()
    wait_for(lambda: mode(other), what="it serves again")
    said = (
        zkprov("abort").expect(4, "former zoo.cfg again", f"{other.name} was restarted meanwhile, not by zkprov").said
    )
    assert f"zkprov restart --only {other.name}" in said and said.count("restart --only") == 1
    assert rights(lab) == {"644"}
    assert zoo_cfgs(lab) == files and {n for n, pid in pids(lab).items() if pid != before[n]} == {other.name}
    wait_for(lambda: zkprov("check").code == 0, what="a healthy ensemble")


def test_a_refused_adoption_writes_no_file_and_restarts_no_server(make_lab: Any, tmp_path: Path) -> None:
    """One clear error each, and nothing half done: no file is written, nobody restarted."""
    lab = make_lab(3, static=True)
    before = pids(lab)
    files = zoo_cfgs(lab)
    at = {h.name: Path(h.config_dir) / "zoo.cfg" for h in lab.founders}
    said = {"zkprov_foreign_config_manager": "stopped"}
    zkprov = Zkprov(lab, tmp_path / "runs", stopped(lab, tmp_path / "i.yml"))

    def with_another(name: str, host: str = "", **variables: Any) -> Zkprov:
        everywhere = said | ({} if host else variables)
        path = edited_inventory(
            lab, tmp_path / f"{name}.yml", host, everywhere=everywhere, **(variables if host else {})
        )
        return Zkprov(lab, tmp_path / name, path)

    with_another("unsaid", zkprov_foreign_config_manager=None)("adopt", *QUICK).expect(
        3, "Refused (R10)", "zkprov_foreign_config_manager: stopped", "reconfigEnabled=true"
    )
    with_another("nobody", zkprov_auth_file=None)("adopt", *QUICK).expect(3, "Refused (R12)", "ZKPROV_SUPER_PASSWORD")
    with_another("perhaps", zkprov_foreign_config_manager="perhaps")("adopt", *QUICK).expect(2, "write stopped")
    # another hand between plan and apply
    plan = str(tmp_path / "plan.json")
    zkprov("plan", "adopt", "--out", plan, "--detailed-exitcode").expect(10)
    at["zk2"].write_bytes(files["zk2"] + b"maxClientCnxns=7\n")
    zkprov("apply", plan, "--yes").expect(6, "zoo.cfg of zk2 has changed", "zkprov plan adopt")
    at["zk2"].write_bytes(files["zk2"])
    # the last of them is a link: the first is not written either
    at["zk3"].rename(at["zk3"].with_name("own.cfg"))
    at["zk3"].symlink_to("own.cfg")
    zkprov("adopt", *QUICK).expect(4, "zoo.cfg is a link")
    assert zoo_cfgs(lab) == files
    at["zk3"].with_name("own.cfg").rename(at["zk3"])
    # a copy of its files, on which no server runs
    copy = tmp_path / "copy"
    shutil.copytree(at["zk2"].parent, copy)
    with_another("copied", "zk2", zkprov_config_dir=str(copy))("adopt", *QUICK).expect(4, "no server runs on")
    assert (copy / "zoo.cfg").read_bytes() == files["zk2"]
    # its list is another one: of the servers or of their roles
    at["zk2"].write_bytes(re.sub(rb"server.3=.*\n", b"", files["zk2"]))
    zkprov("adopt", *QUICK).expect(4, "same config")
    at["zk2"].write_bytes(files["zk2"])
    assert (pids(lab), zoo_cfgs(lab)) == (before, files)
    # one that is down is restarted first; it is known by its disk alone
    follower = next(h for h in lab.founders if mode(h) == "follower")
    LocalHost(follower).service.stop(5)
    planned = (
        zkprov("plan", "adopt", "--detailed-exitcode")
        .expect(10, f"not running when this was planned: {follower.name}")
        .said
    )
    assert re.findall(r"restart (\w+) with new zoo.cfg", planned)[0] == follower.name


def test_a_dynamic_ensemble_gets_its_missing_settings_with_one_restart_per_server(
    make_lab: Any, tmp_path: Path
) -> None:
    """Reconfig works there, and little else is as zkprov needs it: one restart for all of it, and the leader hands over."""
    lacking: dict[str, str | None] = {
        "standaloneEnabled": None,
        "db.autocreate": None,
        "admin.enableServer": "false",
    }
    lab = make_lab(3, whitelist="srvr", settings=lacking)
    hosts = list(lab.founders)
    before = pids(lab)
    was = epoch(hosts[0])
    leader = leader_of(hosts)
    zkprov = Zkprov(lab, tmp_path / "runs", stopped(lab, tmp_path / "i.yml"))
    said = (
        zkprov("plan", "adopt", "--detailed-exitcode").expect(10, "standaloneEnabled=false", "db.autocreate=false").said
    )
    for missing in ("4lw.commands.whitelist=srvr, mntr, conf, cons", "admin.enableServer=true", "the ledger"):
        assert missing in said, said
    with Load(hosts, per_s=50) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        zkprov("adopt", *QUICK).expect(
            0, f"hand over leadership, restart {leader.name}", "zkprov can change the members"
        )
        wait_for(lambda: all(mode(h) for h in hosts))
    assert not set(pids(lab).values()) & set(before.values())
    assert [epoch(h) for h in hosts] == [was + 1] * 3, "handed over, and no election besides"
    sampler.one_leader()
    assert not any(load.missing(h) for h in hosts)
    assert all("zk_version" in word(h, "mntr") for h in hosts)
    adopted(lab, zkprov)
