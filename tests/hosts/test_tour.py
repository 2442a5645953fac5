"""The tours through the kinds of change, on systemd hosts over SSH."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.hosts.layouts import TARBALL, write
from tests.hosts.operator import QUICK, Operator
from tests.hosts.test_upgrade import sources
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real import tour
from tests.real.driver import live_config
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]


class HostsSite:
    """Bootstraps the first `members` machines, and leaves the others empty."""

    shortest_season = "40s"

    def __init__(self, operator: Operator, members: int) -> None:
        self._operator = operator
        operator.of(members)("bootstrap", *QUICK, timeout_s=300).expect(0)
        self.zkprov = operator.of(len(operator.machines))
        self._hosts = {host.name: host for host in operator.hosts()}

    def host(self, name: str) -> InventoryHost:
        return self._hosts[name]

    def stop(self, name: str) -> None:
        self.shell(name, f"systemctl stop {self.host(name).unit}")

    def start(self, name: str) -> None:
        self.shell(name, f"systemctl start {self.host(name).unit}")

    def shell(self, name: str, script: str) -> None:
        self._operator.machines[name].shell(script)

    def choose_another_election_port(self, name: str) -> int:
        port = 3999
        self._operator.of(len(self._hosts), host_vars={name: {"zkprov_election_port": port}})
        return port


def test_changes_of_members(operator: Callable[[int], Operator]) -> None:
    tour.change_members(HostsSite(operator(5), members=3))


def test_releases_and_emergencies(operator: Callable[[int], Operator]) -> None:
    made = operator(2)
    del made.variables["zkprov_archive"], made.variables["zkprov_archive_sha512"]
    made.variables |= {"zkprov_release": tour.FORMER, "zkprov_releases": sources(tour.FORMER, tour.LATEST)}
    tour.change_releases_and_repair(HostsSite(made, members=1))


@pytest.mark.always
@pytest.mark.changes("adopt", "repair", "revert", "leave")
def test_an_adoption_is_repaired_reverted_and_left(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, TARBALL, 1)
    (machine,) = old.machines
    static = machine.shell(f"cat {TARBALL.zoo_cfg}")
    old.change(*ADOPT, *tour.WITH_OUTAGE).expect(0, "zkprov can change the members")

    write(machine, TARBALL.zoo_cfg, static)
    machine.shell(f"systemctl restart {TARBALL.unit}")
    old.wait_until_all_serve()
    old.change(*ADOPT, *tour.WITH_OUTAGE).expect(0, "zoo.cfg is repaired")
    assert not live_config(*old.hosts).endswith("version=0")

    old.change("adopt", "--revert", "--no-backup", *QUICK, *tour.WITH_OUTAGE).expect(0, "as before the adoption")
    old.is_as_before(static=False)

    old.zkprov("leave", *QUICK, timeout_s=400).expect(0, "runs without zkprov")
    assert tour.kinds_of_runs(old.zkprov) >= {"adopt", "repair", "revert", "leave"}
