"""How many bytes of a backup are reported while it is copied."""

from __future__ import annotations

from pathlib import Path
from queue import SimpleQueue

import pytest

from tests.support.backed_up_ensemble import Here, make, room  # noqa: F401
from tests.support.pace import patient
from tests.support.surveys import healthy
from zkprov.engine.journal.events import Event
from zkprov.engine.journal.progress import Meters
from zkprov.hosts import backups
from zkprov.operations.backup import copy_progress

NAME = "20270115T080000Z-4f1c2a"


@pytest.fixture
def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Here:
    monkeypatch.setattr(copy_progress, "ASK_EVERY_S", 0.01)
    return Here(tmp_path, healthy(3), 3)


def test_reports_bytes_from_none_to_all(world: Here) -> None:
    host = world.host("zk1")
    events = SimpleQueue[Event]()
    with copy_progress.copy_progress([host], NAME, Meters.outside_run(events.put)):
        first, before = (events.get(timeout=patient(20)).evidence for _ in range(2))
        saved = backups.copy(host, NAME, "", data=True)
        while (after := events.get(timeout=patient(20)).evidence)["done"] != after["total"]:
            pass
    assert (first["phase"], first["host"], first["total"]) == ("copying the data", "zk1", None)
    assert (before["done"], before["unit"]) == (0, "bytes")
    data = [file for file in Path(host.host.backups).rglob("*") if file.name.startswith(("snapshot.", "log."))]
    assert 0 < after["total"] == sum(file.stat().st_size for file in data) <= saved.size  # type: ignore[operator]


def test_fetch_reports_its_bytes(world: Here, tmp_path: Path) -> None:
    made = make(world)
    sizes: list[int] = []
    (tmp_path / "here").mkdir()
    backups.fetch(world.host(made.data.host), made.name, tmp_path / "here", sizes.append)
    assert sizes == sorted(sizes) and len(sizes) > 1
    assert sizes[-1] == made.data.size
