"""Servers with foreign layouts are discovered from one address, adopted, changed and reverted."""

from __future__ import annotations

import random
import re
import signal
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.hosts.layouts import DEBIAN, LOG, OLDEST, TARBALL, Layout, started_by
from tests.hosts.operator import QUICK
from tests.hosts.test_adopted_start import ALONE, JAVA_UPDATE, UPGRADE, restart_by_hand
from tests.hosts.test_playbooks import tarball
from tests.hosts.vendor_layouts import BITNAMI, CONFLUENT, KAFKA
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Load, Sampler, events_in, mode, wait_for
from zkprov.ensemble.ensemble import Ensemble
from zkprov.inventory.read import read_inventory

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
ADDED_FLAG = "-Dadded.later=yes"


def adopt(old: Years) -> None:
    had_admin_server = ":8080 " in old.machines[0].shell("ss -ltn")
    done = old.change(*ADOPT, *ALONE).expect(0, "zkprov can change the members")
    assert ("sees the jars of zkprov" in done.said) == (old.layout.owner == "root"), "only if zoo.cfg must move"
    assert (":8080 " in old.machines[0].shell("ss -ltn")) == had_admin_server
    assert old.running() == [old.adopted_release]


def add_and_remove_zk2(old: Years) -> None:
    old.change("add-node", "zk2", *QUICK).expect(0, "has the members {1,2}")
    old.change("remove-node", "zk2", "--no-backup", "--drain", "0s", *QUICK, *ALONE).expect(0, "has the members {1}")


def change_flags_and_java_and_reboot(old: Years) -> None:
    """The operator's own flags, Java and log still count, and the release remains that of the upgrade."""
    machine = old.machines[0]
    with old.edits_of_operator():
        old.layout.add_flag(machine, ADDED_FLAG)
        machine.shell(JAVA_UPDATE)
        restart_by_hand(old)
        assert ADDED_FLAG in started_by(machine)
        assert "version=3.9.7" in machine.shell(f"cat {LOG}")
        machine.reboot()
        old.wait_until_all_serve()
    assert old.running() == ["3.9.7"]


@pytest.mark.parametrize(("layout", "spares"), [(DEBIAN, 0), (CONFLUENT, 0), (KAFKA, 1), (BITNAMI, 1)], ids=str)
def test_an_adopted_server_is_upgraded_keeps_its_own_start_and_is_reverted(
    make_machines: MakeMachines, tmp_path: Path, layout: Layout, spares: int
) -> None:
    """Debian's layout gets a new server in test_standalone.py, and Confluent's in the next test."""
    old = Years(make_machines, tmp_path, layout, 1, spares=spares)
    with Load(old.hosts[:1], per_s=10) as load:
        adopt(old)
        if spares:
            add_and_remove_zk2(old)
        old.change(*UPGRADE).expect(0, "all run 3.9.7")
        change_flags_and_java_and_reboot(old)
        old.change(*ADOPT, *ALONE).expect(0, "nothing to do")
        old.zkprov("check", "--timeout", "20").expect(0, "in memory and on disk")
        old.change("adopt", "--revert", "--no-backup", *QUICK, *ALONE).expect(0, "as before the adoption")
        old.wait_until_all_serve()
    assert load.acknowledged and not load.missing(old.hosts[0])
    old.is_as_before(static=False, added_flag=ADDED_FLAG)
    assert old.machines[0].shell(f"stat -L -c %U {layout.config_dir}").strip() == layout.owner
    assert not old.machines[0].shell("find /etc/systemd /var/lib /run -name 'zkprov-jars*' -o -name zkprov-start")
    old.zkprov("check", "--timeout", "20").expect(0, "in memory and on disk")


