"""A watch with `--connect` follows the members that it has seen."""

from __future__ import annotations

import pytest

from tests.simulation.support.parts import Parts
from tests.simulation.support.scene import Scene
from zkprov.checks.health import Condition
from zkprov.checks.overall import Severity
from zkprov.ensemble.ensemble import inventory_of_addresses
from zkprov.ensemble.surveys.watch import Watcher


class Watched:
    """A watch that was given zk1, zk2 and zk3, and has seen them move to zk4, zk5 and zk6."""

    def __init__(self, *setup: str) -> None:
        self._scene = Scene(setup[0], "spare zk4, zk5, zk6", *setup[1:], checked=False)
        endpoints = tuple(self._scene[name].host.client for name in ("zk1", "zk2", "zk3"))
        ensemble = Parts(self._scene, inventory=inventory_of_addresses(endpoints)).ensemble
        ensemble.hosts.endpoints = endpoints
        self._watcher = Watcher(ensemble)
        assert self.after("wait 1s").condition is Condition.SAFE
        assert self.after("add zk4 zk5 zk6 --wait", "wait 16m").condition is Condition.SAFE
        assert self.after("remove zk1 zk2 zk3").condition is Condition.SAFE

    def after(self, *lines: str):
        self._scene.play(*lines)
        return self._watcher.follow()


@pytest.mark.parametrize("setup", ["healthy 3", "adopted 3"])
def test_the_new_members_are_watched_as_the_former_ones_were(setup):
    watched = Watched(setup)
    assert watched.after("wait 30s").topology.live_voters == {4, 5, 6}
    assert watched.after("crash zk4", "wait 20s").condition is Condition.DEGRADED
    assert watched.after("crash zk5", "wait 20s").overall.severity is Severity.CRITICAL
    assert watched.after("start zk4, zk5", "wait 20s").condition is Condition.SAFE


@pytest.mark.parametrize("earlier_run", ["wait 1s", "restart zk1"], ids=["without a ledger", "with a ledger"])
def test_a_second_ensemble_at_the_former_addresses_is_unsafe_and_not_followed(earlier_run):
    watched = Watched("healthy 3", earlier_run, "back up zk1, zk2, zk3")
    assert watched.after("restore zk1, zk2, zk3", "wait 20s").condition is Condition.UNSAFE

    # for two surveys, only the second ensemble answers
    watched.after("crash zk4, zk5, zk6", "wait 20s")
    watched.after("wait 2s")
    returned = watched.after("crash zk1, zk2, zk3", "start zk4, zk5, zk6", "wait 20s")
    assert (returned.condition, returned.topology.live_voters) == (Condition.SAFE, {4, 5, 6})
