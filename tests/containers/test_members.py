"""Servers in containers are added, removed and replaced under load."""

from __future__ import annotations

import random

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.layouts import HOME, SERVER_UID, Compose, Layout, PodmanUnit
from tests.containers.site import QUICK, SHORT_PERIOD
from tests.real.driver import live_config, mode

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def test_a_server_is_added_and_removed_although_zkprov_is_killed(
    make_site: MakeSite, layout: type[Layout], rng: random.Random
) -> None:
    site = make_site([layout] * 4)
    zkprov = site.zkprov
    joiner = site.layouts["zk4"]
    joiner.machine.shell(f"rm -r {HOME}/conf; chown root: {HOME}/data")

    with site.under_load(["zk1", "zk2", "zk3", "zk4"]):
        site.kill_at("install, configure", "add-node", "zk4", *QUICK, after_s=rng.random() * 5)
        zkprov("resume", timeout_s=300).expect(0)
    assert site.voters("zk1") == ["zk1", "zk2", "zk3", "zk4"]
    assert set(joiner.machine.shell(f"stat -c %u {HOME}/conf {HOME}/conf/zoo.cfg {HOME}/data/myid").split()) == {
        str(SERVER_UID)
    }

    with site.under_load():
        site.kill_at("disable, stop", "remove-node", "zk4", *QUICK, after_s=rng.random() * 0.3)
        zkprov("resume", timeout_s=300).expect(0)
    assert site.voters("zk1") == ["zk1", "zk2", "zk3"]
    assert joiner.machine.shell(f"ls {HOME}/data.retired-4-*/version-2")

    # neither a restart policy nor the unit brings it back
    joiner.machine.reboot()
    joiner.machine.shell("systemctl is-system-running --wait || true")
    assert not joiner.is_running and not mode(site.host("zk4"))
    site.check_healthy()


def test_a_server_is_replaced(make_site: MakeSite) -> None:
    site = make_site([Compose, PodmanUnit, Compose, PodmanUnit])
    with site.under_load(["zk2", "zk3", "zk4"]):
        site.zkprov("replace-node", "zk1", "zk4", *QUICK, *SHORT_PERIOD, timeout_s=400).expect(0)
    assert site.voters("zk4") == ["zk2", "zk3", "zk4"]
    assert not site.layouts["zk1"].is_running

    # a new container keeps the members, although its definition names the former ones
    site.layouts["zk3"].define(EDITED="yes")
    site.zkprov("restart", "--only", "zk3", *QUICK, timeout_s=200).expect(0)
    assert site.voters("zk3") == ["zk2", "zk3", "zk4"]
    site.check_healthy()


def test_members_are_not_changed_where_a_new_container_would_forget_it(make_site: MakeSite) -> None:
    site = make_site([Compose, PodmanUnit, Compose, Compose], folders=("data", "datalog"))
    before = site.starts()
    config = live_config(site.host("zk1"))
    site.zkprov("add-node", "zk4", *QUICK).expect(3, ":/conf")
    site.zkprov("remove-node", "zk3", *QUICK).expect(3, ":/conf")
    assert site.starts() == before
    assert live_config(site.host("zk1")) == config

    # a restart needs no other members
    with site.under_load():
        site.zkprov("restart", *QUICK, timeout_s=300).expect(0)
    assert not any((member.machine.root / "etc/zookeeper").exists() for member in site.layouts.values())
    site.check_healthy()


def test_a_removal_that_could_not_be_finished_changes_nothing(make_site: MakeSite) -> None:
    site = make_site([Compose, PodmanUnit, Compose, Compose], members=4)
    machine = site.machines["zk4"]
    machine.shell(
        f"systemd-run --unit=attached --working-directory={HOME} docker-compose -f compose.yml up --no-deps zookeeper"
    )
    before = site.starts()

    site.zkprov("remove-node", "zk4", *QUICK).expect(4, "attached.service runs Compose in the foreground")
    assert site.voters("zk1") == ["zk1", "zk2", "zk3", "zk4"]
    assert site.starts() == before
