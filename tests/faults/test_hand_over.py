"""Several zkprov processes at once: the lock, and a run that was taken over while it was frozen."""

from __future__ import annotations

import signal

import pytest

from tests.faults.scene import QUICK, Instant, Scene
from tests.real.driver import Zkprov, client, live_config


@pytest.mark.real
@pytest.mark.timeout(180)
def test_a_run_that_was_taken_over_changes_nothing_more(scene: Scene) -> None:
    """One process freezes while it starts the joiner, and a second one at the promotion. A third completes the run."""
    first = scene.add()
    scene.reach(first, Instant(1, "act"), late=scene.rng.random() < 0.5)
    first.signal(signal.SIGSTOP)
    second = scene.start(scene.elsewhere, "resume")
    scene.reach(second, Instant(3, "act"), late=scene.rng.random() < 0.5)
    second.signal(signal.SIGSTOP)
    Zkprov(scene.lab, scene.folder / "third")("resume").expect(0)

    members = [*scene.lab.founders, scene.new]
    completed = (scene.servers(), live_config(*members), scene.ledger("run"))
    newcomer = _created(scene, "members/4")
    for machine, running in ((scene.zkprov, first), (scene.elsewhere, second)):
        running.signal(signal.SIGCONT)
        done = running.wait(60)
        if done.code != 0:
            done.expect(7, "taken over")
        assert (scene.servers(), live_config(*members), scene.ledger("run")) == completed
        assert _created(scene, "members/4") == newcomer, "the newcomer's time was begun again"
        assert set(scene.history(machine).values()) <= {"stopped", "done"}
        machine("resume").expect(0, "nothing to resume")
        assert set(scene.history(machine).values()) == {"done"}, "the machine has learnt how it ended"
    scene.planned()


def _created(scene: Scene, name: str) -> int:
    with client(*scene.lab.founders) as session:
        return int(session.exists(f"/zkprov/{name}").czxid)


@pytest.mark.real
def test_of_two_runs_at_once_only_one_succeeds(scene: Scene) -> None:
    first = scene.add()
    second = scene.elsewhere.start("add-node", "zk5", *QUICK)
    codes = sorted((first.wait().code, second.wait().code))
    assert codes[0] == 0 and codes[1] in (5, 6), codes
    config = live_config(*scene.lab.founders)
    assert ("server.4=" in config) != ("server.5=" in config)
    assert not (scene.servers(4) and scene.servers(5)), "two joiners were started"
    assert scene.zkprov("check").code == 0