@pytest.mark.parametrize("layout", [CONFLUENT], ids=str)
def test_adopted_members_are_repaired_and_replaced(make_machines, tmp_path, layout):
    """Files of a Kafka broker stay where they are."""
    old = Years(make_machines, tmp_path, layout)

    def change(*command):
        old.change(*command, *QUICK).expect(0)
        old.zkprov("check", "--timeout", "20").expect(0, "in memory and on disk")

    def stop(number, then=""):
        old.machines[number - 1].shell(f"systemctl stop {layout.unit}\n{then}")
        wait_for(lambda: "DEGRADED" in old.zkprov("status").said, 120, "a quorum of the other two")

    with Load(old.hosts, per_s=20) as load:
        change("adopt", "--soak", "0s")
        assert "server.1=" in old.machines[0].shell(f"cat {layout.data_dir}.backups/*/config/zoo.cfg")
        stop(1)
        old.made.variables["host_vars"]["zk1"]["zkprov_election_port"] = 3999
        old.made.of(3)
        change("set-address", "zk1")
        stop(2, f"rm -r {layout.data_dir}/version-2")
        change("replace-node", "zk2", "--same-host", "--no-backup")
        old.made.variables.setdefault("zkprov_settings", {})["snapCount"] = 50000
        old.made.of(3)
        change("restart", "--config")
        old.zkprov("discover", "--timeout", "20").expect(0, "no wrong value")
        change("remove-node", "zk3", "--drain", "0s", "--override", "R4", "--reason", "a test")
    assert load.acknowledged and not any(load.missing(h) for h in old.hosts[:2])
    of_broker = f"{layout.config_dir}/server.properties"
    assert [files.get(of_broker) for files in old.seen()] == [files.get(of_broker) for files in old.files]
    assert layout.zoo_cfg not in old.seen()[2]


def kill_adoption(old: Years, events: Path, rng: random.Random) -> str:
    """Starts an adoption, and kills it at a random moment. Returns that moment in words."""
    kinds = ["act", "step.begun", "step.done"]
    moment = rng.randint(1, 15)
    delay_s = rng.uniform(0, 2)

    def has_come() -> bool:
        return sum(event["kind"] in kinds for event in events_in(events)) >= moment

    running = old.zkprov.start(*ADOPT, "--events", str(events))
    try:
        wait_for(lambda: has_come() or running.process.poll() is not None, 400, "that moment")
        time.sleep(delay_s)
    finally:
        running.signal(signal.SIGKILL)
        running.wait()
    return f"killed after event {moment} and {delay_s:.1f} s"


def test_an_adoption_that_is_killed_at_any_moment_is_resumed_and_reverted_without_a_lost_write(
    make_machines: MakeMachines, tmp_path: Path, rng: random.Random
) -> None:
    old = Years(make_machines, tmp_path, TARBALL, spares=1)
    members = old.hosts[:3]
    zkprov = old.zkprov
    with Ensemble(read_inventory(str(old.made.inventory)), timeout_s=20) as ensemble:
        # their names do not resolve here, and none may be asked a second time as an unknown host
        assert {facts.known_as for facts in ensemble.survey().servers} == {("inventory",)}
    with Load(members, per_s=20) as load, Sampler(SimpleNamespace(hosts=members)) as sampler:
        at = kill_adoption(old, tmp_path / "e.jsonl", rng)
        done = zkprov("resume", timeout_s=400)
        assert done.code == 0, (at, done)
        old.wait_until_all_serve()
        zkprov(*ADOPT, timeout_s=400).expect(0)
        assert old.running() == [old.adopted_release] * 3, at
        zkprov("check", "--timeout", "20").expect(0, "in memory and on disk")

        # before the adoption, each member had 0.0.0.0 in its own line
        old.change("add-node", "zk4", *QUICK).expect(0, "has the members {1,2,3,4}")
        old.change("remove-node", "zk4", "--no-backup", "--drain", "0s", *QUICK).expect(0, "has the members {1,2,3}")

        old.change("adopt", "--revert", "--no-backup", *QUICK).expect(0, "as before the adoption")
        old.wait_until_all_serve()
    sampler.one_leader()
    assert load.acknowledged and not any(load.missing(h) for h in members), at
    old.is_as_before(static=False)
    zkprov("check", "--timeout", "20").expect(0, "in memory and on disk")
    # the former folder belongs to root again, so a change of members would be lost
    why = "ZooKeeper cannot write its configuration next to zoo.cfg"
    zkprov("plan", "set-role", "zk3", "observer").expect(3, "R12", why, "zkprov adopt")


