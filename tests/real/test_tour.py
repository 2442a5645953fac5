"""The tours through the kinds of change, in a lab."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from tests.real import tour
from tests.real.conftest import MakeLab
from tests.real.driver import Zkprov, edited_inventory
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.always, pytest.mark.timeout(300), pytest.mark.main_changes]


class LabSite:
    shortest_season = "1s"

    def __init__(self, lab: Lab, folder: Path) -> None:
        self._lab = lab
        self._folder = folder
        self.zkprov = Zkprov(lab, folder / "runs")

    def host(self, name: str) -> InventoryHost:
        return next(host for host in self._lab.hosts if host.name == name)

    def stop(self, name: str) -> None:
        LocalHost(self.host(name)).service.stop(5)

    def start(self, name: str) -> None:
        LocalHost(self.host(name)).service.start()

    def shell(self, name: str, script: str) -> None:
        subprocess.run(["sh", "-ec", script], check=True)

    def choose_another_election_port(self, name: str) -> int:
        port = self.host(name).secure_client_port  # a lab without TLS does not use it
        moved = self._folder / "moved.yml"
        self.zkprov.inventory = edited_inventory(self._lab, moved, name, zkprov_election_port=port)
        return port


@pytest.mark.changes(*tour.OF_MEMBERS)
def test_changes_of_members(make_lab: MakeLab, tmp_path: Path) -> None:
    tour.change_members(LabSite(make_lab(3, spares=2), tmp_path))


@pytest.mark.changes(*tour.OF_RELEASES_AND_EMERGENCIES)
def test_releases_and_emergencies(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(1, spares=1, release=tour.FORMER, also=[tour.LATEST])
    tour.change_releases_and_repair(LabSite(lab, tmp_path))
