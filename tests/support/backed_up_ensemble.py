"""An ensemble whose hosts are folders of this machine, to be backed up."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec
import pytest

from tests.support.backups import Server, log
from tests.support.fake_ensemble import FakeMachines, FixedServers, inventory_of
from tests.support.surveys import ZXID, FakeSurvey, inventory
from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts.local.host import LocalHost
from zkprov.operations.backup.steps import make_backup
from zkprov.remote.backup import actions as program

NOW = 1_800_000_000.0


class Here(Ensemble):
    """Its hosts are folders of this machine, and each survey finds `made`. `hooked`: the hooks that ran."""

    def __init__(self, folder: Path, made: FakeSurvey, count: int) -> None:
        hosts = []
        for host in inventory(count).hosts:
            server = Server(folder / host.name)
            server.snapshot(f"snapshot.{ZXID - 1:x}")
            server.log(f"log.{ZXID:x}", log(ZXID))
            places = {f"{kind}_dir": str(folder / host.name / kind) for kind in ("config", "data", "data_log")}
            hosts.append(msgspec.structs.replace(host, **places))
        machines = FakeMachines(lambda host: LocalHost(host, self), hooks=("before-backup", "after-backup"))
        super().__init__(inventory_of(*hosts), servers=FixedServers(made.survey), machines=machines)
        self.made = made
        self.hooked = machines.hooked

    def hooks(self, when: str, phase: str, host: str, run: str) -> bool:
        """Its hosts call this for their hooks."""
        return self.hosts.run_hooks(when, phase, host, run)


@pytest.fixture(autouse=True)
def room(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(program, "RESERVE", 0)


def make(world: Here, **more: Any) -> Any:
    return make_backup(world, world.made.health(), by="op@host", now=NOW, **{"run": "4f1c2a", **more})
