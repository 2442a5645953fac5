"""SIGINT and SIGTERM at any instant: exit 7 within 5 s, recorded, and `resume` completes; also while the ensemble hangs."""

from __future__ import annotations

import signal
import time

import pytest

from tests.faults.scene import Instant, Scene
from tests.real.driver import Done, Running, wait_for
from tests.support.pace import in_time
from tests.support.signals import hears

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
def test_a_signal_during_the_planning_stops_the_command_cleanly(scene: Scene) -> None:
    running = scene.add()
    # before that Python itself is still starting, and ends as the system has it
    wait_for(lambda: hears(running.process.pid, signal.SIGTERM))
    scene.reach(running, Instant(0, ""))
    stop(running, signal.SIGTERM).expect(7)
    states = set(scene.history().values())
    assert states <= {"stopped", "aborted"}, states
    scene.resumed(scene.rng.choice([scene.zkprov, scene.elsewhere]))


@pytest.mark.real
@pytest.mark.timeout(180)
def test_a_signal_stops_a_run_cleanly_whatever_it_waits_for(scene: Scene) -> None:
    scene.kill_at(scene.add(), Instant(1, "act"))
    stop_while_it_waits_for_the_lock(scene)
    stop_at_a_reconfig(scene)
    stop_while_the_ensemble_hangs(scene)
    scene.resumed()


def stop_while_it_waits_for_the_lock(scene: Scene) -> None:
    """The session of a killed run still has the lock."""
    resuming = scene.start(scene.zkprov, "resume")
    # before that Python itself is still starting, and ends as the system has it
    wait_for(lambda: hears(resuming.process.pid, signal.SIGTERM) or resuming.process.poll() is not None)
    time.sleep(scene.rng.uniform(0, 3))  # chance is the point
    stop(resuming, signal.SIGTERM).expect(7)


def stop_at_a_reconfig(scene: Scene) -> None:
    running = scene.start(scene.zkprov, "resume")
    scene.reach(running, Instant(2, "act"))
    stop(running, signal.SIGINT).expect(7)
    assert set(scene.history().values()) == {"stopped"}


def stop_while_the_ensemble_hangs(scene: Scene) -> None:
    running = scene.start(scene.zkprov, "resume")
    scene.reach(running, Instant(3, "act"))
    scene.signal(signal.SIGSTOP, 1, 2, 3)
    time.sleep(scene.rng.uniform(0, 3))  # chance is the point: whatever it waits for by now
    done = stop(running, scene.rng.choice([signal.SIGINT, signal.SIGTERM]))
    scene.signal(signal.SIGCONT, 1, 2, 3)
    done.expect(7)
    assert set(scene.history().values()) == {"stopped"}
    wait_for(scene.leader, what="a leader")
    wait_for(lambda: scene.servers(4) or scene.zkprov("check").code == 0, what="a healthy ensemble")
