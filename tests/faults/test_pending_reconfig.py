"""A voter freezes when the promotion is requested, for longer than the leader waits. The proposal can then never be committed.

The joiner's acknowledgement does not count before it votes; who wakes votes by both lists and finds no leader. The run restarts the joiner.
"""

from __future__ import annotations

import random
import re
import signal
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path

import pytest

from tests.faults.scene import LISTS, Instant, Scene
from tests.real.conftest import MakeLab
from tests.real.driver import Running, client, events_in, mode, wait_for, word
from zkprov.hosts.local.host import LocalHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(240)]
MENDED = "waits to be committed"
LOOKS = re.compile(r"^(\S+ \S+) .* PeerState set to LOOKING$", re.MULTILINE)
MOST_ATTEMPTS = 4


def quick_scene(make_lab: MakeLab, folder: Path, rng: random.Random) -> Scene:
    """As `scene`, of servers that give each other up after 2.5 s."""
    return Scene(make_lab(3, spares=2, seats=rng.choice(LISTS), tick_ms=500), folder, rng)


@pytest.fixture
def quick(make_lab: MakeLab, tmp_path: Path, rng: random.Random) -> Iterator[Scene]:
    with quick_scene(make_lab, tmp_path, rng) as found:
        yield found


def without_the_run(scene: Scene) -> int:
    """A follower that has no session of the run's: what is asked for is asked of others."""
    held = scene.server_of_the_run()
    return next(h.id for h in scene.lab.founders if h.id not in (held, scene.leader()) and h.id)


def stuck(scene: Scene) -> tuple[Running, int]:
    """The run, which waits for its answer, and the frozen voter, which the leader has given up."""
    running = scene.add("--step-timeout", "40")
    scene.reach(running, Instant(3, "step.begun"))
    still = without_the_run(scene)
    leader = scene.lab.host(scene.leader())
    scene.woken.add(scene.lab.host(still).name)
    passed = 0
    while True:
        scene.reach(running, Instant(3, "gates", passed + 1))
        assert running.process.poll() is None, "nothing was proposed"
        # between its last look and what it asks for
        running.signal(signal.SIGSTOP)
        scene.signal(signal.SIGSTOP, still)
        running.signal(signal.SIGCONT)
        wait_for(lambda: "zk_synced_followers\t1" in word(leader, "mntr"), what="the leader gives it up")
        if next_list(scene, leader.id):
            break
        # on a busy machine the run surveys once more, sees that the voter stands still, and waits for it
        passed = len([e for e in events_in(scene.events) if (e["step"], e["kind"]) == (3, "gates")])
        scene.signal(signal.SIGCONT, still)
    return running, still


def next_list(scene: Scene, server_id: int | None) -> bool:
    return any(Path(scene.lab.host(server_id or 0).config_dir).glob("zoo.cfg.dynamic.next"))


def wakes_with_the_proposal(scene: Scene, still: int) -> bool:
    """Wakes the voter. If it notices the closed connection before it reads the proposal, it just joins again."""
    host = scene.lab.host(still)
    log = Path(host.log_dir) / "zookeeper.log"
    begin = len(log.read_text())
    scene.signal(signal.SIGCONT, still)
    looks = wait_for(lambda: LOOKS.search(log.read_text(), begin), what="it leaves the leader")
    try:
        read_at = (Path(host.config_dir) / "zoo.cfg.dynamic.next").stat().st_mtime
    except FileNotFoundError:
        return False
    return read_at <= datetime.fromisoformat(looks[1]).timestamp()


@pytest.mark.timeout(240 * MOST_ATTEMPTS)
@pytest.mark.parametrize("how", ["by itself", "resume"])
def test_a_run_survives_a_voter_that_freezes_during_the_promotion(make_lab, tmp_path_factory, rng, how: str) -> None:
    for _ in range(MOST_ATTEMPTS):
        with quick_scene(make_lab, tmp_path_factory.mktemp("attempt"), rng) as scene:
            running, still = stuck(scene)
            if how == "resume":
                running.process.kill()
                running.process.wait()
            if wakes_with_the_proposal(scene, still):
                is_mended(scene, running, how)
                return
            done = scene.zkprov(how) if how == "resume" else running.wait(120)
            done.expect(0, "has the members {1,2,3,4}")
            nobody_is_held(scene)
    pytest.fail("the voter never read the proposal")


def is_mended(quick: Scene, running: Running, how: str) -> None:
    if how == "by itself":
        done = running.wait(120).expect(0, "has the members {1,2,3,4}")
    else:
        # nothing of the run is known there, and nobody can be asked: what is wrong is told, and what a person can do
        quick.elsewhere("resume").expect(4, "no server opened a session")
        quick.elsewhere("status").expect(
            3, "cannot-commit", MENDED, "it restarts zk4", "looks for a leader with both configurations"
        )
        quick.elsewhere("heal", "--yes").expect(4, "there is no other side to fence", MENDED)
        done = quick.zkprov(how).expect(0, "has the members {1,2,3,4}")
    assert MENDED in done.said and "restart zk4, so that the members elect" in done.said, done
    nobody_is_held(quick)


def nobody_is_held(scene: Scene) -> None:
    assert all(LocalHost(h).fence.held_by() is None for h in (*scene.lab.founders, scene.new))
    scene.planned()


def test_the_joiner_keeps_its_vote_if_the_frozen_voter_never_returns(quick: Scene) -> None:
    """Then who is promoted votes in its place; its run waits for the one that is missing, and stops with the joiner a voter."""
    running, still = stuck(quick)
    quick.signal(signal.SIGKILL, still)
    wait_for(lambda: [e for e in events_in(quick.events) if e["kind"] == "mend"], 60, "the restart")
    left = [h for h in (*quick.lab.founders, quick.new) if h.id != still]
    wait_for(lambda: sorted(mode(h) for h in left) == ["follower", "follower", "leader"], 60, "they elect without it")
    with client(*left) as session:
        session.create("/written")
    LocalHost(quick.lab.host(still)).service.start()
    done = running.wait(120)
    if done.code == 7:
        done = quick.zkprov("resume")
    done.expect(0, "has the members {1,2,3,4}")
    nobody_is_held(quick)
