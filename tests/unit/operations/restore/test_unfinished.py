"""A restore that has begun: when it continues, when it ends, and when another one replaces it."""

from __future__ import annotations

import contextlib
import threading
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock

import msgspec
import pytest

from tests.unit.facts_made import OTHERS, FakeSurvey, disk_of, healthy, host, inventory, members, serving
from tests.unit.operations.restore.test_plan import BACKUP, NAME, accepted, lost, planned, saved, wiped
from zkprov.engine.journal import Journal
from zkprov.engine.result import Result
from zkprov.engine.runner import Runner
from zkprov.ensemble.clock import SystemClock
from zkprov.ensemble.ids import SYSTEM_IDS
from zkprov.model.clients import Clients, client_lines
from zkprov.model.errors import BadInput, BusyError, NotHealthyError, StaleError
from zkprov.model.facts import Outcome
from zkprov.model.recovery import Recovery, TakenSettings
from zkprov.operations.recover import steps as recover_steps
from zkprov.operations.recover.confirmations import Attested
from zkprov.operations.recover.plan import Joins
from zkprov.operations.recover.record import recorded
from zkprov.operations.recover.steps import unfinished_recovery
from zkprov.operations.recover.unfinished import UnfinishedRecovery
from zkprov.operations.registry import HANDLERS
from zkprov.operations.restore import steps
from zkprov.operations.restore.first_host import lacking_notes, taken_by, with_taken
from zkprov.operations.restore.progress import without_dead
from zkprov.operations.restore.request import check_replaceable
from zkprov.operations.restore.source import is_other_source
from zkprov.plan.plan import Options
from zkprov.plan.run_state import State

ON_FIRST = saved(backup=msgspec.structs.replace(BACKUP, host="zk1"))
PLAN = accepted(planned(healthy(3), ON_FIRST))
STAGES = ("fenced", "moving", "moved", "restored")
EMPTY = lost(wiped=(1, 2, 3), of=3)


def begun_until(stage: str, plan: Recovery = PLAN) -> UnfinishedRecovery:
    reached: dict[str, Any] = dict.fromkeys(STAGES[: STAGES.index(stage) + 1], True)
    return UnfinishedRecovery(plan, "20260302T000000Z-restore-4f1c00", "you", **reached)


class Attempt(steps.RestoreRun):
    """An attempt on hosts that only record their calls. It sees the surveys in turn, and then the last one again."""

    def __init__(self, begun: UnfinishedRecovery, *surveys: FakeSurvey) -> None:
        self.hosts = {name: MagicMock(fence_file="/fence") for name in ("zk1", "zk2", "zk3")}
        for name, fake in self.hosts.items():
            fake.name = name
            fake.fenced_by.return_value = begun.recovery.run
            fake.is_active.return_value = fake.exists.return_value = False
            fake.backup.return_value = []
        seen, runner = list(surveys), MagicMock(stop=threading.Event(), clock=SystemClock())
        world = runner.ensemble
        world.host, world.inventory = self.hosts.get, inventory(3)
        world.inventory_host = lambda name: next(one for one in world.inventory.hosts if one.name == name)
        world.survey = world.whole_survey = lambda **_: (seen.pop(0) if seen[1:] else seen[0]).survey
        self.said: list[str] = []
        super().__init__(runner, begun, self.said.append)

    def checkpoint(self) -> None:
        pass

    def _first_files(self) -> dict[str, str]:
        return {"heap": self.ensemble.inventory_host("zk1").heap}

    def _write_ledger(self, hosts: dict[str, Any]) -> None:
        pass

    def ends_because(self, words: str) -> None:
        with pytest.raises(StaleError, match=words):
            self.recover()
        assert not any(fake.start.called or fake.stop.called or fake.set_aside.called for fake in self.hosts.values())


@pytest.fixture(autouse=True)
def leads_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(steps, "await_first_leader", lambda *_: None)


