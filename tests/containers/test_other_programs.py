"""Containers that Compose 2, podman-compose and a quadlet start."""

from __future__ import annotations

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.other_layouts import ComposePlugin, PodmanCompose, Quadlet
from tests.containers.site import NEW, OLD, QUICK
from tests.images import build

pytestmark = [pytest.mark.real, pytest.mark.timeout(900), pytest.mark.usefixtures("has_newer_programs")]
PROGRAMS = [ComposePlugin, PodmanCompose, Quadlet]


def test_they_are_discovered_upgraded_and_rebooted(make_site: MakeSite) -> None:
    site = make_site(PROGRAMS, release=OLD)
    zkprov = site.discover()
    assert not any(server["outdated"] for server in zkprov("status", "-o", "json").json["servers"])

    site.name_image(build.zookeeper(NEW))
    with site.under_load():
        zkprov("upgrade", "--to", NEW, *QUICK, "--soak", "1s", "--no-backup", timeout_s=400).expect(0, f"all run {NEW}")
        zkprov("restart", "--reboot", *QUICK, timeout_s=400).expect(0)
    assert site.releases() == [NEW] * 3
    site.check_healthy()
