"""A list of sessions that lacks one of two ports is no answer, if the AdminServer could have listed both."""

import msgspec
import pytest

from tests.support.surveys import healthy
from tests.unit.checks.gates.test_start_data import with_disk
from zkprov.ensemble.servers.client_look import _is_unanswered
from zkprov.model.survey.facts import Fact, FactOutcome


@pytest.mark.parametrize(
    ("source", "settings", "has_admin_server", "is_unanswered"),
    [
        ("cons@zk1:2181", {"secureClientPort": "2281"}, True, True),
        ("cons@zk1:2181", {"secureClientPort": "2281"}, False, False),
        ("cons@zk1:2181", {}, True, False),
        ("connections@zk1:8080", {"secureClientPort": "2281"}, True, False),
    ],
)
def test_a_list_of_one_port(source, settings, has_admin_server, is_unanswered):
    server = with_disk(healthy(3), 1, settings=settings).survey.by_name("zk1")
    zabstate = server.zabstate if has_admin_server else Fact("zabstate")
    server = msgspec.structs.replace(server, conf=Fact("conf"), zabstate=zabstate)
    assert _is_unanswered(server, Fact(source, FactOutcome.OK, ())) is is_unanswered
