"""A fault occurs while the leader of four is removed. It ends fully removed, or as a member as before."""

from __future__ import annotations

import random
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.faults.departure import Departure
from tests.faults.scene import LISTS, Instant
from tests.real.conftest import MakeLab
from tests.support.pace import in_time

pytestmark = [pytest.mark.real, pytest.mark.timeout(180)]


@pytest.fixture
def scene(make_lab: MakeLab, tmp_path: Path, rng: random.Random) -> Iterator[Departure]:
    with Departure(make_lab(4, spares=1, seats=rng.choice(LISTS)), tmp_path, rng) as found:
        yield found


def test_stopped_killed_and_resumed(scene: Departure) -> None:
    """SIGTERM ends the run at once, during the handover. Another machine resumes it, and is killed when it stops the server."""
    running = scene.remove()
    scene.reach(running, Instant(2, "answer"), late=scene.rng.random() < 0.5)
    began = time.monotonic()
    running.signal(signal.SIGTERM)
    done = running.wait(30)
    assert done.code in (0, 7) and in_time(time.monotonic() - began, 6), done
    scene.resume_and_kill_at(scene.elsewhere, Instant(4, "act"), late=True)
    scene.lose_journal()
    scene.resumed()


def test_killed_and_aborted(scene: Departure) -> None:
    """After the handover, the server gets its vote back. After the removal, it stays out, and its disk is recorded."""
    scene.kill_at(scene.remove(), Instant(2, "answer"))
    abort(scene)
    if scene.line():  # it follows now, so its removal is the first step
        scene.kill_at(scene.remove("--no-backup"), Instant(1, "answer"), late=scene.rng.random() < 0.5)
        abort(scene)


def abort(scene: Departure) -> None:
    """The run may have gone further before it was killed, so the check depends on what it has done."""
    done = scene.rng.choice([scene.zkprov, scene.elsewhere])("abort").expect(0)
    if scene.line():
        scene.former()
    elif scene.set_aside() and scene.ledger(f"retired/{scene.new.id}")["fate"] == "set aside":
        assert "is no longer a member" in done.said or "nothing to abort" in done.said
        scene.planned()
    else:
        assert "is no longer a member; its disk is recorded" in done.said
        scene.given_up()


@pytest.mark.parametrize(
    ("instant", "how"),
    [(Instant(2, "act"), signal.SIGKILL), (Instant(4, "gates"), signal.SIGSTOP)],
    ids=["2-act-killed", "4-gates-paused"],
)
def test_a_server_that_fails_during_its_removal_is_still_removed(
    scene: Departure, instant: Instant, how: signal.Signals
) -> None:
    """The leader fails as it leaves: there is an election then, and it leaves all the same."""
    assert scene.new.id is not None
    running = scene.remove("--step-timeout", "40")
    scene.reach(running, instant)
    scene.signal(how, scene.new.id)
    done = running.wait(150)
    if done.code == 7:
        scene.zkprov("resume").expect(0)
    else:
        done.expect(0)
    scene.planned()
