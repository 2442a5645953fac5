"""Which clients count as stranded, by where their sessions appear."""

import pytest
from msgspec.structs import replace

from tests.support.surveys import ZXID, disk_of, healthy
from zkprov.checks.dependents.stranded_clients import (
    FALSE_ALARMS,
    MOST_RETURNS,
    RECONNECT_S,
    Try,
    Whereabouts,
    returns_needed,
    terms_after,
    with_all_their_clients,
)
from zkprov.model.host.disk_facts import ProcessFacts
from zkprov.model.survey.client_look import ClientSurvey, Connected

LEAVING = frozenset({"old1", "old2"})
STAYING = frozenset({"new"})
TIMEOUT_S = 10.0
EXPIRY_S = ClientSurvey().expiry_s(TIMEOUT_S)


def reading(sessions: str) -> ClientSurvey:
    """`1@old1` is session 1 on old1. In `1@old1/b`, its client is on the host b, and not on a."""
    found = {}
    for word in sessions.split():
        session, _, place = word.partition("@")
        server, _, host = place.partition("/")
        found[int(session)] = Connected(server, host or "a", TIMEOUT_S)
    return ClientSurvey(sessions=found)


def after(*readings: str) -> Whereabouts:
    whereabouts = Whereabouts()
    for second, sessions in enumerate(readings):
        whereabouts = whereabouts.after(reading(sessions), second)
    return whereabouts


@pytest.mark.parametrize(
    ("readings", "in_doubt"),
    [
        (["1@old1 2@new"], {1}),
        (["1@new", "1@old1"], set()),
        (["1@old2", "1@old1"], {1}),
        (["1@unrelated", "1@old1"], {1}),
        (["1@old1", ""], {1}),
    ],
    ids=["on a leaver", "was on one that stays", "was on another leaver", "was on no member", "is reconnecting"],
)
def test_only_a_server_that_stays_clears_a_session(readings, in_doubt):
    assert after(*readings).in_doubt(LEAVING, STAYING).keys() == in_doubt


@pytest.mark.parametrize(
    ("before", "later", "serving", "not_moved"),
    [
        ("1@old1", "1@new", LEAVING, set()),
        ("1@old1", "1@old1", LEAVING, {1}),
        ("1@old1", "1@old2", LEAVING, {1}),
        ("1@old1", "", LEAVING, set()),
        ("1@old1", "", {"old2"}, {1}),
        ("1@old1", "2@new", {"old2"}, set()),
        ("1@old1", "2@old1", LEAVING, {2}),
        ("1@old1", "2@old1/b", LEAVING, set()),
        ("1@old1", "1@new 2@old1", LEAVING, set()),
        ("1@old1", "2@new 3@old1", LEAVING, set()),
        ("1@old1 2@old1", "3@new 4@old1", LEAVING, {4}),
    ],
    ids=[
        "moved",
        "came back",
        "went to another leaver",
        "closed its session",
        "its server is down",
        "restarted while its server is down",
        "came back with a new session",
        "ended, and another host has connected",
        "moved, and another client has connected",
        "short sessions on any server",
        "one of two came back with a new session",
    ],
)
def test_the_clients_that_have_not_moved(before, later, serving, not_moved):
    attempt = Try(reading(before).sessions, LEAVING, STAYING, began_at=0)
    whereabouts = after(before, later)
    whereabouts = whereabouts.without(whereabouts.away(attempt.sessions))
    assert attempt.not_moved(whereabouts, serving).keys() == not_moved


def test_a_session_is_awaited_for_its_timeout_from_when_it_is_first_missed():
    sessions = reading("1@old1").sessions
    missed = after("1@old1").after(reading(""), 900)
    assert missed.after(reading(""), 900 + EXPIRY_S - 1).away(sessions) == {1}
    assert missed.after(reading(""), 900 + EXPIRY_S).away(sessions) == set()


@pytest.mark.parametrize(
    ("readings", "is_replaced"),
    [(["1@old1", "2@new"], True), (["1@old1", "2@new/b"], False), (["1@old1 2@new", "2@new"], False)],
)
def test_only_a_later_session_of_its_host_replaces_one(readings, is_replaced):
    assert after(*readings).are_replaced({1}) is is_replaced


@pytest.mark.parametrize(("leaving", "staying"), [(1, 1), (1, 2), (1, 3), (1, 8), (2, 3), (3, 3), (5, 5)])
def test_a_client_that_picks_at_random_seldom_counts_as_stranded(leaving, staying):
    chance = leaving / (leaving + staying)
    returns = returns_needed(leaving, staying)
    assert chance**returns <= FALSE_ALARMS < chance ** (returns - 1)


def test_stranded_clients_are_not_disconnected_without_end():
    assert returns_needed(8, 1) == MOST_RETURNS


THREE = healthy(3)
"""These servers report no uptime."""


@pytest.mark.parametrize(
    ("between", "last", "expected"),
    [
        pytest.param(THREE, THREE, {"zk1", "zk2", "zk3"}, id="nothing happens"),
        pytest.param(THREE.looking(1), THREE, {"zk2", "zk3"}, id="a server leaves the leader"),
        pytest.param(THREE, THREE.having(3, zabstate=None).reading(3, zxid=ZXID + 2**32), set(), id="an election"),
        pytest.param(
            THREE,
            THREE.having(1, disk=disk_of(1, THREE.live, process=ProcessFacts("7@2"))),
            {"zk2", "zk3"},
            id="a restart",
        ),
    ],
)
def test_a_server_without_uptime_has_its_clients_after_it_was_seen_serving(between, last, expected):
    first = THREE.survey
    terms = terms_after({}, first)
    assert with_all_their_clients(first, terms, at=first.began) == set()

    later = replace(last.survey, began=first.began + 2 * RECONNECT_S)
    terms = terms_after(terms_after(terms, replace(between.survey, began=later.began - 1)), later)
    assert with_all_their_clients(later, terms, at=later.began) == expected
