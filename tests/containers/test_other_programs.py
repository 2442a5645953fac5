"""Containers that Compose 2, podman-compose and a quadlet start."""

from __future__ import annotations

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.layouts import CONTAINER, Compose
from tests.containers.other_layouts import ComposePlugin, PodmanCompose, Quadlet
from tests.containers.site import NEW, OLD, QUICK, SHORT_PERIOD
from tests.images import build

pytestmark = [pytest.mark.real, pytest.mark.timeout(900), pytest.mark.usefixtures("has_newer_programs")]
PROGRAMS = [ComposePlugin, PodmanCompose, Quadlet]


def test_they_are_discovered_upgraded_and_rebooted(make_site: MakeSite) -> None:
    site = make_site(PROGRAMS, release=OLD)
    zkprov = site.discover()
    assert not any(server["outdated"] for server in zkprov("status", "-o", "json").json["servers"])

    site.name_image(build.zookeeper(NEW))
    with site.under_load():
        zkprov("upgrade", "--to", NEW, *QUICK, "--soak", "1s", timeout_s=400).expect(0, f"all run {NEW}")
        zkprov("restart", "--reboot", *QUICK, timeout_s=400).expect(0)
    assert site.releases() == [NEW] * 3
    site.check_healthy()


def test_each_is_removed_and_added_again(make_site: MakeSite) -> None:
    site = make_site([*PROGRAMS, Compose], members=4)
    depending = site.machines["zk2"]
    options = f"--name kafka --pod pod_zk --network host --label com.docker.compose.project=zk --requires {CONTAINER}"
    depending.shell(f"podman create {options} localhost/zookeeper:{NEW}", timeout_s=120)
    site.zkprov("remove-node", "zk2", *QUICK).expect(4, "required by kafka")
    depending.shell("podman rm kafka")

    for name in site.founders[:3]:
        member = site.layouts[name]
        site.zkprov("remove-node", name, *QUICK, timeout_s=300).expect(0)
        member.machine.reboot()
        member.machine.shell("systemctl is-system-running --wait || true")
        assert not member.is_running, name
        site.zkprov("add-node", name, *QUICK, *SHORT_PERIOD, "--wait", timeout_s=300).expect(0)
    assert site.voters("zk4") == site.founders
    site.check_healthy()
