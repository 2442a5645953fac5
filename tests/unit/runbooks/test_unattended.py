"""A runbook at night: its notifications outlive a receiver that is down, and what keeps it from running is notified."""

from __future__ import annotations

import contextlib
import json
import os
import shlex
import subprocess
import sys
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from tests.support.advice import pairs_of
from tests.support.pace import patient
from tests.support.receivers import hook_fixture, wait_for  # noqa: F401
from tests.unit.runbooks.test_resumed import Stand, opens
from tests.unit.runbooks.test_runs import FAIL, PASS, START, WINDOW, Hand, steps
from zkprov.cli import zkprov as command
from zkprov.cli.runbook.verbs import verbs
from zkprov.model.errors import BadInput, StaleError
from zkprov.model.inventory.hosts import Inventory
from zkprov.notify.message import Level
from zkprov.notify.receiver import Receiver
from zkprov.runbooks.document import runbook
from zkprov.runbooks.notification import message_of
from zkprov.runbooks.notify import REMIND_S, TimerCall
from zkprov.runbooks.outbox import JournalOutbox, unsent
from zkprov.runbooks.record import State
from zkprov.runbooks.sealed_receiver import key_path, seal
from zkprov.runbooks.select_run import changed_since
from zkprov.runbooks.yaml_reader import parse
from zkprov.stored.advice import read_suggestion


@pytest.fixture
def stand(tmp_path, monkeypatch):
    # The clock jumps to 2 s before the end of the process. These would be real seconds for the last attempt.
    monkeypatch.setattr("zkprov.notify.lane.SHORTEST_ATTEMPT_S", patient(20))
    made = Stand(tmp_path)
    made.clock.at = opens(0)
    yield made
    made.records.journal.close()


@pytest.mark.programs
def test_a_failed_night_is_notified_once_the_receiver_is_back(stand, hook):
    hook.status = 500
    ended = stand.go(steps(FAIL, top=f"notify: {{webhook: '{hook.url}'}}\n" + WINDOW), scheduled=True)
    assert ended is not None and ended.state is State.FAILED and len(hook.requests) > 1, "it is tried again at once"
    assert "warning: 1 notification not delivered" in stand.said and "  HTTP 500 Internal Server Error" in stand.said
    assert not any("secret" in s for s in stand.said)
    call = TimerCall(Path("other.yml"), stand.clock, stand.said.append)
    call.send_unsent(stand.records)
    assert not hook.heard and len(unsent(stand.records.journal)) == 1
    hook.status = 200
    call.send_unsent(stand.records)
    call.send_unsent(stand.records)
    [told] = hook.heard
    assert told["why"] == "ended" and told["runbook"]["state"] == "failed" and "fails: exit code 3" in told["headline"]


@pytest.mark.programs
def test_a_receiver_that_is_corrected_gets_what_the_wrong_one_did_not_take(stand, hook):
    def text(url):
        return steps(PASS, top=f"notify: {{webhook: '{url}'}}\n" + WINDOW)

    stand.go(text("http://127.0.0.1:1/"), scheduled=True)
    hook.status, stand.clock.at = 200, opens(1)
    stand.go(text(hook.url), scheduled=True)
    assert len(hook.heard) == 2, stand.said


def on_disk(stand):
    return b"".join(path.read_bytes() for path in stand.folder.rglob("*") if path.is_file())


@pytest.mark.parametrize("key", ["webhook: '{url}'", "env: ZKPROV_NOTIFY"])
def test_no_address_is_stored_or_shown_in_clear(stand, hook, monkeypatch, key):
    hook.status, url = 503, hook.url.replace("//", "//me:secret-password@")
    monkeypatch.setenv("ZKPROV_NOTIFY", url)
    notify = f"notify: {{{key.format(url=url)}}}"
    text = steps(notify, top=f"{notify}\n{WINDOW}")
    stand.go(text, scheduled=True)
    call = TimerCall(Path("r.yml"), stand.clock, stand.said.append)
    call.book = stand.book(text)
    call.note_start(stand.records)
    assert len(unsent(stand.records.journal)) == 2
    assert b"secret-" not in on_disk(stand) and "secret-" not in "".join(stand.said)
    assert key_path(stand.records.journal.path).stat().st_mode & 0o777 == 0o600
    hook.status = 200
    monkeypatch.delenv("ZKPROV_NOTIFY")
    call.send_unsent(stand.records)
    assert [told["why"] for told in hook.heard] == ["notify", "ended"]


