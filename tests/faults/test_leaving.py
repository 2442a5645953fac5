"""A fault occurs while the leader of four is removed. It ends fully removed, or as a member as before."""

from __future__ import annotations

import random
import shutil
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.faults.departure import Departure
from tests.faults.scene import LISTS, Instant
from tests.pace import in_time
from tests.real.conftest import MakeLab
from tests.real.driver import wait_for
from zkprov.hosts.local.host import LocalHost

pytestmark = pytest.mark.real


@pytest.fixture
def scene(make_lab: MakeLab, tmp_path: Path, rng: random.Random) -> Iterator[Departure]:
    with Departure(make_lab(4, seats=rng.choice(LISTS)), tmp_path, rng) as found:
        yield found


@pytest.mark.parametrize(
    ("instant", "late", "where"),
    [(Instant(2, "act"), False, "elsewhere"), (Instant(4, "act"), True, "journal lost")],
    ids=str,
)
def test_killed_and_resumed(scene: Departure, instant: Instant, late: bool, where: str) -> None:
    running = scene.remove()
    scene.reach(running, instant, late=late)
    running.process.kill()
    running.process.wait()
    if where == "journal lost":
        shutil.rmtree(scene.zkprov.journal.parent)
        scene.zkprov.journal.parent.mkdir()
    scene.resumed(scene.elsewhere if where == "elsewhere" else scene.zkprov)


@pytest.mark.parametrize("instant", [Instant(2, "answer"), Instant(3, "answer")], ids=str)
def test_killed_and_aborted(scene: Departure, instant: Instant) -> None:
    """A vote that was only given up is given back; out of the list is out, and what lies there is remembered."""
    running = scene.remove()
    scene.reach(running, instant, late=scene.rng.random() < 0.5)
    running.process.kill()
    running.process.wait()
    done = scene.rng.choice([scene.zkprov, scene.elsewhere])("abort").expect(0)
    if scene.line():
        scene.former()
    elif scene.set_aside() and scene.ledger(f"retired/{scene.new.id}")["fate"] == "set aside":
        assert "is no longer a member" in done.said or "nothing to abort" in done.said
        scene.planned()
    else:
        assert "is no longer a member; its disk is recorded" in done.said
        scene.given_up()


@pytest.mark.parametrize("instant", [Instant(2, "answer")], ids=str)
def test_sigterm_ends_the_run_at_once(scene: Departure, instant: Instant) -> None:
    running = scene.remove()
    scene.reach(running, instant, late=scene.rng.random() < 0.5)
    began = time.monotonic()
    running.signal(signal.SIGTERM)
    done = running.wait(30)
    assert done.code in (0, 7) and in_time(time.monotonic() - began, 6), done
    scene.resumed()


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


@pytest.mark.parametrize("instant", [Instant(3, "sample")], ids=str)
def test_a_removal_continues_when_another_failed_member_is_back(scene: Departure, instant: Instant) -> None:
    """With one of the rest down nobody leaves; what is done already stands, and goes on when it is back."""
    other = scene.rng.choice(scene.rest)
    assert other.id is not None
    running = scene.remove("--step-timeout", "6")
    scene.reach(running, instant)
    scene.signal(signal.SIGKILL, other.id)
    done = running.wait(120)
    LocalHost(other).service.start()
    scene.elected()
    wait_for(lambda: scene.zkprov("check").code == 0, 60, "health")
    assert done.code in (0, 4, 7), done
    if done.code == 4:
        scene.former()
    elif done.code == 7:
        scene.zkprov("resume").expect(0)
        scene.planned()
    else:
        scene.planned()
