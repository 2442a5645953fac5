"""What `status` of a second operator says while a run is at work."""

from __future__ import annotations

import pytest

from tests.simulation.explore.changes import CHANGES
from tests.simulation.explore.every_point import numbered
from tests.simulation.support.scene import Scene
from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.reports.status.changing import change_in_progress, explained_by_change
from zkprov.reports.status.document import StatusDocument

ACTS = ("after stop", "after start", "after restart", "after reconfig", "after switch")
ORDINARY = [change for change in CHANGES if change.name in ("add", "replace-disk", "remove", "restart", "upgrade")]


def statuses(*lines: str) -> list[StatusDocument]:
    return [outcome.status for outcome in Scene(*lines).stage.outcomes if outcome.status]


@pytest.mark.parametrize("change", ORDINARY, ids=lambda change: change.name)
def test_ordinary_change_explains_all_but_an_election(change):
    points = numbered(Scene(*change.before, change.command, checked=False).stage.points)
    triggers = [f"at {point}: status" for point in points if point.startswith(ACTS)]
    seen = statuses(*change.before, change.command, *triggers)
    assert seen
    for status in seen:
        assert explained_by_change(status) == (status.ensemble.quorum is QuorumState.HELD), status.ensemble.headline


def test_names_the_change_and_its_step():
    (status,) = statuses("healthy 3", "spare zk4", "add zk4", "at after reconfig: status")
    assert status.ensemble.verdict == "degraded"
    assert change_in_progress(status) == "add zk4, step 2 of 4: add zk4 as an observer"


@pytest.mark.parametrize("fault", ["crash zk2", "diverge zk2", "lose myid zk2", "overwrite zk2", "freeze zk2"])
@pytest.mark.parametrize(("command", "point"), [("add zk6", "after reconfig"), ("restart zk1", "after restart zk1")])
def test_fault_of_another_server_is_not_explained(fault, command, point):
    (status,) = statuses("healthy 5", "spare zk6", command, f"at {point}: {fault}; wait 2s; status; kill")
    assert change_in_progress(status)
    assert not explained_by_change(status)


@pytest.mark.parametrize("end", ["kill", "interrupt"])
def test_run_without_a_process_is_no_change_in_progress(end):
    (status,) = statuses("healthy 3", "spare zk4", "add zk4", f"after step 2: {end}", "wait 60s", "status")
    assert status.ensemble.unfinished
    assert change_in_progress(status) is None
    assert not explained_by_change(status)