@pytest.mark.parametrize(
    ("stage", "now", "words"),
    [
        ("fenced", healthy(4), "members are now"),
        ("fenced", lost(1, 2, wiped=(3,), of=3), "zk3 is empty now"),
        ("moving", healthy(3), "serves again"),
        ("moving", lost(1, 2, 3, 4, of=4), "members are now"),
        ("moved", lost(2, wiped=(1, 3), of=3), "zk2 has data again"),
        ("restored", healthy(3).down(1, disk=True), "zk2 serves again"),
        ("restored", EMPTY.also(serving(4, members((4,)), 4)), "zk4 serves again"),
    ],
)
def test_ends_if_the_ensemble_has_changed(stage: str, now: FakeSurvey, words: str) -> None:
    Attempt(begun_until(stage), now).ends_because(words)


def test_looks_again_before_the_first_server_starts() -> None:
    attempt = Attempt(begun_until("moved"), EMPTY, healthy(3))
    attempt.ends_because("zk2 serves again")
    attempt.hosts["zk1"].disable.assert_called()


@pytest.mark.parametrize("stage", STAGES)
def test_ends_without_its_fence_or_if_a_dead_server_answers(stage: str) -> None:
    attempt = Attempt(begun_until(stage), EMPTY)
    attempt.hosts["zk2"].fenced_by.return_value = None
    attempt.ends_because("fence of zk2")
    plan = accepted(planned(healthy(3, leader=2).down(3), ON_FIRST, dead={"zk3": "burnt"}))
    Attempt(begun_until(stage, plan), EMPTY).ends_because("zk3 was confirmed as dead")


def test_ends_if_a_wiped_disk_is_back() -> None:
    plan = accepted(planned(lost(1, 2, wiped=(3,), of=3), ON_FIRST, wiped=wiped(3)))
    Attempt(begun_until("moving", plan), lost(1, 2, 3, of=3)).ends_because("confirmed as wiped")


def test_an_unrelated_server_does_not_end_it() -> None:
    other = serving(4, members((4, 8, 9)), 9, identity=OTHERS)
    plan = accepted(planned(healthy(3).also(other), ON_FIRST, hosts=4))
    attempt = Attempt(begun_until("moving", plan), EMPTY.also(other))
    attempt.recover()
    attempt.hosts["zk1"].start.assert_called()


def test_waits_for_a_server_that_does_not_say_whether_it_serves() -> None:
    with pytest.raises(NotHealthyError, match="does not say whether it serves"):
        Attempt(begun_until("fenced"), healthy(3).refusing(1, 2, 3)).recover()


def test_disables_a_server_without_folders() -> None:
    attempt = Attempt(begun_until("moving"), EMPTY)
    attempt.recover()
    assert all(fake.disable.called for fake in attempt.hosts.values())


def test_a_host_that_dies_while_data_is_moved_can_be_confirmed() -> None:
    begun, now = begun_until("moving"), lost(wiped=(1, 2), of=3)
    with pytest.raises(NotHealthyError) as stopped:
        Attempt(begun, now).recover()
    assert f"zkprov backup restore {NAME} --dead zk3=WHY" in stopped.value.remedy
    confirmed = without_dead(begun, now.survey, Attested({"zk3": "burnt"}))
    assert without_dead(confirmed, now.survey, Attested({"3": "burnt"})) == confirmed
    attempt = Attempt(confirmed, now)
    attempt.recover()
    assert attempt.hosts["zk1"].start.called and attempt.recovery.others == ("zk2",)


def test_needs_only_the_first_host_once_all_data_is_moved() -> None:
    attempt = Attempt(begun_until("moved"), lost(wiped=(1, 2), of=3))
    attempt.recover()
    assert attempt.hosts["zk1"].start.called and not attempt.hosts["zk3"].mock_calls
    assert attempt.unreachable == ("zk3",) and "rm /fence" in attempt.said[-1]


@pytest.mark.parametrize("attested", [Attested(dead={"zk2": "burnt"}), Attested(wiped={"zk2": "mkfs"})])
def test_rejects_a_confirmation_without_effect(attested: Attested) -> None:
    with pytest.raises(BadInput, match="zk2"):
        without_dead(begun_until("moving"), EMPTY.survey, attested)


def test_notices_another_source() -> None:
    assert not is_other_source(PLAN, NAME, None, "zk1")
    assert is_other_source(PLAN, "another", None, "")
    assert is_other_source(PLAN, NAME, Path("fetched"), "")
    assert is_other_source(PLAN, None, None, "zk2")


