"""What Slack, PagerDuty, Teams and a mail server get. A proxy of the test answers for their hosts."""

from __future__ import annotations

import sys
import threading

import msgspec
import pytest

from tests.support.receivers import MailServer, serving
from tests.support.surveys import healthy, outage
from zkprov.model.errors import BadInput
from zkprov.notify import service
from zkprov.notify.attempt import deliver
from zkprov.notify.failure import FailureKind
from zkprov.notify.message import Level, Message, NotificationText
from zkprov.notify.origin import this_machine
from zkprov.notify.receiver import receiver_of
from zkprov.reports.status.changes import SHAKY_S, Changes
from zkprov.reports.status.document import status_document
from zkprov.reports.status.notifications import MOST_SUGGESTIONS, watch_message
from zkprov.stored.advice import json_with_advice, read_suggestion

pytestmark = pytest.mark.slow

SLACK = "slack://TSECRET/BSECRET/secret"
PAGERDUTY = "pagerduty://routing-secret@api-secret"
TEAMS = "workflows://teams.example/secret-workflow/secret-signature"
COMMAND = "cd /srv/zk_ops && zkprov heal --plan -i 'a b.yml'"
SUMMARY = NotificationText("kafka is UNSAFE", ("two leaders", COMMAND), Level.FAILURE, "kafka", "unsafe")


@pytest.fixture(autouse=True)
def proxy(hook, monkeypatch, tmp_path):
    hook.be_proxy(monkeypatch, tmp_path)
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(tmp_path / "ca.pem"))


def send(address, summary=SUMMARY):
    """In this process, because each new one needs a second to load apprise."""
    failure = service._send(service.Order(address, summary))
    assert "secret" not in repr(failure).lower()
    return failure


def watched(*surveys):
    changes = Changes()
    found = []
    for number, survey in enumerate(surveys):
        document = status_document(survey.health())
        notification = changes.seen(document, 100 * number) or changes.seen(document, 100 * number + SHAKY_S)
        message = watch_message(notification, tuple, this_machine())
        assert message.body == json_with_advice(notification) + b"\n"
        found.append(message.summary)
    return found


def test_long_advice_is_not_cut_between_a_condition_and_its_command():
    steps = [f"look at zk{number}" for number in range(1, MOST_SUGGESTIONS)]
    advice = [*steps, "if it was wiped:", "zkprov replace-node zk1 --same-host", "zkprov history"]
    document = msgspec.structs.replace(status_document(outage().health()), next=tuple(map(read_suggestion, advice)))
    changes = Changes()
    notification = changes.seen(document, 0) or changes.seen(document, SHAKY_S)
    *_, condition, _label, command = watch_message(notification, tuple, this_machine()).summary.lines
    assert "if it was wiped:" in condition
    assert "zkprov replace-node zk1 --same-host" in command


@pytest.mark.programs
def test_slack_gets_title_text_and_colour_from_a_process_without_netrc(hook, monkeypatch, tmp_path, capfd):
    (tmp_path / "netrc").write_text("default login other password other\n")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    monkeypatch.delenv("REQUESTS_CA_BUNDLE")
    to = receiver_of(SLACK, "")
    assert deliver(to, Message(b"{}", SUMMARY), threading.Event(), 120) is None
    [request] = hook.requests
    assert (request.headers["Host"], request.path) == ("hooks.slack.com", "/services/TSECRET/BSECRET/secret")
    assert request.headers["Authorization"] is None
    [card] = request.json["attachments"]
    assert (card["title"], card["color"]) == ("kafka is UNSAFE", "#A32037")
    assert card["text"] == f"two leaders\n{COMMAND}".replace("&", "&amp;")
    assert str(to) == "slack://…" and capfd.readouterr() == ("", "")