@pytest.mark.parametrize("notify", ["{webhook:https://h/secret}", "{service: 'slack:/secret'}", "https://h/secret"])
def test_a_mistyped_receiver_is_reported_without_its_address(stand, notify):
    with pytest.raises(BadInput) as wrong:
        stand.book(steps(f"notify: {notify}", top=f"notify: {notify}\n"))
    assert len(wrong.value.each) >= 2 and "secret" not in str(wrong.value)


def test_an_address_in_a_parameter_is_not_repeated_in_a_remedy(stand):
    text = steps(PASS, top="parameters: {hook: , to: }\nnotify: {webhook: '{{ hook }}'}\n")
    given = {"hook": "https://hooks.example/secret", "to": "3.9.5"}
    runner = stand.runner(steps(PASS))
    runner.book = runbook(parse(text, "r.yml"), verbs(), datetime.now(UTC), given)
    changed = changed_since(runner, Path("r.yml"), stand.record(runner.book))
    assert "--set hook=VALUE --set to=3.9.5" in changed.remedy


def test_what_an_earlier_release_stored_is_still_used(stand, hook):
    journal = stand.records.journal
    to = {"command": [], "webhook": hook.url}
    body = '{"why":"ended", "of":"an earlier release"}'
    waiting = {"key": "1", "at": stand.clock.at, "to": to, "body": body, "owner": ""}
    journal.keep("notification", "1", json.dumps(waiting).encode())
    timer = {"notify": to, "runbook": "r", "ensemble": "kafka", "inventory": "hosts", "said": "", "at": 0.0}
    journal.keep("scheduled", str(Path("r.yml").absolute()), json.dumps(timer).encode())
    TimerCall(Path("r.yml"), stand.clock, stand.said.append).notify_blocked(stand.records, BadInput("not YAML"))
    assert hook.requests[0].body == body.encode() and hook.heard[1]["why"] == "blocked"
    assert not unsent(journal) and b"secret" not in journal.documents("scheduled")[0]


@pytest.mark.programs
def test_after_the_key_is_lost_the_runbook_names_the_receiver_again(stand, hook):
    hook.status, text = 503, steps(PASS, top=f"notify: {{webhook: '{hook.url}'}}\n")
    stand.go(text)
    key_path(stand.records.journal.path).unlink()
    hook.status = 200
    TimerCall(Path("r.yml"), stand.clock, stand.said.append).send_unsent(stand.records)
    assert "  its stored address cannot be decrypted" in stand.said
    stand.clock.at += 60
    stand.go(text)
    assert len(hook.heard) == 2


def test_without_the_key_a_blocked_timer_warns_and_notifies_once_the_key_is_back(stand, hook):
    first = TimerCall(Path("r.yml"), stand.clock, stand.said.append)
    first.book = stand.book(steps(PASS, top=f"notify: {{webhook: '{hook.url}'}}\n"))
    first.note_start(stand.records)
    key = key_path(stand.records.journal.path)
    moved = key.rename(stand.folder / "moved")
    later = TimerCall(Path("r.yml"), stand.clock, stand.said.append)
    assert later.notify_blocked(stand.records, BadInput("not YAML"))
    assert f"  restore {key}" in stand.said
    moved.rename(key)
    later.notify_blocked(stand.records, BadInput("not YAML"))
    assert [told["why"] for told in hook.heard] == ["blocked"]


@pytest.mark.parametrize("other_process", ["goes on", "ends", "sends to another receiver"])
def test_a_notify_step_waits_for_another_process_that_sends(stand, hook, other_process):
    to = Receiver(("true",)) if other_process == "sends to another receiver" else Receiver(webhook=hook.url)
    seal(to, stand.records.journal.path)
    with contextlib.ExitStack() as lock:
        lock.enter_context(JournalOutbox(stand.records.journal, print).exclusive(to))
        if other_process == "ends":
            stand.clock.at_each_wait.append(lambda _: lock.close())
        [step] = stand.go(steps(f"notify: {{webhook: '{hook.url}'}}")).steps
    if other_process == "goes on":
        assert "another zkprov is sending" in step.said and not hook.heard
    else:
        assert not step.said and hook.heard


@pytest.mark.parametrize("word", ["'a\u00a0b'", '"a\u00a0b"', "a\u00a0b", "|-\n          a\u00a0b"])
def test_a_no_break_space_in_a_value_of_a_valid_runbook_stays(stand, word):
    book = stand.book(steps(f"probe:\n      command:\n        - echo\n        - {word}"))
    assert book.steps[0].values["command"] == ["echo", "a\u00a0b"]