def test_another_backup_keeps_the_members_and_the_fences() -> None:
    earlier = begun_until("restored")
    not_loaded = EMPTY.having(1, disk=disk_of(1, members((1,), version=0x800000000), active=False))
    other = saved(members=members((1, 2), version=1))
    made = accepted(planned(not_loaded, other, replaces=earlier))
    assert (made.base, made.others, made.restored_from.epoch) == (PLAN.base, ("zk2", "zk3"), 7)
    first_dead = accepted(planned(EMPTY.having(1, disk=Outcome.TIMEOUT), replaces=earlier, dead={"zk1": "burnt"}))
    assert (first_dead.host, first_dead.run) == ("zk2", PLAN.run)


def test_is_not_replaced_while_a_server_serves() -> None:
    check_replaceable(begun_until("moved"), EMPTY.health(), {})
    for stage in ("fenced", "moved"):
        with pytest.raises(BusyError, match="serves"):
            check_replaceable(begun_until(stage), healthy(3).health(), {})


def test_the_replaced_restore_is_aborted_in_the_journal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    earlier = begun_until("moved")
    monkeypatch.setattr(steps.RestoreRun, "recover", MagicMock(side_effect=BusyError("stop here")))
    with contextlib.closing(Journal(tmp_path / "journal.db")) as journal:
        world = MagicMock(inventory=inventory(3))
        runner = Runner(world, journal, HANDLERS, who="you", clock=SystemClock(), stop=threading.Event(), readers=[])
        with recorded(runner, earlier.id, PLAN, Options()):
            steps.RestoreRun(runner, earlier, print)._record()
        replacement = accepted(planned(EMPTY, replaces=earlier))
        with contextlib.closing(runner), pytest.raises(BusyError, match="stop here"):
            steps.restore(runner, replacement, Options(), print)
        record, now = journal.get_run(earlier.id), unfinished_recovery(journal, PLAN.ensemble)
    assert record and record.state is State.ABORTED
    assert now and now.recovery == replacement


def test_continues_with_the_stored_settings() -> None:
    restore = msgspec.structs.replace(PLAN.restored_from, taken=TakenSettings(heap="7g"))
    attempt = Attempt(begun_until("moved", msgspec.structs.replace(PLAN, restore=restore)), EMPTY)
    attempt.recover()
    assert attempt.hosts["zk1"].configure.call_args.args[0] == {"heap": "7g"}


def test_stores_no_value_that_may_be_secret() -> None:
    flags, settings = ("-Djute.maxbuffer=4000000",), {"tickTime": "3000"}
    completed = host(1, heap="7g", jvm_flags=(*flags, "-Dour.word=s3cr3t"), settings=settings | {"our.word": "s3cr3t"})
    taken = taken_by(completed, host(1))
    assert b"s3cr3t" not in msgspec.json.encode(taken)
    continued = with_taken(host(1), taken)
    assert continued == host(1, heap="7g", jvm_flags=flags, settings=settings)
    assert "will lack our.word, -Dour.word" in lacking_notes(continued, taken)[0]
    assert with_taken(completed, taken) == completed and not lacking_notes(completed, taken)


def test_advises_no_connect_string_while_voters_are_to_come(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recover_steps, "hosts_to_add", lambda _: ("zk2", "zk3"))
    monkeypatch.setattr(recover_steps, "_plan_to_add", MagicMock())
    monkeypatch.setattr(recover_steps, "clients_after", lambda *_: Clients(members_changed=True, connect_string="a,b"))
    runner = MagicMock(apply=lambda _: Result("4f1c00", State.DONE, 0, "Done"))
    result = recover_steps.add_others(runner, Joins(("zk2",), (), ("zk3",)), Options())
    assert result and result.clients and "connect" not in dict(client_lines(result.clients))


def test_two_restores_with_the_same_first_server_have_different_fences() -> None:
    runner = MagicMock(clock=SystemClock(), ensemble=MagicMock(ids=SYSTEM_IDS))
    assert len({steps._begin(runner, PLAN, Options()).recovery.run for _ in range(3)}) > 1
