"""Scenarios that share their beginning end as if each were played alone."""

from __future__ import annotations

import os

import pytest

from tests.simulation.explore.branches import play_together
from tests.simulation.explore.findings import Findings, play_all

pytestmark = pytest.mark.slow

TRUNK = ("healthy 3", "spare zk4", "add zk4")
NEVER_REACHED = (*TRUNK, "at before reconfig #9: kill")
WITHOUT_TRIGGER = TRUNK
BRANCHES = [
    (*TRUNK, "at after reconfig: kill", "wait 15s", "abort", "follow all"),
    (*TRUNK, "at after reconfig: interrupt", "follow all"),
    (*TRUNK, "at before reconfig #2: lose answer", "follow all"),
    (*TRUNK, "at after reconfig #2: kill; crash zk1", "follow all"),
    (*TRUNK, "at event step.done #2: crash zk9"),
]


@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_shared_beginnings_give_the_same_findings_as_playing_each_scenario_alone(monkeypatch):
    played_here = []
    here = os.getpid()

    def keep_everything(findings, scenario, played):
        played_here.append((os.getpid(), scenario))
        if isinstance(played, Exception):
            story = repr(played)
        else:
            stage = played.player.stage
            story = played.text, stage.world.now, [outcome.events for outcome in stage.outcomes]
        findings.examples[str(scenario)] = scenario, story
        findings.scenarios += 1

    monkeypatch.setattr(Findings, "count", keep_everything)
    scenarios = [WITHOUT_TRIGGER, NEVER_REACHED, *BRANCHES]
    together = play_together(scenarios)
    assert played_here == [(here, WITHOUT_TRIGGER), (here, NEVER_REACHED)]
    assert together == play_all(scenarios)
    assert together.scenarios == len(scenarios)
