"""A plan uses the last survey if it is recent, asked for everything, and no run came after it."""

from __future__ import annotations

import pytest

from tests.unit.facts_made import healthy
from zkprov.ensemble import ensemble as module
from zkprov.ensemble import network_servers
from zkprov.model.facts import Survey
from zkprov.model.server import HostPort


def test_when_a_new_survey_is_taken(monkeypatch: pytest.MonkeyPatch) -> None:
    taken = list[Survey]()

    def take_survey(*_: object, **__: object) -> Survey:
        taken.append(healthy(3).survey)
        return taken[-1]

    monkeypatch.setattr(network_servers, "take_survey", take_survey)
    with module.Ensemble.connected([HostPort("127.0.0.1", 1)]) as ensemble:
        assert ensemble.survey(clients=False) is ensemble.recent_survey(clients=False)
        assert ensemble.recent_survey() is taken[1] is ensemble.recent_survey(), "the first one lacked the clients"
        ensemble.forget_survey()
        assert ensemble.recent_survey() is taken[2]
        monkeypatch.setattr(module, "QUICK_S", -1.0)
        assert ensemble.recent_survey() is taken[3]
