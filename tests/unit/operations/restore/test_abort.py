"""`abort` ends a restore until it has begun to move data."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from tests.unit.facts_made import healthy
from tests.unit.operations.restore.test_plan import NAME, accepted, planned
from zkprov.engine.journal import Journal
from zkprov.engine.runner import Runner
from zkprov.ensemble.clock import SystemClock
from zkprov.model.errors import BusyError
from zkprov.model.recovery import UNFINISHED
from zkprov.operations.recover.abort import abort_recovery
from zkprov.operations.recover.steps import unfinished_recovery
from zkprov.operations.recover.unfinished import UnfinishedRecovery
from zkprov.operations.registry import HANDLERS

BEGUN = UnfinishedRecovery(accepted(planned(healthy(3))), "20260302T000000Z-restore-4f1c00", "you")
ENSEMBLE = BEGUN.recovery.ensemble


@pytest.fixture
def done() -> list[str]:
    """What was done to the hosts."""
    return []


@pytest.fixture
def runner(done: list[str], tmp_path: Path) -> Iterator[Runner]:
    def host(name: str) -> Any:
        return SimpleNamespace(
            fenced_by=lambda: BEGUN.recovery.run,
            unfence=lambda *_: done.append(f"unfence {name}"),
            backup=lambda act: done.append(f"{act} {name}"),
        )

    world: Any = SimpleNamespace(host=host)
    with contextlib.closing(Journal(tmp_path / "journal.db")) as journal:
        journal.keep(UNFINISHED, ENSEMBLE, msgspec.json.encode(BEGUN))
        yield Runner(world, journal, HANDLERS, who="you", clock=SystemClock(), stop=threading.Event(), readers=[])


def test_abort_releases_the_hosts_and_removes_the_copy(runner: Runner, done: list[str]) -> None:
    assert unfinished_recovery(runner.journal, ENSEMBLE) == BEGUN
    assert abort_recovery(runner, BEGUN).headline == "Aborted restore 4f1c00."
    assert {"unfence zk1", "unfence zk2", "unfence zk3", "drop_received zk1"} <= set(done)
    assert unfinished_recovery(runner.journal, ENSEMBLE) is None


def test_abort_is_refused_once_data_is_moved(runner: Runner, done: list[str]) -> None:
    with pytest.raises(BusyError, match="has moved data aside") as busy:
        abort_recovery(runner, msgspec.structs.replace(BEGUN, moving=True))
    assert f"zkprov backup restore {NAME}" in busy.value.remedy
    assert not done
