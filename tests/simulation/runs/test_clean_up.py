"""Ensembles on one host share its fence. `abort` on one of them leaves the runs and servers of the other alone."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.simulation.support.parts import Parts
from tests.simulation.support.scene import Scene
from tests.support.plans import plan
from zkprov.model.errors import BusyError
from zkprov.plan.run_state import State


@pytest.mark.guard
def test_a_named_run_that_is_unfinished_on_another_ensemble_keeps_its_fence():
    scene = Scene("healthy 3")
    Parts(scene).journal.begin(plan("aaaaaa", "other"), "hosts.yml", "you", 0.0)
    scene.world.machines["zk1"].fence = ("aaaaaa", 0)
    error = scene.play("zkprov abort aaaaaa").error
    assert isinstance(error, BusyError)
    assert error.remedy == "zkprov abort aaaaaa -i hosts.yml -E other"
    assert scene.world.machines["zk1"].fence == ("aaaaaa", 0)


def test_the_plan_of_another_ensemble_stops_no_server_of_this_one():
    scene = Scene("healthy 3", "spare zk4", "add zk4", "at after start zk4: kill; cut off zk4", "wait 15s", "abort")
    journal = Parts(scene).journal
    record = journal.get_run(scene.last.result.run)
    journal.begin(replace(record.plan, ensemble="other"), "hosts.yml", "you", 0.0, attempt=record.attempt)
    journal.finish(record.id, State.ABORTED, 1.0)
    scene.play("repair", "abort")
    machine = scene.world.machines["zk4"]
    assert machine.server is not None
    assert machine.data is not None
    assert not machine.fence
