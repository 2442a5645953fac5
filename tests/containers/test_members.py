"""Servers in containers are added and removed under load."""

from __future__ import annotations

import random

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.layouts import CONTAINER, HOME, SERVER_UID, Compose, PodmanUnit
from tests.containers.other_layouts import ComposePlugin, PodmanCompose, Quadlet
from tests.containers.site import NEW, QUICK, SHORT_PERIOD, Site
from tests.real.driver import live_config, mode

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def assert_files_belong_to_the_server(site: Site, name: str) -> None:
    owners = site.machines[name].shell(f"stat -c %u {HOME}/conf {HOME}/conf/zoo.cfg {HOME}/data/myid")
    assert set(owners.split()) == {str(SERVER_UID)}, name


def assert_stays_removed(site: Site, name: str) -> None:
    """Its data is kept, and neither a restart policy nor a unit brings it back."""
    machine = site.machines[name]
    assert machine.shell(f"ls {HOME}/data.retired-{name.removeprefix('zk')}-*/version-2")
    machine.reboot()
    machine.shell("systemctl is-system-running --wait || true")
    assert not site.layouts[name].is_running and not mode(site.host(name)), name


def remove_despite_a_kill(site: Site, name: str, rng: random.Random) -> None:
    site.kill_at("disable, stop", "remove-node", name, *QUICK, after_s=rng.random() * 0.3)
    site.zkprov("resume", "--lock-timeout", "2m", timeout_s=300).expect(0)


def test_a_server_is_added_and_removed_although_zkprov_is_killed(make_site: MakeSite, rng: random.Random) -> None:
    site = make_site([Compose, Compose, Compose, PodmanUnit])
    site.machines["zk4"].shell(f"rm -r {HOME}/conf; chown root: {HOME}/data")
    four = ["zk1", "zk2", "zk3", "zk4"]

    with site.under_load(four):
        site.kill_at("install, configure", "add-node", "zk4", *QUICK, after_s=rng.random() * 5)
        site.zkprov("resume", "--lock-timeout", "2m", timeout_s=300).expect(0)
    assert site.voters("zk1") == four
    assert_files_belong_to_the_server(site, "zk4")

    # a new container keeps the members, although its definition names the former ones
    site.layouts["zk1"].define(EDITED="yes")
    site.zkprov("restart", "--only", "zk1", *QUICK, timeout_s=200).expect(0)
    assert site.voters("zk1") == four

    with site.under_load():
        remove_despite_a_kill(site, "zk4", rng)
    assert site.voters("zk1") == ["zk1", "zk2", "zk3"]
    assert_stays_removed(site, "zk4")
    site.check_healthy()


def assert_removals_that_could_not_be_finished_change_nothing(site: Site) -> None:
    """Another container requires that of zk2, and a unit runs Compose in the foreground on zk4."""
    options = f"--name kafka --pod pod_zk --network host --label com.docker.compose.project=zk --requires {CONTAINER}"
    site.machines["zk2"].shell(f"podman create {options} localhost/zookeeper:{NEW}", timeout_s=120)
    site.machines["zk4"].shell(
        f"systemd-run --unit=attached --working-directory={HOME} docker-compose -f compose.yml up --no-deps zookeeper"
    )
    before = site.starts()

    site.zkprov("remove-node", "zk2", *QUICK).expect(4, "required by kafka")
    site.zkprov("remove-node", "zk4", *QUICK).expect(4, "attached.service runs Compose in the foreground")
    assert site.voters("zk1") == site.founders
    assert site.starts() == before

    site.machines["zk2"].shell("podman rm kafka")
    # after SIGTERM, Compose would stop the container
    site.machines["zk4"].shell("systemctl kill --signal=KILL attached")


@pytest.mark.usefixtures("has_newer_programs")
def test_servers_of_other_programs_are_removed_and_added_again(make_site: MakeSite, rng: random.Random) -> None:
    site = make_site([ComposePlugin, PodmanCompose, Quadlet, Compose], members=4)
    assert_removals_that_could_not_be_finished_change_nothing(site)

    for name in ("zk2", "zk3"):
        site.zkprov("remove-node", name, *QUICK, timeout_s=300).expect(0)
        assert_stays_removed(site, name)
        site.zkprov("add-node", name, *QUICK, *SHORT_PERIOD, "--wait", timeout_s=300).expect(0)
        assert_files_belong_to_the_server(site, name)
    assert site.voters("zk4") == site.founders

    # test_growing_a_project.py adds a server with Docker
    remaining = ["zk2", "zk3", "zk4"]
    with site.under_load(remaining):
        remove_despite_a_kill(site, "zk1", rng)
    assert site.voters("zk4") == remaining
    assert_stays_removed(site, "zk1")
    site.check_healthy()


def test_members_are_not_changed_where_a_new_container_would_forget_it(make_site: MakeSite) -> None:
    site = make_site([Compose, PodmanUnit, PodmanUnit, Compose], folders=("data", "datalog"))
    before = site.starts()
    config = live_config(site.host("zk1"))
    site.zkprov("add-node", "zk4", *QUICK).expect(3, ":/conf")
    site.zkprov("remove-node", "zk3", *QUICK).expect(3, ":/conf")
    assert site.starts() == before
    assert live_config(site.host("zk1")) == config

    # A restart needs no other members, not even that of the leader, whose unit makes a new container.
    (leader,) = set(site.founders) - set(site.followers())
    with site.under_load():
        site.zkprov("restart", "--only", leader, *QUICK, timeout_s=300).expect(0)
    assert not any((member.machine.root / "etc/zookeeper").exists() for member in site.layouts.values())
    site.check_healthy()
