"""Changes succeed without any option if each program on a host takes 8 s more, as with a slow sudo."""

from __future__ import annotations

import pytest

from tests.simulation.edges.host_connection import HostConnection
from tests.simulation.edges.servers import SimulatedServers
from tests.simulation.support.scene import Scene

SUDO_S = 8.0


@pytest.fixture
def slow_sudo(monkeypatch):
    """A survey waits for the hosts, and then asks the servers again. Only that last round is in `took`."""

    def delayed(method):
        def call(self, *arguments, **options):
            self._process.spend(SUDO_S)
            return method(self, *arguments, **options)

        return call

    def begin() -> None:
        monkeypatch.setattr(HostConnection, "run", delayed(HostConnection.run))
        monkeypatch.setattr(SimulatedServers, "survey", delayed(SimulatedServers.survey))

    return begin


@pytest.mark.parametrize(
    ("before", "command"),
    [
        (("healthy 3", "spare zk4"), "add zk4"),
        (("healthy 5", "leader zk1"), "remove zk1"),
        (("healthy 3",), "restart"),
        (("healthy 3",), "restart --reboot"),
        (("healthy 3", "release 3.8.6"), "zkprov upgrade --to 3.9.5"),
        (("healthy 3", "edit all settings.maxClientCnxns=500"), "sync"),
        (("healthy 3", "restart zk1"), "zkprov leave"),
        (("healthy 3", "crash zk1, zk2"), "restart --only zk1,zk2"),
        (("healthy 3", "spare zk4, zk5, zk6, zk7", "outage zk4, zk5, zk6, zk7"), "zkprov heal --keep zk1"),
        (("healthy 3", "wipe zk1, zk2", "wait 20s"), "zkprov recover --wiped zk1=disk --wiped zk2=disk"),
        (("static 3",), "zkprov adopt"),
        (("empty 3",), "zkprov bootstrap"),
    ],
)
def test_a_change_succeeds(slow_sudo, before, command):
    scene = Scene(*before)
    slow_sudo()
    outcome = scene.play(command)
    assert outcome.exit_code == 0, outcome
    assert not [event for event in outcome.events if event.evidence.get("gate") == "fresh look"]
