"""Servers in containers are added, removed and replaced under load."""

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


def assert_removal_changes_nothing(site: Site, name: str, reason: str) -> None:
    before = site.starts()
    site.zkprov("remove-node", name, *QUICK).expect(4, reason)
    assert site.voters("zk1") == site.founders
    assert site.starts() == before


def assert_a_required_container_is_not_removed(site: Site, name: str) -> None:
    machine = site.machines[name]
    options = f"--name kafka --pod pod_zk --network host --label com.docker.compose.project=zk --requires {CONTAINER}"
    machine.shell(f"podman create {options} localhost/zookeeper:{NEW}", timeout_s=120)
    assert_removal_changes_nothing(site, name, "required by kafka")
    machine.shell("podman rm kafka")


def assert_a_container_with_compose_attached_is_not_removed(site: Site, name: str) -> None:
    machine = site.machines[name]
    compose = "docker-compose -f compose.yml up --no-deps zookeeper"
    machine.shell(f"systemd-run --unit=attached --working-directory={HOME} {compose}")
    assert_removal_changes_nothing(site, name, "attached.service runs Compose in the foreground")
    # after SIGTERM, Compose would stop the container
    machine.shell("systemctl kill --signal=KILL attached")


@pytest.mark.timeout(1500)
@pytest.mark.usefixtures("has_newer_programs")
def test_servers_of_other_programs_are_removed_replaced_and_added(make_site: MakeSite, rng: random.Random) -> None:
    site = make_site([ComposePlugin, PodmanCompose, Quadlet, Compose], members=4)
    assert_a_required_container_is_not_removed(site, "zk2")
    assert_a_container_with_compose_attached_is_not_removed(site, "zk4")

    site.zkprov("remove-node", "zk2", *QUICK, timeout_s=300).expect(0)
    assert_stays_removed(site, "zk2")

    with site.under_load(["zk1", "zk2", "zk4"]):
        site.zkprov("replace-node", "zk3", "zk2", *QUICK, *SHORT_PERIOD, timeout_s=400).expect(0)
    assert site.voters("zk4") == ["zk1", "zk2", "zk4"]
    assert_files_belong_to_the_server(site, "zk2")
    assert_stays_removed(site, "zk3")

    site.zkprov("add-node", "zk3", *QUICK, *SHORT_PERIOD, "--wait", timeout_s=300).expect(0)
    assert site.voters("zk4") == site.founders
    assert_files_belong_to_the_server(site, "zk3")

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
