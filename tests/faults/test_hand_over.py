"""Several zkprov processes at once: the lock, `pause`, and a run that was taken over while it was frozen."""

from __future__ import annotations

import signal

import pytest

from tests.faults.scene import QUICK, Instant, Scene
from tests.real.driver import client, live_config, version_of


@pytest.mark.real
@pytest.mark.parametrize("instant", [Instant(1, "act"), Instant(3, "act")], ids=str)
def test_a_run_that_was_taken_over_changes_nothing_more(scene: Scene, instant: Instant) -> None:
    running = scene.add()
    scene.reach(running, instant, late=scene.rng.random() < 0.5)
    running.process.send_signal(signal.SIGSTOP)
    scene.elsewhere("resume").expect(0)
    members = [*scene.lab.founders, scene.new]
    servers = scene.servers()
    config = live_config(*members)
    run = scene.ledger("run")
    newcomer = _created(scene, "members/4")
    running.process.send_signal(signal.SIGCONT)
    done = running.wait(60)
    if "nothing to resume" not in done.said and done.code != 0:
        done.expect(7, "taken over")
    assert (scene.servers(), live_config(*members), scene.ledger("run")) == (servers, config, run)
    assert _created(scene, "members/4") == newcomer, "the newcomer's time was begun again"
    assert set(scene.history().values()) <= {"stopped", "done"}
    scene.zkprov("resume").expect(0, "nothing to resume")
    scene.planned()
    assert set(scene.history().values()) == {"done"}, "the first machine has learnt how it ended"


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


@pytest.mark.real
def test_pause_stops_the_run_before_its_next_reconfig(scene: Scene) -> None:
    before = version_of(live_config(*scene.lab.founders))
    running = scene.add()
    scene.reach(running, Instant(1, "act"))
    scene.elsewhere("pause", "--reason", "the building is on fire").expect(0)
    done = running.wait(60).expect(7, "the building is on fire", "zkprov unpause")
    assert version_of(live_config(*scene.lab.founders)) == before, "it stops before the next act"
    assert set(scene.history().values()) == {"stopped"}, done
    scene.zkprov("resume").expect(5, "the building is on fire")
    scene.elsewhere("unpause").expect(0)
    scene.resumed()
    scene.zkprov("pause", "--reason", "holidays").expect(0)
    scene.zkprov("add-node", "zk5", *QUICK).expect(5, "holidays")
    assert not scene.servers(5)
