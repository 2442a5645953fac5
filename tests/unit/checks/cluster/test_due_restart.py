"""A restart is due only if zoo.cfg is newer than the server, and differs from what that reports."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.support.surveys import healthy
from tests.unit.checks.changes.test_effects import with_disk
from zkprov.model.inventory.adopted_settings import WHITELIST
from zkprov.model.suggestion import Verb
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.reports.status.document import StatusDocument, status_document

DEFAULTS = {"tickTime": "2000", "maxClientCnxns": "60", "minSessionTimeout": "4000", "maxSessionTimeout": "40000"}


def status_of(running: dict[str, str] | None, written: dict[str, str], **times: bool | None) -> StatusDocument:
    """`running`: None if zk1 does not allow `conf`."""
    survey = healthy(3)
    first, *others = survey.servers
    conf = Fact(first.conf.source, FactOutcome.CLOSED)
    if running is not None:
        settings = first.conf.value.settings | DEFAULTS | running
        conf = replace(first.conf, value=replace(first.conf.value, settings=settings))
    settings = first.disk.value.settings | {"tickTime": "2000"} | written
    first = with_disk(replace(first, conf=conf), settings=settings, **({"written_since": True} | times))
    return status_document(replace(survey, servers=(first, *others)).health())


@pytest.mark.parametrize(
    ("running", "written", "times", "difference"),
    [
        ({"maxClientCnxns": "100"}, {"maxClientCnxns": "120"}, {}, "maxClientCnxns 100 → 120"),
        ({}, {"tickTime": "3000"}, {}, "tickTime 2000 → 3000"),
        ({"maxSessionTimeout": "55000"}, {}, {}, "maxSessionTimeout 55000 → not set"),
        ({}, {"maxClientCnxns": "0"}, {"written_by_server": True}, "maxClientCnxns 60 → 0"),
        (None, {WHITELIST: "srvr, conf"}, {}, f"{WHITELIST} allows conf now"),
        ({}, {}, {}, ""),
        ({}, {"maxClientCnxns": "060", "maxSessionTimeout": "-1"}, {}, ""),
        ({"maxClientCnxns": "-1"}, {}, {}, ""),
        ({"maxClientCnxns": "100"}, {"maxClientCnxns": "120"}, {"written_since": False}, ""),
        ({"maxClientCnxns": "100"}, {"maxClientCnxns": "120"}, {"written_since": None}, ""),
    ],
)
def test_status_names_the_difference_and_the_restart(running, written, times, difference):
    status = status_of(running, written, **times)
    warnings = [warning for gate in status.gates for warning in gate.warnings if "restart is due" in warning]
    assert [warning.rpartition(": ")[2] for warning in warnings] == ([difference] if difference else [])
    assert (str(Verb.RESTART.command(only="zk1")) in [step.text for step in status.next]) is bool(difference)
    assert status.ensemble.verdict == "safe" and not [note for note in status.notes if "zoo.cfg" in note]


def test_halfway_through_a_change_only_the_due_restart_is_advised():
    """zk1 still runs with the former value, and zk2 and zk3 with the new one, or the reverse."""
    survey = healthy(3)
    for due in ({"zk1"}, {"zk1", "zk2"}):
        servers = []
        for facts in survey.servers:
            running = DEFAULTS | {"maxClientCnxns": "60" if facts.name in due else "200"}
            conf = replace(facts.conf, value=replace(facts.conf.value, settings=facts.conf.value.settings | running))
            written = facts.disk.value.settings | {"tickTime": "2000", "maxClientCnxns": "200"}
            servers.append(with_disk(replace(facts, conf=conf), settings=written, written_since=facts.name in due))
        status = status_document(replace(survey, servers=tuple(servers)).health())
        assert str(Verb.RESTART.command(only=",".join(sorted(due)))) in [step.text for step in status.next]
        assert "--config" not in str(status.next) and "zkprov_settings" not in str(status.next)


@pytest.mark.parametrize(("times", "is_noted"), [({}, True), ({"written_by_server": True}, False)])
def test_a_server_without_conf_gets_only_a_note(times, is_noted):
    status = status_of(None, {WHITELIST: "srvr"}, **times)
    assert any("zoo.cfg is newer" in note for note in status.notes) is is_noted
    assert not [step for step in status.next if "restart" in str(step)]
