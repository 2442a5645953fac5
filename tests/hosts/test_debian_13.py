"""The main job on Debian 13, with its own package of ZooKeeper. That has no servlet API on its classpath."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.hosts.base import Missing, base
from tests.hosts.conftest import MakeMachines
from tests.hosts.layouts import DEBIAN
from tests.hosts.machines import Machines
from tests.hosts.operator import QUICK
from tests.hosts.test_adopted_start import ALONE
from tests.hosts.years import ADOPT, Years
from tests.real.driver import Load

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]

LAYOUT = DEBIAN._replace(name="Debian 13's packages", release="3.9.3")
JAVA_PACKAGE = "/root/java.deb"
# The machines reach no mirror.
KEEP_JAVA_PACKAGE = f'cp "$1"/var/cache/apt/archives/openjdk-*-jre-headless_*.deb "$1{JAVA_PACKAGE}"'


def debian_13() -> Path:
    return base(*LAYOUT.packages, codename="trixie", hook=KEEP_JAVA_PACKAGE)


class Debian13Machines(Machines):
    def _base(self) -> Path:
        return debian_13()


@pytest.fixture
def make_machines(tmp_path: Path) -> Iterator[MakeMachines]:
    try:
        debian_13()
    except Missing as problem:
        if os.environ.get("CI"):
            raise
        pytest.skip(str(problem))

    def make(count: int, *, packages: Sequence[str]) -> Machines:
        return ending.enter_context(Debian13Machines(tmp_path / "machines", count))

    with ExitStack() as ending:
        yield make


def update_java(old: Years) -> None:
    """Replaces the files of Java under the running servers, as a security update does."""
    for machine in old.machines[: old.size]:
        machine.shell(f"dpkg --install {JAVA_PACKAGE}", timeout_s=300)
        assert "(deleted)" in machine.shell("readlink /proc/$(pgrep -x java)/exe")


def test_java_is_updated_and_the_ensemble_grows(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, LAYOUT, 1, spares=1, known=(LAYOUT.release,))
    assert old.running() == [LAYOUT.release]

    with Load(old.hosts[:1], per_s=20) as load:
        update_java(old)
        old.zkprov("check", "--timeout", "20").expect(0, "1 of 1 members can start again")
        restarted = old.change("restart", *QUICK, *ALONE).expect(0)
        assert "cannot determine" not in restarted.said
        assert "(deleted)" not in old.machines[0].shell("readlink /proc/$(pgrep -x java)/exe")

        old.change(*ADOPT, *ALONE).expect(0, "zkprov can change the members")
        old.change("add-node", "zk2", *QUICK).expect(0, "has the members {1,2}")
    assert load.acknowledged and not any(load.missing(host) for host in old.hosts)
    old.zkprov("check", "--timeout", "20").expect(0, "2 of 2 members can start again")
