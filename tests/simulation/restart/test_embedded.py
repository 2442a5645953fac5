"""No command stops a server that runs inside an application."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.simulation.edges.servers import SimulatedServers
from tests.simulation.support.scene import Scene

NIFI = "org.apache.nifi.NiFi (nifi.service)"


@pytest.fixture
def embedded(monkeypatch):
    """The hosts on which NiFi has the ports of the server."""
    names = {"zk2"}
    survey = SimulatedServers.survey

    def with_application(servers, questions, timeout_s):
        taken = survey(servers, questions, timeout_s)
        changed = [
            replace(facts, disk=replace(facts.disk, application=NIFI)) if facts.name in names else facts
            for facts in taken.servers
        ]
        return replace(taken, servers=tuple(changed))

    monkeypatch.setattr(SimulatedServers, "survey", with_application)
    return names


@pytest.mark.guard
@pytest.mark.parametrize(
    ("setup", "command"),
    [
        (("healthy 3",), "restart"),
        (("healthy 3",), "restart --only zk2 --reboot"),
        (("healthy 4",), "remove zk2"),
        (("healthy 3", "spare zk4"), "replace zk2 zk4"),
        (("healthy 3",), "zkprov upgrade --to 3.9.7"),
        (("healthy 3", "zkprov backup create"), "zkprov backup restore BACKUP"),
        (("static 3",), "zkprov adopt"),
        (("static 3", "spare zk4"), "add zk4"),
    ],
)
def test_the_plan_names_the_application_and_does_not_advise_an_adoption(embedded, setup, command):
    scene = Scene(*setup, checked=False)
    outcome = scene.play(command)
    text = " ".join(outcome.text.split())
    assert outcome.exit_code in (3, 4) and not scene.acts and not scene.has_unfinished_run, text
    assert NIFI in text and "embedded-servers" in text and "zkprov adopt" not in text


@pytest.mark.parametrize("command", ["restart --only zk1", "add zk4", "zkprov ok-to-stop zk2"])
def test_what_does_not_stop_it_is_allowed(embedded, command):
    assert Scene("healthy 3", "spare zk4").play(command).exit_code == 0


def test_a_member_is_removed_if_it_is_down_and_the_application_only_has_its_port(embedded):
    assert Scene("healthy 4", "crash zk2").play("remove zk2").exit_code == 0


@pytest.mark.guard
def test_the_door_refuses_what_the_plan_has_not_seen(embedded):
    embedded.clear()
    scene = Scene("healthy 3", checked=False)
    outcome = scene.play("restart --only zk1,zk2", at={"after restart zk1": lambda: embedded.add("zk2")})
    assert outcome.exit_code and scene.acts == ["restart zk1"] and "nifi.service" in outcome.text
