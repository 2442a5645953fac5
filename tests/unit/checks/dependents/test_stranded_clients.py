"""Which clients count as stranded, by where their sessions appear."""

import pytest
from msgspec.structs import replace

from tests.support.clients import state, system
from tests.support.surveys import ZXID, disk_of, healthy
from zkprov.checks.dependents.stranded_clients import (
    RECONNECT_S,
    Whereabouts,
    from_old_servers,
    terms_after,
    with_all_their_clients,
)
from zkprov.model.host.disk_facts import ProcessFacts
from zkprov.model.inventory.kafka import BrokerAccess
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
        whereabouts = whereabouts.after(reading(sessions), second, {}, {})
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
    ("before", "later", "have_expired", "not_moved"),
    [
        ("1@old1", "1@new", False, set()),
        ("1@old1", "1@old1", False, {1}),
        ("1@old1", "1@old2", False, {1}),
        ("1@old1", "", False, set()),
        ("1@old1", "", True, {1}),
        ("1@old1", "2@new", True, set()),
        ("1@old1", "2@old1", False, {2}),
        ("1@old1", "2@old1/b", False, set()),
        ("1@old1", "1@new 2@old1", False, set()),
        ("1@old1", "2@new 3@old1", False, set()),
        ("1@old1 2@old1", "3@new 4@old1", False, {4}),
    ],
    ids=[
        "moved",
        "came back",
        "went to another leaver",
        "closed its session",
        "has expired",
        "has expired, and has a successor",
        "came back with a new session",
        "ended, and another host has connected",
        "moved, and another client has connected",
        "short sessions on any server",
        "one of two came back with a new session",
    ],
)
def test_the_clients_that_have_not_moved(before, later, have_expired, not_moved):
    sessions = reading(before).sessions
    whereabouts = after(before, later)
    whereabouts = whereabouts.without(whereabouts.away(sessions))
    in_doubt = whereabouts.in_doubt(LEAVING, STAYING)
    assert whereabouts.not_moved(sessions, in_doubt, since=0, have_expired=have_expired).keys() == not_moved


def test_a_session_is_awaited_for_its_timeout_from_when_it_is_first_missed():
    sessions = reading("1@old1").sessions
    missed = after("1@old1").after(reading(""), 900, {}, {})
    assert missed.after(reading(""), 900 + EXPIRY_S - 1, {}, {}).away(sessions) == {1}
    assert missed.after(reading(""), 900 + EXPIRY_S, {}, {}).away(sessions) == set()


@pytest.mark.parametrize(("fully_seen", "in_doubt"), [({}, {1}), ({"old1": 0}, {1}), ({"old1": 1}, set())])
def test_a_missing_session_is_forgotten_only_if_it_could_have_returned_to_its_server(fully_seen, in_doubt):
    much_later = after("1@old1", "").after(reading(""), 900, fully_seen, {})
    assert much_later.in_doubt(LEAVING, STAYING).keys() == in_doubt


@pytest.mark.parametrize(
    ("readings", "replaced"),
    [
        (["1@old1", "2@new"], {1}),
        (["1@old1", "2@new/b"], set()),
        (["1@old1 2@new", "2@new"], set()),
        (["1@old1 2@old1", "2@old1", "3@new"], {2}),
        (["1@old1 2@old1", "3@new 4@new"], {1, 2}),
    ],
)
def test_each_later_session_of_its_host_replaces_one(readings, replaced):
    assert after(*readings).replaced() == replaced


@pytest.mark.parametrize(
    ("earlier", "now", "not_moved"),
    [
        (["1@old1"], "", {1}),
        (["1@old1"], "1@new", set()),
        (["1@old1"], "2@new", set()),
        (["1@old1 2@new"], "2@new", {1}),
        (["1@old1 2@new"], "2@new 3@new", set()),
        (["1@old1", "2@new"], "2@new", set()),
        (["1@new", "1@old1"], "", set()),
        (["1@old1 2@new"], "3@new", {1}),
    ],
    ids=[
        "lost",
        "moved",
        "restarted",
        "beside another",
        "restarted beside another",
        "restarted before",
        "seen before",
        "only the other restarted",
    ],
)
def test_the_next_attempt_judges_the_clients_of_a_dead_server(earlier, now, not_moved):
    recorded = after(*earlier).for_next_attempt(LEAVING, STAYING)
    whereabouts = Whereabouts.of_earlier_attempt(recorded).after(reading(now), 0, {}, {})
    assert whereabouts.without(whereabouts.replaced()).in_doubt(LEAVING, STAYING).keys() == not_moved


@pytest.mark.parametrize(
    ("creator", "is_in_doubt", "broker", "is_old"),
    [
        pytest.param(1, False, "", True, id="has followed the members"),
        pytest.param(4, False, "", False, id="was restarted"),
        pytest.param(44, False, "", False, id="is from server 300"),
        pytest.param(4, True, "", True, id="is from a former server with that id"),
        pytest.param(1, True, "asked", False, id="a broker that is asked"),
        pytest.param(1, True, "detected", True, id="a broker that is not in the inventory"),
        pytest.param(1, True, "overridden", True, id="a broker with an override of R13"),
    ],
)
def test_the_sessions_that_stop_a_move(creator, is_in_doubt, broker, is_old):
    session = creator << 56 | 7
    kafka = replace(system("kafka"), access=None if broker == "detected" else BrokerAccess(("b:9092",)))
    systems = ((kafka, state({"/brokers/ids/1": session})),) if broker else ()
    now = replace(reading(f"{session}@old1"), systems=systems)
    old = from_old_servers(now, now.sessions if is_in_doubt else {}, {4, 300}, asks_brokers=broker != "overridden")
    assert bool(old) is is_old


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
