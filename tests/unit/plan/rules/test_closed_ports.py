"""What the plan says if new containers close the port for TLS."""

import msgspec
import pytest

from tests.support.plans import PROVENANCE
from tests.support.surveys import healthy, inventory
from tests.unit.checks.gates.test_start_data import with_disk
from zkprov.checks.blocker import Blocker
from zkprov.checks.verdict import Purpose
from zkprov.model.host.disk_facts import Recreation
from zkprov.model.suggestion import Verb
from zkprov.model.survey.client_look import ClientSurvey, Connected
from zkprov.operations.restart.plan import RestartRequest, plan_restart
from zkprov.plan.plan import Options, Plan
from zkprov.plan.rules.closed_ports import with_closed_ports
from zkprov.plan.summary.watching import with_watching


def planned(*ids: int, is_secure: bool) -> Plan | Blocker:
    made = healthy(3)
    for number in ids:
        disk = made.survey.disk(f"zk{number}")
        settings = {**disk.settings, "tickTime": "2000"}
        new = Recreation("zk.yml", disk.start_config, my_id=number, settings=settings, keeps_config=True)
        new = msgspec.structs.replace(new, is_outdated=True, is_on_restart=True)
        made = with_disk(made, number, settings=settings | {"secureClientPort": "2281"}, recreation=new)
    request = RestartRequest(PROVENANCE, Options(), tuple(f"zk{number}" for number in ids), recreates=True)
    plan = plan_restart(made.health(Purpose.CHANGE), inventory(3), request)
    assert isinstance(plan, Plan), plan
    clients = ClientSurvey({1: Connected("zk1", "10.0.0.9", 30, is_secure)}, expired={"zk3": 0}, leader="zk3")
    return with_closed_ports(with_watching(plan, clients, ()), clients, Verb.RESTART.command())


def test_a_client_with_tls_refuses_a_plan_that_leaves_no_port_for_it():
    refusal = planned(1, 2, 3, is_secure=True)
    assert isinstance(refusal, Blocker) and refusal.evidence == ("1 session from 10.0.0.9",)


def test_one_line_says_that_the_clients_of_a_new_container_are_not_tried():
    (line,) = planned(1, is_secure=True).unchecked
    assert line.startswith("whether the clients on zk1 know a server that stays")


@pytest.mark.parametrize("ids", [(1,), (1, 2, 3)])
def test_clients_of_the_plain_port_need_no_word(ids):
    assert planned(*ids, is_secure=False).unchecked == ()
