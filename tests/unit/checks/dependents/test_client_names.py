"""How plans and messages name the clients behind sessions."""

from __future__ import annotations

import pytest

from tests.support.clients import look, state, system
from zkprov.checks.dependents.client_names import name_clients

SOLR = state({"/live_nodes/solr1:8983_solr": 1, "/live_nodes/solr0:8983_solr": 2}, {"/overseer_elect/leader": 1})


@pytest.mark.parametrize(
    ("sessions", "phrases"),
    [
        ((), []),
        ((1,), ["solr (solr1:8983)"]),
        ((3,), ["1 session from 10.0.0.3"]),
        ((1, 3), ["solr (solr1:8983)", "1 other session from 10.0.0.3"]),
        ((1, 2, 3, 4), ["solr (solr0:8983, solr1:8983)", "2 other sessions from 10.0.0.3"]),
    ],
)
def test_names_only_the_given_sessions(sessions, phrases):
    survey = look(dict.fromkeys((1, 2, 3, 4), "zk1"), (system("solr"), SOLR), hosts={4: "10.0.0.3"})
    assert name_clients(survey, {session: survey.sessions[session] for session in sessions}) == phrases


@pytest.mark.parametrize(
    ("preset", "znodes"),
    [
        ("hdfs", state(single={"/hadoop-ha/prod/ActiveStandbyElectorLock": 7})),
        ("flink", state({"/flink/default/leader/latch/_c_5e1f-latch-0000000003": 7})),
    ],
)
def test_an_instance_without_a_name_of_its_own_has_that_of_its_host(preset, znodes):
    survey = look({7: "zk1"}, (system(preset, chroot="/a"), znodes))
    assert name_clients(survey, survey.sessions) == [f"{preset} at /a (10.0.0.7)"]


def test_a_thousand_sessions_fit_two_short_phrases():
    nodes = state({f"/live_nodes/s{number:03}:8983_solr": number for number in range(1, 501)})
    survey = look(dict.fromkeys(range(1, 1501), "zk1"), (system("solr"), nodes))
    solr, others = name_clients(survey, survey.sessions)
    assert solr == "solr (s001:8983, s002:8983, s003:8983, s004:8983, s005:8983 and 495 more)"
    assert others.startswith("1,000 other sessions from 10.0.0.")
    assert others.endswith(" and 995 more")