def test_a_no_break_space_in_a_quoted_name_is_named(stand):
    with pytest.raises(BadInput, match="the name has a no-break space"):
        stand.book(steps("{name: 'a\u00a0b', check: {}}"))


@pytest.mark.programs
def test_a_notification_that_cannot_be_stored_is_sent(stand, hook, monkeypatch):
    keep = stand.records.journal.keep

    def full(kind, *more):
        if kind == "notification":
            raise BadInput("the disk is full")
        keep(kind, *more)

    monkeypatch.setattr(stand.records.journal, "keep", full)
    stand.go(steps(PASS, top=f"notify: {{webhook: '{hook.url}'}}\n"))
    assert len(hook.heard) == 1 and "  the disk is full" in stand.said


@pytest.mark.programs
@pytest.mark.parametrize(
    "waits", ["approve: {within: 1m}", "wait: {for: 1m}", "{probe: {command: ['true']}, takes: 59m}"]
)
def test_a_failed_notification_is_sent_again_in_each_wait(stand, hook, waits):
    """The last of these waits for the next window."""

    def receiver_returns(clock):
        clock.at_each_wait.clear()
        assert stand.records.all()[0].ended is None, "the runbook is still waiting"
        hook.status = 200
        clock.at += 5
        wait_for(lambda: hook.heard)

    hook.status = 503
    stand.clock.at += 600
    stand.clock.at_each_wait.append(receiver_returns)
    stand.run(steps(f"notify: {{webhook: '{hook.url}'}}", waits, top=WINDOW), waits=True)
    assert hook.requests[0].status == 503 and len(hook.heard) == 1


@pytest.mark.programs
def test_the_request_for_approval_is_sent_again_and_its_command_works_from_any_folder(stand, hook, tmp_path):
    """Neither the runbook nor the inventory is a file here: they may need parameters, or the password of a vault."""

    def operator_answers(clock):
        clock.at_each_wait.clear()
        wait_for(lambda: any("the notification failed" in line for line in stand.said))
        hook.status = 200
        clock.at += 5
        wait_for(lambda: hook.heard)
        words = shlex.split(hook.heard[0]["next"][0])
        assert f"   {shlex.join(words)}" in stand.said
        subprocess.run([sys.executable, "-m", *words], cwd=tmp_path, check=True)
        assert (
            CliRunner().invoke(command, ["other" if word == "go" else word for word in words[1:]]).exception.exit_code
            == 2
        )

    hook.status, stand.clock.at = 503, time.time()
    stand.clock.at_each_wait.append(operator_answers)
    ended = stand.go(steps("{name: go, approve: {within: 1h}}", top=f"notify: {{webhook: '{hook.url}'}}\n"))
    assert ended.state is State.DONE


def test_a_step_that_waits_for_approval_is_notified(stand, hook):
    hook.status = 200
    text = steps("{name: go, approve: {message: 'sure?', within: 1m}}", top=f"notify: {{webhook: '{hook.url}'}}\n")
    stand.go(text)
    asked, ended = hook.heard
    assert (asked["why"], ended["why"]) == ("approval", "ended") and "go waits for approval: sure?" in asked["headline"]
    journal = stand.records.journal.path
    file = Path("r.yml").absolute()
    ids = f"--run {asked['runbook']['id']} --request {asked['runbook']['steps'][0]['request']['id']}"
    assert asked["next"][0] == f"zkprov --journal {journal} runbook approve {file} go {ids}"
    summaries = [message_of(request.body).summary for request in hook.requests]
    assert [(s.level, s.opens) for s in summaries] == [(Level.WARNING, "approval"), (Level.FAILURE, "failed")]
    assert asked["next"][0] in summaries[0].lines and "approval" in summaries[1].closes


