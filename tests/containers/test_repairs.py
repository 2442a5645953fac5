"""Backups of servers in containers, and the commands that build or repair an ensemble."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.layouts import HOME, Compose, PodmanUnit
from tests.containers.site import NEW, QUICK, SHORT_PERIOD, Site
from tests.real.driver import client, mode, wait_for

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def modes(site: Site) -> list[str]:
    return sorted(map(mode, site.hosts()))


def test_a_backup_is_verified_in_a_container_and_restored(make_site: MakeSite, tmp_path: Path) -> None:
    site = make_site([Compose, PodmanUnit, Compose])
    zkprov = site.zkprov
    with client(*site.hosts()) as session:
        session.create("/before")
    for name in ("zk1", "zk2"):
        # only the image has Java
        site.machines[name].shell("rm /usr/bin/java")
        zkprov("backup", "create", "--data-of", name, timeout_s=200).expect(0)
        zkprov("backup", "verify", timeout_s=200).expect(0)
        saved = site.machines[name].shell(f"ls {HOME}/data.backups/*/config")
        assert "zoo.cfg\n" in saved and "zoo.cfg.dynamic." in saved
    zkprov("backup", "fetch", str(tmp_path / "fetched")).expect(0)
    site.check_nothing_is_left()

    with client(*site.hosts()) as session:
        session.create("/after")
    newest = max(site.machines["zk2"].shell(f"ls {HOME}/data.backups").split())
    zkprov("backup", "restore", newest, *QUICK, *SHORT_PERIOD, "--wait", timeout_s=500).expect(0)
    assert modes(site) == ["follower", "follower", "leader"]
    with client(*site.hosts()) as session:
        assert session.exists("/before") and not session.exists("/after")
    site.check_healthy()


def test_a_lost_quorum_is_rebuilt_from_the_last_disk(make_site: MakeSite) -> None:
    site = make_site([Compose, PodmanUnit, Compose])
    with client(site.host("zk1")) as session:
        session.create("/before")
    for name in ("zk2", "zk3"):
        site.layouts[name].stop()
        site.machines[name].shell(f"rm -r {HOME}/data/version-2 {HOME}/datalog/version-2")

    wiped = ("--wiped", "zk2=disk", "--wiped", "zk3=disk")
    site.zkprov("recover", *wiped, *QUICK, *SHORT_PERIOD, "--wait", timeout_s=600).expect(0)
    assert modes(site) == ["follower", "follower", "leader"]
    with client(site.host("zk3")) as session:
        assert session.exists("/before")
    site.check_healthy()


def bootstrap(site: Site) -> None:
    site.write_inventory(zkprov_release=NEW)("bootstrap", *QUICK).expect(4, "set quorumListenOnAllIPs: true")
    assert not any(site.starts().values())

    zkprov = site.write_inventory(zkprov_release=NEW, zkprov_settings={"quorumListenOnAllIPs": True})
    zkprov("bootstrap", *QUICK, timeout_s=400).expect(0, "has the members {1,2,3}")
    assert modes(site) == ["follower", "follower", "leader"]
    site.check_healthy()


def heal_a_member_that_serves_alone(site: Site) -> None:
    """zk3 has lost its files, and its new container has a list of only itself."""
    rogue = site.layouts["zk3"]
    all_servers = rogue.environment["ZOO_SERVERS"]
    rogue.stop()
    rogue.machine.shell(f"rm -r {HOME}/conf/* {HOME}/data/version-2 {HOME}/datalog/version-2")
    rogue.define(ZOO_SERVERS=all_servers.split()[2])
    rogue.start()
    wait_for(lambda: modes(site) == ["follower", "leader", "leader"], 120, "two leaders")
    with client(site.host("zk1")) as kept, client(site.host("zk3")) as lost:
        kept.create("/kept")
        lost.create("/lost")

    site.zkprov("heal", "--keep", "zk1", *QUICK, *SHORT_PERIOD, timeout_s=400).expect(0)
    assert modes(site) == ["follower", "follower", "leader"]
    with client(site.host("zk3")) as session:
        assert session.exists("/kept") and not session.exists("/lost")
    assert rogue.machine.shell(f"grep -rl /lost {HOME}/datalog.heal-*")
    site.check_healthy()


def test_an_ensemble_is_bootstrapped_and_healed(make_site: MakeSite) -> None:
    site = make_site([Compose, PodmanUnit, Compose], start=False)
    bootstrap(site)
    heal_a_member_that_serves_alone(site)