def release_without_server(folder: Path) -> dict[str, dict[str, str]]:
    empty = tarball(folder / "apache-zookeeper-3.9.7-bin.tar.gz")
    return {"3.9.7": {"archive": empty["zkprov_archive"], "sha512": empty["zkprov_archive_sha512"]}}


def test_a_release_without_a_server_is_refused_before_the_stop(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, DEBIAN, 1, known=("3.9.7",))
    pid = old.machines[0].shell("pgrep java")
    zkprov = old.made.of(1, zkprov_releases=release_without_server(tmp_path))
    zkprov(*ADOPT, *ALONE, timeout_s=400).expect(4, "fails in a trial start", "zookeeper.jar is damaged")
    assert old.machines[0].shell("pgrep java") == pid


def test_if_the_last_member_does_not_start_abort_reverts_all(make_machines: MakeMachines, tmp_path: Path) -> None:
    """The others have a dynamic configuration by then. It joins them with its former unit, and they can all return."""
    old = Years(make_machines, tmp_path, DEBIAN, known=("3.9.7",))
    leader = next(m.name for m, h in zip(old.machines, old.hosts, strict=True) if mode(h) == "leader")
    with Load(old.hosts, per_s=20) as load:
        old.made.variables["host_vars"][leader]["zkprov_releases"] = release_without_server(tmp_path)
        zkprov = old.made.of(3)
        adopt = (*ADOPT, "--accept", "next-start", "--step-timeout", "30")
        # the first plan cannot show the failed trial, because its run installs the jars
        pid = old.made.machines[leader].shell("pgrep java")
        zkprov(*adopt, timeout_s=600).expect(7, f"{leader} fails in a trial start", "abort, and repeat the change")
        assert old.made.machines[leader].shell("pgrep java") == pid
        zkprov("abort", timeout_s=400).expect(0, "as before the adoption")

        failed = zkprov(*adopt, timeout_s=600)
        failed.expect(7, f"{leader} is back on 3.8.0", "zkprov abort")
        old.wait_until_all_serve()
        assert sorted(old.running()) == ["3.8.0", "3.9.7", "3.9.7"]
        zkprov("abort", timeout_s=400).expect(0, "as before the adoption")
        old.wait_until_all_serve()
    assert load.acknowledged and not any(load.missing(h) for h in old.hosts)
    old.is_as_before(static=False)


def test_3_4_gets_another_release_first(make_machines: MakeMachines, tmp_path: Path) -> None:
    """It has no snapshot yet, and ignores the settings. So the members restart twice, by one plan."""
    old = Years(make_machines, tmp_path, OLDEST, known=("3.5.10",))
    with Load(old.hosts, per_s=20) as load, Sampler(SimpleNamespace(hosts=old.hosts)) as sampler:
        # a follower has a snapshot only if the first election has brought it one
        lacking = [m.name for m in old.machines if "snapshot." not in m.shell(f"ls {OLDEST.data_dir}/version-2")]
        done = old.zkprov(*ADOPT, timeout_s=600).expect(0, "zkprov can change the members")
        (named,) = set(re.findall(r"no snapshot yet on ([^:]+):", done.said))
        assert sorted(re.findall(r"zk\d", named)) == lacking
        assert len(re.findall(r"\d restart zk1 with", done.said)) == 2
    sampler.one_leader()
    assert load.acknowledged and not any(load.missing(h) for h in old.hosts)
    assert old.running() == ["3.5.10"] * 3
    for machine in old.machines:
        assert "snapshot.trust.empty" not in machine.shell(f"cat {OLDEST.config_dir}/zoo.cfg")
    checked = old.zkprov("check", "--timeout", "20").expect(0, "in memory and on disk")
    assert "not in 4lw.commands.whitelist" not in checked.said
    old.zkprov("adopt", "--revert", *QUICK).expect(3, "unknown whether 3.4.14 can read what 3.5.10 has written")
