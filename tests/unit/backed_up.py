"""An ensemble whose hosts are folders of this machine, to be backed up."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import msgspec
import pytest

from tests.unit.backups_made import Server
from tests.unit.facts_made import FakeSurvey, inventory
from zkprov.ensemble.clock import SYSTEM_CLOCK
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ids import SYSTEM_IDS
from zkprov.ensemble.tasks import THREADS
from zkprov.hosts.local.host import LocalHost
from zkprov.operations.backup.steps import make_backup
from zkprov.remote import backup as program

NOW = 1_800_000_000.0


class Here:
    """A world whose hosts are folders of this machine, and whose servers are made by hand."""

    clock, ids, tasks = SYSTEM_CLOCK, SYSTEM_IDS, THREADS

    def __init__(self, folder: Path, made: FakeSurvey, count: int) -> None:
        self.made = made
        self.stop = threading.Event()
        self.hooked: list[tuple[str, str]] = []
        self.inventory = inventory(count)
        hosts = []
        for host in self.inventory.hosts:
            Server(folder / host.name)
            places = {f"{kind}_dir": str(folder / host.name / kind) for kind in ("config", "data", "data_log")}
            hosts.append(msgspec.structs.replace(host, connection="local", **places))
        self.inventory = msgspec.structs.replace(self.inventory, hosts=tuple(hosts))

    def host(self, name: str) -> LocalHost:
        found = self.inventory.host(name)
        assert found is not None
        return LocalHost(found)

    def hooks(self, when: str, _phase: str, host: str, _run: str) -> None:
        self.hooked.append((when, host))

    def survey(self, names: Sequence[str], clients: bool) -> Any:
        assert not clients
        return SimpleNamespace(servers=[self.made.health().topology.survey.by_name(n) for n in names])


@pytest.fixture(autouse=True)
def room(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(program, "RESERVE", 0)


def make(world: Here, **more: Any) -> Any:
    return make_backup(cast(Ensemble, world), world.made.health(), by="op@host", now=NOW, **{"run": "4f1c2a", **more})
