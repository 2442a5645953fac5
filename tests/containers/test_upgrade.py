"""Upgrades of containers under load: the operator names the image, and zkprov replaces one container at a time."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.layouts import Compose, PodmanUnit
from tests.containers.site import NEW, OLD, QUICK, Site
from tests.images import build

pytestmark = [pytest.mark.real, pytest.mark.timeout(1500)]
UPGRADE = ("upgrade", "--to", NEW, *QUICK, "--soak", "1s")


def assert_wrong_images_stop_no_server(site: Site) -> None:
    """Afterwards, all hosts have the new image."""
    zkprov = site.zkprov
    before = site.starts()
    zkprov(*UPGRADE).expect(3, f"not every member's image has {NEW}", f"localhost/zookeeper:{OLD}, which has {OLD}")

    image = build.zookeeper(NEW)
    site.name_image(image)
    for name in ("zk1", "zk2"):
        member = site.layouts[name]
        runtime = member.runtime

        # the host lacks the image, and cannot pull it
        member.machine.shell(f"{runtime} tag {image.name} localhost/hidden:1; {runtime} rmi {image.name}")
        done = zkprov(*UPGRADE, "--no-backup", timeout_s=300)
        done.expect(4, f"{name} lacks {image.name}", f"{runtime} pull {image.name}")
        zkprov("abort", "--yes").expect(0)

        # its tag promises the new release, but it has the old one
        member.machine.shell(f"{runtime} tag localhost/zookeeper:{OLD} {image.name}")
        zkprov(*UPGRADE).expect(3, f"{name}: {member.source} names {image.name}, which has {OLD}")
        member.machine.shell(f"{runtime} tag localhost/hidden:1 {image.name}; {runtime} rmi localhost/hidden:1")
    assert site.starts() == before


def assert_failed_containers_get_their_former_image_back(site: Site, folder: Path) -> None:
    """First the unit on zk1 is rolled back, and then a service of Compose. Afterwards, only zk1 runs the new release."""
    script = folder / "entry-point.sh"
    script.write_text("#!/bin/bash\necho 'this image is broken' >&2\nexit 1\n")
    site.name_image(build.zookeeper(NEW, entry_point=script, name=f"localhost/broken:{NEW}"))
    rolled_back = (f"is back on {OLD} and serves again", f"still names localhost/broken:{NEW}")
    before = site.starts()

    site.zkprov(*UPGRADE, "--step-timeout", "40", timeout_s=400).expect(4, *rolled_back)
    assert site.releases() == [OLD] * 3
    assert [name for name, started in site.starts().items() if started != before[name]] == ["zk1"]

    # the rollback was for that run only
    site.layouts["zk1"].define(build.zookeeper(NEW).name)
    site.zkprov(*UPGRADE, "--no-backup", "--step-timeout", "40", timeout_s=400).expect(7, *rolled_back)
    site.zkprov("abort", "--yes", timeout_s=300).expect(4, "Aborted", "no other member was downgraded")
    assert site.releases() == [NEW, OLD, OLD]
    assert sum(started != before[name] for name, started in site.starts().items()) == 2


def test_an_upgrade_survives_wrong_images_failed_containers_and_a_kill(
    make_site: MakeSite, rng: random.Random, tmp_path: Path
) -> None:
    """zk1 has the lowest id, so it is a follower, and is upgraded first."""
    site = make_site([PodmanUnit, Compose, Compose], release=OLD)
    zkprov = site.zkprov
    assert_wrong_images_stop_no_server(site)

    with site.under_load():
        assert_failed_containers_get_their_former_image_back(site, tmp_path)
        for name in ("zk2", "zk3"):
            site.layouts[name].define(build.zookeeper(NEW).name)
        site.kill_at(f"switch to {NEW}", *UPGRADE, "--no-backup", after_s=rng.random() * 2)
        zkprov("resume", "--lock-timeout", "2m", timeout_s=400).expect(0, f"all run {NEW}")
    assert site.releases() == [NEW] * 3
    zkprov(*UPGRADE).expect(0, "nothing to do")
    zkprov("backup", "list").expect(0, OLD)
    site.check_healthy()