class TestBlocked:
    """What keeps it from running."""

    def call(self, stand, notify):
        made = TimerCall(Path("r.yml"), stand.clock, stand.said.append)
        if notify is not None:
            made.book = msgspec.structs.replace(stand.book(steps(PASS, top=WINDOW)), notify=notify, ensemble="kafka")
        return made

    def test_a_problem_is_notified_once_a_night_and_again_if_it_returns(self, stand, hook):
        hook.status, to = 200, Receiver((), hook.url)
        wrong = StaleError("changed", remedy="one\ntwo")
        assert self.call(stand, to).notify_blocked(stand.records, wrong)
        assert not self.call(stand, to).notify_blocked(stand.records, wrong)
        stand.clock.at += REMIND_S
        assert self.call(stand, to).notify_blocked(stand.records, wrong)
        self.call(stand, to).note_start(stand.records)
        assert self.call(stand, to).notify_blocked(stand.records, wrong)
        assert [t["why"] for t in hook.heard] == ["blocked"] * 3 and hook.heard[0]["next"] == ["one", "two"]
        assert hook.heard[0]["runbook"]["exit_code"] == 6

    def test_an_unreadable_file_is_notified_to_its_stored_receiver(self, stand, hook):
        hook.status = 200
        self.call(stand, Receiver((), hook.url)).note_start(stand.records)
        self.call(stand, None).notify_blocked(stand.records, BadInput("not YAML"))
        assert hook.heard[0]["runbook"]["runbook"] == "r" and "not YAML" in hook.heard[0]["headline"]

    def test_without_a_journal_a_problem_is_notified_in_the_first_minutes_of_an_hour(self, stand, hook):
        hook.status, to = 200, Receiver((), hook.url)
        for minutes in (1, 6, 61):
            stand.clock.__class__ = Hand
            stand.clock.at = START + 60 * minutes
            self.call(stand, to).blocked_without_journal(BadInput("the disk is full"))
        assert len(hook.heard) == 2


def test_the_timer_notifies_of_an_inventory_that_cannot_be_read(tmp_path, hook, monkeypatch):
    hook.status = 200
    book = tmp_path / "r.yml"
    journal = str(tmp_path / "journal.db")
    book.write_text(steps(PASS, top=f"notify: {{webhook: '{hook.url}'}}\n" + WINDOW.replace(";COUNT=3", "")))
    words = ["--journal", journal, "runbook", "run", str(book), "-i", str(tmp_path / "none.yml"), "--scheduled"]
    for _ in range(2):
        assert CliRunner().invoke(command, words).exception.exit_code == 2
    assert [t["why"] for t in hook.heard] == ["blocked"]


@pytest.mark.programs
@pytest.mark.parametrize("options", [("--yes",), ("--dry-run",)])
def test_a_run_warns_of_a_hook_that_no_step_runs(tmp_path, monkeypatch, options):
    monkeypatch.chdir(tmp_path)
    Path("hooks").mkdir()
    Path("hooks/before-reboot.yml").touch()
    Path("r.yml").write_text(steps("restart: {playbooks: hooks}"))
    monkeypatch.setattr("zkprov.cli.runbook.command.inventory_for", lambda *_: Inventory("kafka", "/hosts", (), ""))
    monkeypatch.setattr("signal.signal", lambda *_: None)
    done = CliRunner().invoke(command, ["--journal", "journal.db", "runbook", "run", "r.yml", *options])
    assert "warning: r.yml: will not run from hooks: before-reboot.yml" in done.stderr


def test_the_timer_notifies_by_day_once_and_does_not_fail(stand, hook, tmp_path, monkeypatch):
    hook.status = 200
    opens_at = datetime.now(UTC) + timedelta(days=9)
    window = f"window: {{time_zone: UTC, start: {opens_at:%Y-%m-%dT%H:%M}, length: 1h}}\n"
    (tmp_path / "r.yml").write_text(steps(PASS, top=f"notify: {{webhook: '{hook.url}'}}\n{window}"))
    before = stand.record(stand.book(steps("wait: {for: 1s}")))
    stand.records.keep(msgspec.structs.replace(before, state=State.RESTING, inventory="/hosts"))
    read = Inventory("kafka", "/hosts", (), "")
    monkeypatch.setattr("zkprov.cli.runbook.command.inventory_for", lambda *_: read)
    monkeypatch.setattr("signal.signal", lambda *_: None)
    words = ["--journal", str(stand.records.journal.path), "runbook", "run", str(tmp_path / "r.yml"), "--scheduled"]
    first, second = (CliRunner().invoke(command, words) for _ in range(2))
    assert (first.exit_code, second.exit_code, second.output) == (0, 0, "")
    [told] = hook.heard
    assert told["why"] == "blocked" and told["runbook"]["exit_code"] == 6
    ((again, advice),) = pairs_of([read_suggestion(told["next"][-1])])
    assert advice in first.stderr and again.startswith(f"cd {shlex.quote(os.getcwd())} && ")
    assert again.endswith("--anew --scheduled")
