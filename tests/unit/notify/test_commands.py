"""`zkprov notify test`, and the notifications of a watch."""

from __future__ import annotations

import click
import pytest
from click.testing import CliRunner

from tests.support.advice import pairs_of
from tests.support.receivers import MESSAGE, wait_for
from tests.support.surveys import outage
from zkprov.cli import zkprov
from zkprov.cli.runs.monitoring_options import Outlets, notifying
from zkprov.cli.runs.notified_commands import from_any_folder
from zkprov.model.suggestion import RESUME, manual_step
from zkprov.notify import lane
from zkprov.notify.origin import this_machine
from zkprov.notify.receiver import Receiver
from zkprov.reports.status.document import status_document


def invoke(*words, **environment):
    return CliRunner().invoke(zkprov, words, env={"ZKPROV_NOTIFY": None, **environment})


def test_a_receiver_can_be_tested(hook):
    done = invoke("notify", "test", ZKPROV_NOTIFY=hook.url)
    assert (done.exit_code, done.stdout) == (0, "http://127.0.0.1/…: delivered\n")
    assert hook.heard[0]["why"] == "test"
    hook.status = 403
    done = invoke("notify", "test", hook.url)
    assert (done.exception.exit_code, done.stdout) == (4, "http://127.0.0.1/…: HTTP 403 Forbidden\n")
    assert "ZKPROV_NOTIFY is not set" in str(invoke("notify", "test").exception)


@pytest.mark.programs
def test_each_receiver_of_a_runbook_is_tested(hook, tmp_path):
    book = tmp_path / "r.yml"
    book.write_text("runbook: r\nnotify: {command: ['false']}\nsteps: [notify: {env: ZKPROV_NOTIFY}]")
    done = invoke("notify", "test", "--runbook", str(book), ZKPROV_NOTIFY=hook.url)
    assert done.stdout.splitlines() == ["false: exit code 1", "http://127.0.0.1/…: delivered"]
    assert done.exception.exit_code == 4


@pytest.mark.programs
def test_a_watch_sends_in_order_also_just_before_its_exit(tmp_path, monkeypatch):
    monkeypatch.setattr("zkprov.cli.runs.monitoring_options.AT_EXIT_S", 60.0)
    with pytest.raises(KeyboardInterrupt), notifying(Receiver(("tee", "-a", str(tmp_path / "told")))) as tell:
        tell(MESSAGE)
        tell(MESSAGE)
        raise KeyboardInterrupt
    assert (tmp_path / "told").read_bytes() == MESSAGE.body * 2


def test_a_watch_repeats_a_failed_notification(hook, monkeypatch, capsys):
    monkeypatch.setattr(lane, "FIRST_PAUSE_S", 0.01)
    hook.status = 503
    with notifying(Receiver(webhook=hook.url)) as tell:
        tell(MESSAGE)
        wait_for(lambda: hook.requests)
        hook.status = 200
        wait_for(lambda: hook.heard)
    assert "the notification failed; again in 0 s\n  HTTP 503 Service Unavailable\n" in capsys.readouterr().err


@pytest.mark.programs
def test_a_watch_does_not_wait_for_its_receiver_and_names_what_is_lost(monkeypatch, capsys):
    monkeypatch.setattr("zkprov.cli.runs.monitoring_options.AT_EXIT_S", 0.1)
    with notifying(Receiver(("sleep", "600"))) as tell:
        tell(MESSAGE)
    assert "warning: a notification was lost\n  a title\n" in capsys.readouterr().err


def test_a_password_in_the_option_is_warned_of(monkeypatch):
    monkeypatch.setattr("zkprov.cli.inspect.status._watcher", lambda _, **__: click.get_current_context().exit())
    address = "http://me:secret@127.0.0.1:1/"
    assert "set ZKPROV_NOTIFY instead" in invoke("status", "--watch", "--notify", address).stderr
    assert not invoke("status", "--watch", ZKPROV_NOTIFY=address).output


def test_the_commands_for_people_work_from_any_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ZKPROV_INVENTORY", "my hosts")
    monkeypatch.delenv("ZKPROV_ENSEMBLE", raising=False)
    prefix = f"cd {tmp_path} && ZKPROV_INVENTORY='my hosts' ZKPROV_JOURNAL=j.db "
    told = []
    with click.Context(zkprov, obj={"journal": "j.db"}):
        Outlets(None, told.append).notify_of_change(status_document(outage().health()), 0.0, this_machine())
        assert pairs_of(from_any_folder([RESUME])) == [(f"{prefix}zkprov resume", "")]
        assert from_any_folder([manual_step("zkprov follows no link")]) == (manual_step("zkprov follows no link"),)
    assert f"{prefix}zkprov heal --plan" in told[0].summary.lines


def test_a_value_of_set_without_a_name_is_not_shown():
    done = invoke("notify", "test", "--runbook", "r.yml", "--set", "https://hooks.example/secret")
    assert "write NAME=VALUE" in done.stderr and "secret" not in done.output
