"""Upgrades of containers under load: the operator names the image, and zkprov replaces one container at a time."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.layouts import Layout
from tests.containers.site import NEW, OLD, QUICK
from tests.images import build

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
UPGRADE = ("upgrade", "--to", NEW, *QUICK, "--soak", "1s")


def test_an_upgrade_checks_every_image_and_survives_a_kill(
    make_site: MakeSite, layout: type[Layout], rng: random.Random
) -> None:
    site = make_site([layout] * 3, release=OLD)
    zkprov = site.zkprov
    before = site.starts()
    zkprov(*UPGRADE).expect(3, f"not every member's image has {NEW}", f"localhost/zookeeper:{OLD}, which has {OLD}")

    # zk2 lacks the image, and cannot pull it
    image = build.zookeeper(NEW)
    site.name_image(image, load=False)
    site.layouts["zk1"].load(image)
    site.layouts["zk3"].load(image)
    zkprov(*UPGRADE, timeout_s=300).expect(4, f"zk2 lacks {image.name}", f"{layout.runtime} pull {image.name}")
    zkprov("abort", "--yes").expect(0)

    # its tag promises the new release, but it has the old one
    second = site.layouts["zk2"]
    second.machine.shell(f"{layout.runtime} tag localhost/zookeeper:{OLD} {image.name}")
    zkprov(*UPGRADE).expect(3, f"zk2: {second.source} names {image.name}, which has {OLD}")
    assert site.starts() == before

    second.load(image)
    with site.under_load():
        site.kill_at(f"switch to {NEW}", *UPGRADE, after_s=rng.random() * 2)
        zkprov("resume", timeout_s=400).expect(0, f"all run {NEW}")
    assert site.releases() == [NEW] * 3
    zkprov(*UPGRADE).expect(0, "nothing to do")
    zkprov("backup", "list").expect(0, OLD)
    site.check_healthy()


def test_a_container_that_fails_gets_its_former_image_back(
    make_site: MakeSite, layout: type[Layout], tmp_path: Path
) -> None:
    site = make_site([layout] * 3, release=OLD)
    script = tmp_path / "entry-point.sh"
    script.write_text("#!/bin/bash\necho 'this image is broken' >&2\nexit 1\n")
    site.name_image(build.zookeeper(NEW, entry_point=script, name=f"localhost/broken:{NEW}"))
    before = site.starts()

    with site.under_load():
        done = site.zkprov(*UPGRADE, "--step-timeout", "40", timeout_s=400)
        done.expect(4, f"is back on {OLD} and serves again", f"still names localhost/broken:{NEW}")
    assert site.releases() == [OLD] * 3
    assert sum(site.starts()[name] != started for name, started in before.items()) == 1

    # the rollback was for that run only
    site.name_image(build.zookeeper(NEW))
    site.zkprov(*UPGRADE, timeout_s=400).expect(0, f"all run {NEW}")
    site.check_healthy()
