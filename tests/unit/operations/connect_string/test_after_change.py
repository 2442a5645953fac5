"""What is said about clients after a change."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

import msgspec
import pytest

from tests.support.fake_ensemble import FakeMachines, FixedServers, inventory_of
from tests.support.pace import patient
from tests.support.plans import plan
from tests.support.surveys import healthy, members
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.cluster.server import ClientAddress, HostPort, Role
from zkprov.model.survey.clients import UNEVEN, Clients, ServerSessions, client_lines, is_uneven
from zkprov.model.survey.facts import ClientSession, Fact, FactOutcome, Survey
from zkprov.observe.questions import Questions
from zkprov.operations.connect_string import after_change
from zkprov.operations.connect_string.plan import client_addresses_differ

SURVEY = healthy(4).health().topology.survey
"""The ensemble after `plan()`, which adds zk4."""


def servers(*counts: int | None) -> tuple[ServerSessions, ...]:
    return tuple(ServerSessions(number, f"zk{number}", count) for number, count in enumerate(counts, 1))


@pytest.mark.parametrize(
    ("counts", "uneven"),
    [
        ((143, 1, 160), True),
        ((90, 100, 130), False),
        ((30, 30, 30, 30, 130), True),
        ((3, 0, 0), False),
        ((100, None, 100), False),
        ((None,), False),
    ],
)
def test_only_many_sessions_can_be_uneven(counts: tuple[int | None, ...], uneven: bool) -> None:
    assert is_uneven(servers(*counts)) is uneven


def test_only_what_clients_use_needs_a_new_string() -> None:
    three = members((1, 2, 3))
    last = three.servers[-1]
    assert client_addresses_differ(three, three.without(3))
    moved = msgspec.structs.replace(last, client=ClientAddress(2999))
    assert client_addresses_differ(three, three.with_server(moved))
    assert not client_addresses_differ(three, three.with_server(last.with_role(Role.OBSERVER)))


def test_unchanged_members_get_no_string() -> None:
    clients = Clients(servers(0, 0, 0), connect_string="zk1:2181")
    assert client_lines(clients) == [("clients", "no sessions")]


class ScriptedServers(FixedServers):
    def __init__(self, take_survey: Callable[[], Any]) -> None:
        self._take_survey = take_survey

    def survey(self, questions: Questions, timeout_s: float) -> Survey:
        return self._take_survey()


def after(take_survey: Callable[[], Any], limit_s: float = patient(30)) -> list[str]:
    servers = ScriptedServers(take_survey)
    timeout_s = limit_s / after_change.ALL_PART
    ensemble = Ensemble(inventory_of(), timeout_s=timeout_s, servers=servers, machines=FakeMachines())
    return [text for _, text in client_lines(after_change.clients_after(ensemble, plan(), lambda: SURVEY))]


def test_counts_sessions_and_says_which_are_unknown() -> None:
    session = ClientSession(HostPort("10.0.0.9", 5000), "0x1")
    answers: list[Fact[tuple[ClientSession, ...]]] = [
        *(Fact("cons", FactOutcome.OK, value=(session,) * count) for count in (143, 1, 160)),
        Fact("cons", FactOutcome.CLOSED, detail="cons is not in 4lw.commands.whitelist"),
    ]

    def take_survey() -> Survey:
        asked = zip(SURVEY.servers, answers, strict=True)
        return msgspec.structs.replace(SURVEY, servers=tuple(msgspec.structs.replace(f, cons=c) for f, c in asked))

    counts, unknown, uneven, string, _ = after(take_survey)
    assert counts == "sessions: zk1 143, zk2 1, zk3 160"
    assert unknown == "sessions unknown on zk4: cons is not in 4lw.commands.whitelist"
    assert uneven == UNEVEN and len(string.split(",")) == 4


def test_failure_does_not_raise_and_keeps_the_string() -> None:
    def take_survey() -> Survey:
        raise OSError("too many open files")

    unknown, string, _ = after(take_survey)
    assert unknown == "sessions unknown: too many open files" and len(string.split(",")) == 4


def test_does_not_wait_for_servers_that_hang() -> None:
    released = threading.Event()
    try:
        lines = after(released.wait, limit_s=0.1)
    finally:
        released.set()
    assert lines[0] == "sessions unknown: no answer within 0.1 s (--timeout)"
