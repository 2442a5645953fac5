"""No kind of run acts with a Kerberos ticket that may expire meanwhile. The world has no SASL, so only the lifetime is simulated."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
from zkprov.ensemble.servers.credentials import OwnCredentials
from zkprov.model.errors import InterruptedRun
from zkprov.model.suggestion import Suggestion

SPLIT = ("healthy 3", "spare zk4, zk5, zk6, zk7", "outage zk4, zk5, zk6, zk7")


@pytest.mark.parametrize(
    ("before", "command", "again"),
    [
        (("healthy 3",), "restart", "zkprov resume"),
        (("healthy 3", "zkprov adopt"), "zkprov leave", "zkprov resume"),
        (SPLIT, "zkprov heal --keep zk1", "zkprov resume"),
        (("healthy 3", "crash zk1, zk2"), "restart --only zk1,zk2", "zkprov resume"),
        (("empty 3",), "zkprov bootstrap", "zkprov bootstrap"),
        (
            ("healthy 3", "wipe zk1, zk2", "wait 20s"),
            "zkprov recover --wiped zk1=disk --wiped zk2=disk",
            "zkprov recover",
        ),
        (
            ("healthy 3", "zkprov backup create", "crash zk1, zk2, zk3"),
            "zkprov backup restore BACKUP",
            "zkprov backup restore",
        ),
    ],
)
def test_a_short_ticket_stops_a_run_before_its_first_act(monkeypatch, before, command, again):
    def check_valid_for(_: OwnCredentials, needed_s: float, then: Suggestion) -> None:
        assert needed_s >= 120
        raise InterruptedRun("the Kerberos ticket expires in 1 min", remedy=then)

    scene = Scene(*before, checked=False)
    monkeypatch.setattr(OwnCredentials, "check_valid_for", check_valid_for)
    outcome = scene.play(command)
    assert outcome.exit_code == 7
    assert "Kerberos ticket" in outcome.text and again in outcome.text
    assert scene.acts == []
