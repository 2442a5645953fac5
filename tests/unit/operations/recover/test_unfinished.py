"""An unfinished recovery never replaces newer data, and can be aborted until it has moved data."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from tests.unit.facts_made import FakeSurvey, disk_of, healthy, inventory, members
from tests.unit.operations.recover.test_plan import ALL_DEAD, FAR, FARTHER, lost, planned
from zkprov.engine.journal import Journal
from zkprov.engine.runner import Runner
from zkprov.ensemble.clock import SystemClock
from zkprov.model.backup import DataExtent
from zkprov.model.disk_facts import Disk
from zkprov.model.errors import BusyError, StaleError
from zkprov.model.recovery import UNFINISHED, Recovery
from zkprov.operations.recover import steps
from zkprov.operations.recover.abort import abort_recovery
from zkprov.operations.recover.steps import RecoverRun
from zkprov.operations.recover.unfinished import UnfinishedRecovery
from zkprov.operations.registry import HANDLERS
from zkprov.plan.run_state import State

RECOVERY = planned(lost(1, 2), {1: FAR, 2: FAR}, ALL_DEAD)
assert isinstance(RECOVERY, Recovery) and RECOVERY.host == "zk2"
BEGUN = UnfinishedRecovery(RECOVERY, "20260301T000000Z-recover-4f1c00", "you")
ZK1_MOVED = lost(2, wiped=(1,))
ZK2_IS_COPY = ZK1_MOVED.having(2, disk=disk_of(2, members((2,)), active=False))
ZK2_HALF_MOVED = ZK1_MOVED.having(2, disk=Disk(None, {}, has_data=True, active=False))


class Continued(Exception):
    """The recovery has got as far as its backups."""


class Scene:
    """The recovery `BEGUN` has fenced zk1 and zk2, and was interrupted."""

    def __init__(self, journal: Journal) -> None:
        self.journal, self.fenced = journal, {"zk1", "zk2"}
        journal.keep(UNFINISHED, BEGUN.recovery.ensemble, msgspec.json.encode(BEGUN))

    def runner(self, now: FakeSurvey, reached: DataExtent = FAR) -> Runner:
        def host(name: str) -> Any:
            return SimpleNamespace(
                fenced_by=lambda: BEGUN.recovery.run,
                fence=lambda *_: None,
                unfence=lambda *_: self.fenced.remove(name),
                backup=lambda _: msgspec.to_builtins(reached),
            )

        listed = inventory(5)
        world: Any = SimpleNamespace(
            inventory=listed, inventory_host=listed.host, survey=lambda **_: now.survey, host=host
        )
        return Runner(world, self.journal, HANDLERS, who="you", clock=SystemClock(), stop=threading.Event(), readers=[])

    @property
    def has_ended(self) -> bool:
        return not self.fenced and not self.journal.documents(UNFINISHED, BEGUN.recovery.ensemble)


@pytest.fixture
def scene(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[Scene]:
    def back_up(*_: object) -> None:
        raise Continued

    monkeypatch.setattr(steps, "replace_host", lambda *_: None)
    monkeypatch.setattr(RecoverRun, "_back_up", back_up)
    with contextlib.closing(Journal(tmp_path / "journal.db")) as journal:
        yield Scene(journal)


@pytest.mark.parametrize(
    ("now", "reached", "words"),
    [
        (healthy(5), FAR, "the ensemble serves again"),
        (lost(1, 2), FARTHER, "the disk of zk2 has changed"),
        (lost(1, 2, 3), FAR, "zk3 was confirmed as destroyed, but has data now"),
        (ZK1_MOVED, FARTHER, "the disk of zk2 has changed"),
    ],
)
def test_a_changed_ensemble_ends_the_recovery(scene: Scene, now: FakeSurvey, reached: DataExtent, words: str) -> None:
    with pytest.raises(StaleError, match=words) as stale:
        RecoverRun(scene.runner(now, reached), BEGUN, print).recover()
    assert scene.has_ended and ("on zk1, and moved its data to" in stale.value.remedy) is (now is ZK1_MOVED)


@pytest.mark.parametrize(
    ("now", "reached"),
    [(lost(1, 2), FAR), (ZK1_MOVED, FAR), (ZK2_IS_COPY, DataExtent()), (ZK2_HALF_MOVED, DataExtent())],
)
def test_its_own_changes_do_not_end_the_recovery(scene: Scene, now: FakeSurvey, reached: DataExtent) -> None:
    with pytest.raises(Continued):
        RecoverRun(scene.runner(now, reached), BEGUN, print).recover()


@pytest.mark.parametrize("now", [lost(1, 2), lost(1), healthy(5)])
def test_abort_ends_a_recovery_that_has_moved_nothing(scene: Scene, now: FakeSurvey) -> None:
    assert abort_recovery(scene.runner(now), BEGUN).state is State.ABORTED and scene.has_ended


@pytest.mark.parametrize(
    ("now", "options"),
    [(ZK1_MOVED, {}), (ZK2_IS_COPY, {}), (lost(1, 2), {"only": "other"}), (lost(1, 2), {"ledger_only": True})],
)
def test_abort_leaves_any_other_recovery(scene: Scene, now: FakeSurvey, options: dict[str, Any]) -> None:
    with pytest.raises(BusyError):
        abort_recovery(scene.runner(now), BEGUN, **options)
    assert scene.fenced == {"zk1", "zk2"}
