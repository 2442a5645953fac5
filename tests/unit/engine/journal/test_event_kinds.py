"""The typed bodies of events: what they store, and how evidence of other releases is read."""

from __future__ import annotations

import math

import msgspec
import pytest
from msgspec import UNSET

from zkprov.engine.journal.event_body import EventBody, Value
from zkprov.engine.journal.event_kinds import (
    BODY_OF_KIND,
    GatesPassed,
    RecoveryBegun,
    RunBegun,
    RunEnded,
    StepDone,
    StepFailed,
    WritesCounted,
)
from zkprov.engine.journal.events import Event, Events
from zkprov.ensemble.canary.numbers import Account


def emitted(body: EventBody) -> Event:
    events: list[Event] = []
    Events("4f1c00", lambda: 0.0, [events.append]).emit(body)
    return events[0]


def read(kind: str, **evidence: Value) -> EventBody | None:
    return Event("", "4f1c00", 1, kind, evidence).body


def test_fields_are_stored_in_order_and_unset_ones_are_left_out() -> None:
    assert msgspec.json.encode(emitted(StepFailed(step="start 4", why="no disk space", gate=""))) == (
        b'{"time":"1970-01-01T00:00:00.000Z","run":"4f1c00","step":0,"kind":"step.failed",'
        b'"evidence":{"step":"start 4","why":"no disk space","gate":""}}'
    )


def test_unknown_leader_differs_from_one_that_was_not_recorded() -> None:
    assert emitted(GatesPassed(passed=[], said={}, leader=None)).evidence == {"passed": [], "said": {}, "leader": None}
    assert read("gates", leader=None) == GatesPassed(passed=[], said={}, leader=None)
    assert read("gates") == GatesPassed(passed=[], said={}, leader=UNSET)


def test_account_of_writes_is_stored_flat() -> None:
    body = WritesCounted(account=Account(acknowledged=7))
    assert emitted(body).evidence["acknowledged"] == 7
    assert emitted(body).body == body
    assert read("writes", lost="many") == WritesCounted(account=None)


def test_beginning_of_a_recovery_is_read_as_that_of_a_run() -> None:
    event = emitted(RecoveryBegun.from_evidence({"who": "ann"}))
    assert list(event.evidence) == ["plan", "kind_of", "steps", "titles", "who", "ensemble", "base"]
    assert event.body == RunBegun.from_evidence({"who": "ann"})


def test_unknown_kind_has_no_body() -> None:
    assert read("of a newer release", what="x") is None


def test_fields_of_another_type_are_blank_or_become_text() -> None:
    body = read("run.ended", state=None, exit_code=True, headline=4, next="x", evidence=1, newer="x")
    assert body == RunEnded(state="", exit_code=None, headline="4", next=[])


@pytest.mark.parametrize("value", [-1, math.inf, math.nan, True, "1", None])
def test_impossible_duration_is_blank(value: Value) -> None:
    body = read("step.done", took_s=value, longest_pause_s=value)
    assert body == StepDone(step="", said="", took_s=None, longest_pause_s=0.0)


@pytest.mark.parametrize("kind", BODY_OF_KIND)
def test_event_without_evidence_is_read_and_stored_again(kind: str) -> None:
    body = read(kind)
    assert body is not None
    assert emitted(body).body == body
