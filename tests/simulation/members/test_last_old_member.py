"""A move whose last old member is dead has no step at which the run could stop for the clients."""

from __future__ import annotations

from tests.simulation.support.scene import Scene


def test_the_plan_that_removes_it_says_that_the_clients_must_be_moved():
    scene = Scene("healthy 3", "spare zk4, zk5, zk6, zk7", "client app knows zk1, zk2, zk3 kind=curator")
    says_so = []
    for old in range(1, 5):
        outcome = scene.play("wait 1h", f"crash zk{old}", "wait 30s", f"zkprov replace-node zk{old} zk{old + 3}")
        assert outcome.exit_code == 0
        says_so.append("no old member stays" in outcome.text)
    assert says_so == [False, False, True, False]