def test_pagerduty_pages_for_each_worse_state_and_resolves_all_at_the_all_clear(hook):
    for summary in watched(healthy(3).down(1), outage(), healthy(3)):
        assert send(PAGERDUTY, summary) is None
    degraded, unsafe, *cleared = hook.heard
    assert [one["payload"]["severity"] for one in (degraded, unsafe)] == ["warning", "critical"]
    assert degraded["event_action"] == unsafe["event_action"] == "trigger"
    assert degraded["dedup_key"] != unsafe["dedup_key"]
    assert unsafe["payload"]["summary"].startswith("ZooKeeper kafka-zk is UNSAFE: ")
    assert "\nzkprov heal --plan" in unsafe["payload"]["custom_details"]["details"]
    assert {one["event_action"] for one in cleared} == {"resolve"}
    assert {degraded["dedup_key"], unsafe["dedup_key"]} <= {one["dedup_key"] for one in cleared}


def test_pagerduty_keeps_an_action_of_the_address(hook):
    send(f"{PAGERDUTY}?action=trigger", NotificationText("safe", level=Level.SUCCESS, closes=("a", "b")))
    assert [one["event_action"] for one in hook.heard] == ["trigger"]


def test_teams_gets_a_card_with_a_paragraph_for_each_line(hook):
    assert send(TEAMS) is None
    title, text = hook.heard[0]["attachments"][0]["content"]["body"]
    assert title["text"] == "kafka is UNSAFE"
    assert text["text"].replace("\\", "") == f"two leaders\n\n{COMMAND}"


def test_a_mail_is_plain_text_so_that_commands_can_be_copied():
    with serving(MailServer()) as server:
        assert send(server.address) is None
        [mail] = server.mails
        assert (mail["Subject"], mail["To"]) == ("kafka is UNSAFE", "ops@example.com")
        assert mail.get_content_type() == "text/plain"
        assert mail.get_content().splitlines() == ["two leaders", COMMAND]
        server.refuses = True
        assert send(server.address).cause == "the mail server refuses the recipients"


@pytest.mark.parametrize("more", [",gone@example.com", "&cc=gone@example.com"])
def test_a_mail_that_one_recipient_gets_is_a_partial_delivery(more):
    with serving(MailServer()) as server:
        assert send(server.address + more).kind is FailureKind.PARTIAL
        assert len(server.mails) == 1
        server.refuses = True
        assert send(server.address + more).kind is not FailureKind.PARTIAL


def test_a_message_that_one_channel_gets_is_a_partial_delivery(hook):
    def answer(out):
        status = b"200 OK" if len(hook.requests) == 1 else b"404 Not Found"
        out.write(b"HTTP/1.0 " + status + b"\r\nContent-Length: 2\r\n\r\nok")

    hook.answer = answer
    failure = send(f"{SLACK}/ops/gone")
    assert (failure.kind, failure.cause) == (FailureKind.PARTIAL, "only some recipients got it: HTTP 404 Not Found")


@pytest.mark.parametrize("address", [SLACK, PAGERDUTY, TEAMS])
def test_a_failure_names_its_cause_and_no_token(hook, monkeypatch, address):
    hook.status = 302
    hook.headers = {"Location": "/login"}
    assert send(address).cause == "HTTP 302 Found"
    assert len(hook.requests) == 1
    monkeypatch.delenv("REQUESTS_CA_BUNDLE")
    assert "its certificate is not trusted" in send(address).cause


@pytest.mark.parametrize("address", ["slack://secret", "pagerduty://secret", "slak://secret/secret/secret"])
def test_a_wrong_address_is_refused_with_its_form(address, caplog):
    with pytest.raises(BadInput, match="apprise does not accept this") as wrong:
        receiver_of(address, "--notify")
    assert "secret" not in f"{wrong.value} {wrong.value.remedy} {caplog.text}"
    assert wrong.value.remedy.startswith("write it like ")


def test_without_the_extra_the_message_names_it(monkeypatch):
    monkeypatch.setitem(sys.modules, "apprise", None)
    with pytest.raises(BadInput, match="slack:// needs apprise") as wrong:
        receiver_of(SLACK, "--notify")
    assert "pipx install --force '.[notify]'" in wrong.value.remedy
