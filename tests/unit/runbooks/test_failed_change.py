"""A runbook whose step failed and left its change unfinished: only `--retry` continues it, and repeats nothing."""

from __future__ import annotations

import msgspec
import pytest
from click.testing import CliRunner

from tests.support.receivers import hook_fixture  # noqa: F401
from tests.unit.plan.test_time_window import ROLL
from tests.unit.runbooks.test_resumed import Stand, opens
from tests.unit.runbooks.test_runs import PASS, START, WINDOW, outcomes, steps
from zkprov.cli import zkprov as command
from zkprov.model.errors import StaleError
from zkprov.model.inventory.hosts import Inventory
from zkprov.plan.run_state import State as RunState
from zkprov.runbooks.record import Outcome, State
from zkprov.runbooks.select_run import UnfinishedChange, digest_of

pytestmark = pytest.mark.programs

TEXT = steps("{name: roll, restart: {playbooks: .}}", PASS, top=WINDOW)


@pytest.fixture
def stand(tmp_path):
    made = Stand(tmp_path)
    made.clock.at = opens(0)
    yield made
    made.records.journal.close()


def failed(stand, text=TEXT):
    stand.began(msgspec.structs.replace(ROLL, ensemble="kafka"), 2, state=RunState.STOPPED)
    book = stand.book(text)
    record = stand.record(book).with_step(0, outcome=Outcome.FAILED, began=START, plan=ROLL.id)
    ended = {"state": State.FAILED, "why": "roll: a hook failed", "window": opens(0)}
    stand.records.keep(msgspec.structs.replace(record, digest=digest_of(book), **ended))


def end_change(stand, state):
    stand.records.journal.finish(ROLL.id, state, START)
    return 0


@pytest.mark.parametrize("call", [{}, {"anew": True}, {"scheduled": True}])
def test_an_unfinished_change_prevents_a_new_run(stand, call):
    failed(stand)
    stand.clock.at = opens(1)
    with pytest.raises(UnfinishedChange, match=rf"step 1 \(roll\), and its change {ROLL.id} is unfinished") as caught:
        stand.go(TEXT, **call)
    _fix, retry, give_up = (suggestion.text for suggestion in caught.value.next)
    assert retry.endswith("runbook run r.yml -i hosts -E kafka --retry")
    assert give_up.endswith(f"abort {ROLL.id} -i hosts -E kafka --playbooks .")
    assert len(stand.records.all()) == 1 and not stand.called


def test_the_timer_is_silent_in_the_window_of_the_failure(stand):
    failed(stand)
    assert stand.go(TEXT, scheduled=True) is None


def test_an_edited_runbook_is_not_told_to_retry(stand):
    failed(stand)
    with pytest.raises(StaleError) as caught:
        stand.go(TEXT.replace("playbooks: .", "playbooks: ., settle: 1s"))
    assert f"resume {ROLL.id} -i hosts -E kafka --playbooks ." in caught.value.remedy


@pytest.mark.parametrize("text", [TEXT, TEXT.replace("name: roll", "name: roll, on_failure: continue")])
def test_retry_resumes_the_change(stand, text):
    failed(stand, text)
    stand.plays = [lambda: end_change(stand, RunState.DONE)]
    assert outcomes(stand.go(text, retry=True)) == ["done", "done"]
    assert [words[0] for words in stand.called] == ["resume"]


def test_retry_does_not_repeat_a_change_that_an_operator_has_finished(stand):
    failed(stand)
    end_change(stand, RunState.DONE)
    assert outcomes(stand.go(TEXT, retry=True)) == ["done", "done"]
    assert not stand.called


@pytest.mark.parametrize("retry", [True, False])
def test_an_aborted_change_is_planned_again(stand, retry):
    failed(stand)
    end_change(stand, RunState.ABORTED)
    stand.plays = [lambda: 0]
    assert stand.go(TEXT, retry=retry).state is State.DONE
    assert [words[0] for words in stand.called] == ["plan"]


def test_the_timer_notifies_once_and_fails(stand, hook, tmp_path, monkeypatch):
    hook.status = 200
    text = TEXT.replace(WINDOW, f"notify: {{webhook: '{hook.url}'}}\n{WINDOW}").replace(";COUNT=3", "")
    failed(stand, text)
    (tmp_path / "r.yml").write_text(text)
    stand.clock.at = opens(1)
    read = Inventory("kafka", "hosts", (), "")
    monkeypatch.setattr("zkprov.cli.runbook.command.inventory_for", lambda *_: read)
    monkeypatch.setattr("zkprov.cli.runbook.run.SystemClock", lambda: stand.clock)
    monkeypatch.setattr("signal.signal", lambda *_: None)
    words = ["--journal", str(stand.records.journal.path), "runbook", "run", str(tmp_path / "r.yml"), "--scheduled"]
    assert [CliRunner().invoke(command, words).exception.exit_code for _ in range(2)] == [5, 5]
    [told] = hook.heard
    assert told["why"] == "blocked" and told["next"][1].endswith("--retry    after that")
