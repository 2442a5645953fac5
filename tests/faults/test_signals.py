"""SIGINT and SIGTERM at any instant: exit 7 within 5 s, recorded, and `resume` completes; also while the ensemble hangs."""

from __future__ import annotations

import signal
import time

import pytest

from tests.faults.scene import Instant, Scene
from tests.pace import in_time
from tests.real.driver import Done, Running, wait_for
from tests.signals import hears

LIMIT_S = 5.0


def stop(running: Running, number: signal.Signals, *, again: bool = True) -> Done:
    """Signals the command, and once more a moment later; it ends in time."""
    began = time.monotonic()
    running.process.send_signal(number)
    if again and running.process.poll() is None:
        time.sleep(0.1)  # in the middle of whatever the first one began
        running.process.send_signal(number)
    done = running.wait(30)
    assert in_time(time.monotonic() - began, LIMIT_S), done
    return done


@pytest.mark.real
@pytest.mark.parametrize(
    ("instant", "number"),
    [(Instant(0, ""), signal.SIGTERM), (Instant(2, "act"), signal.SIGINT)],
    ids=["planning-term", "2-act-int"],
)
def test_a_signal_at_any_instant_stops_the_run_cleanly(scene: Scene, instant: Instant, number: signal.Signals) -> None:
    running = scene.add()
    # before that Python itself is still starting, and ends as the system has it
    wait_for(lambda: hears(running.process.pid, signal.SIGTERM))
    scene.reach(running, instant, late=scene.rng.random() < 0.5)
    done = stop(running, number)
    if done.code == 0:  # it was done before the signal was heard
        assert "has the members {1,2,3,4}" in done.said
        scene.planned()
        return
    done.expect(7)
    states = set(scene.history().values())
    assert states <= {"stopped", "aborted"}, states
    scene.resumed(scene.rng.choice([scene.zkprov, scene.elsewhere]))


@pytest.mark.real
@pytest.mark.parametrize("instant", [Instant(3, "act")], ids=str)
def test_a_signal_stops_the_run_while_the_ensemble_hangs(scene: Scene, instant: Instant) -> None:
    running = scene.add()
    scene.reach(running, instant)
    scene.signal(signal.SIGSTOP, 1, 2, 3)
    time.sleep(scene.rng.uniform(0, 3))  # chance is the point: whatever it waits for by now
    done = stop(running, scene.rng.choice([signal.SIGINT, signal.SIGTERM]))
    scene.signal(signal.SIGCONT, 1, 2, 3)
    done.expect(7)
    assert set(scene.history().values()) == {"stopped"}
    wait_for(scene.leader, what="a leader")
    wait_for(lambda: scene.zkprov("check").code == 0 or scene.servers(4), what="a healthy ensemble")
    scene.resumed()


@pytest.mark.real
def test_a_signal_stops_resume_while_it_waits_for_the_lock(scene: Scene) -> None:
    running = scene.add()
    scene.reach(running, Instant(1, "act"))
    running.process.kill()
    running.process.wait()
    resuming = scene.zkprov.start("resume")
    # before that Python itself is still starting, and ends as the system has it
    wait_for(lambda: hears(resuming.process.pid, signal.SIGTERM) or resuming.process.poll() is not None)
    time.sleep(scene.rng.uniform(0, 3))  # chance is the point
    stop(resuming, signal.SIGTERM).expect(7)
    scene.resumed()
