"""How old a survey may be when an act rests on it: as slow as the servers answer, and never more than ZooKeeper's own limit."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import FakeSurvey, healthy
from zkprov.checks.changes.same_state import what_changed
from zkprov.checks.cluster.time_limits import allowed_age_s, answered_s, cut_short, patience_s, sync_limit_s
from zkprov.checks.verdict import Purpose
from zkprov.model.survey.facts import Conf, Fact, FactOutcome, Survey


def answering_after(seconds: float, made: FakeSurvey | None = None, **settings: str) -> Survey:
    """Three servers, of which 2 tells its mode after so many seconds."""
    made = made or healthy(3)
    for i in (1, 2, 3):
        made = made.having(i, conf=Conf({"tickTime": "2000", "syncLimit": "5", **settings}))
    servers = [
        msgspec.structs.replace(s, srvr=msgspec.structs.replace(s.srvr, at=seconds)) if s.name == "zk2" else s
        for s in made.survey.servers
    ]
    return msgspec.structs.replace(made.survey, servers=tuple(servers))


@pytest.mark.parametrize(
    ("answered", "settings", "allowed"),
    [
        (0.1, {}, 2.0),
        (1.5, {}, 3.0),
        (4.0, {}, 8.0),
        (9.0, {}, 10.0),
        (4.0, {"tickTime": "500"}, 2.5),
        (0.1, {"tickTime": "100"}, 0.5),
        (4.0, {"tickTime": "junk", "syncLimit": "0"}, 8.0),
    ],
)
def test_the_allowed_age_follows_the_answers_up_to_the_sync_limit(
    answered: float, settings: dict[str, str], allowed: float
) -> None:
    assert allowed_age_s(answering_after(answered, **settings)) == allowed


def test_a_server_that_does_not_answer_allows_no_older_survey() -> None:
    silent = answering_after(0.2, healthy(3).down(3))
    assert answered_s(msgspec.structs.replace(silent, took=3.0)) == 0.2


def test_the_shortest_sync_limit_counts() -> None:
    made = healthy(3).having(2, conf=Conf({"tickTime": "1000", "syncLimit": "3"}))
    assert sync_limit_s(made.survey) == 3.0


def test_slow_surveys_are_given_time_to_be_repeated() -> None:
    assert patience_s(answering_after(0.1), 2.0) == 2.0
    assert patience_s(answering_after(2.0), 2.0) == 6.0


def test_the_same_state() -> None:
    before = healthy(3)
    assert what_changed(before.health(Purpose.CHANGE), healthy(3).health(Purpose.CHANGE)) == ""


def test_an_election_between_two_surveys_is_noticed() -> None:
    before = healthy(3)
    now = healthy(3, zxid=0x800000001)
    assert what_changed(before.health(Purpose.CHANGE), now.health(Purpose.CHANGE)) == (
        "the leader is zk3 in epoch 8, and was zk3 in epoch 7"
    )


def test_a_voter_that_was_lost_is_noticed() -> None:
    before = healthy(3)
    now = healthy(3).down(2)
    assert what_changed(before.health(Purpose.CHANGE), now.health(Purpose.CHANGE)) == "no longer in sync: zk2"


@pytest.mark.parametrize(
    ("made", "is_repeated"),
    [
        pytest.param(healthy(3), False, id="complete"),
        pytest.param(healthy(3).having(1, disk=FactOutcome.TIMEOUT), True, id="a late disk"),
        pytest.param(healthy(3).having(1, disk=FactOutcome.JUNK), True, id="a failed program"),
        pytest.param(healthy(3).having(1, disk=FactOutcome.DENIED), False, id="a refused login"),
        pytest.param(healthy(3).having(1, mntr=FactOutcome.TRUNCATED), True, id="a lost mntr"),
        pytest.param(healthy(3).having(1, mntr=FactOutcome.CLOSED), False, id="mntr is not enabled"),
        pytest.param(healthy(3).having(1, hash=FactOutcome.TIMEOUT), True, id="late digests"),
        pytest.param(
            healthy(3).having(1, **dict.fromkeys(("zabstate", "leader", "hash"), FactOutcome.TIMEOUT)),
            False,
            id="an AdminServer behind a firewall",
        ),
        pytest.param(healthy(3).down(1).having(1, disk=FactOutcome.TIMEOUT), True, id="a slow host without a server"),
        pytest.param(
            healthy(3).down(1).having(1, srvr=FactOutcome.TIMEOUT, disk=FactOutcome.TIMEOUT), False, id="a dead host"
        ),
        pytest.param(
            healthy(3)
            .down(1)
            .having(1, srvr=Fact("srvr", FactOutcome.REFUSED, has_no_route=True), disk=FactOutcome.TIMEOUT),
            False,
            id="a host without a route",
        ),
    ],
)
def test_a_survey_is_repeated_only_for_a_host_that_is_alive(made, is_repeated) -> None:
    assert cut_short(made.health().topology.survey) is is_repeated


@pytest.mark.parametrize(("release", "is_lost"), [("3.4.14", False), ("3.5.10", True)])
def test_conf_without_members_is_a_whole_answer_before_3_5(release, is_lost) -> None:
    facts = healthy(3).having(1, conf=FactOutcome.TRUNCATED).survey.by_name("zk1")
    srvr = msgspec.structs.replace(facts.srvr, value=msgspec.structs.replace(facts.srvr.value, release=release))
    assert bool(msgspec.structs.replace(facts, srvr=srvr).lost_answers) is is_lost
