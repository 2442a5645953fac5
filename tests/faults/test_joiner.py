"""The joiner, a member or the leader dies or freezes while zk4 is being added."""

from __future__ import annotations

import re
import signal

import pytest

from tests.faults.scene import NEW, Instant, Scene
from tests.real.driver import live_config, wait_for


def voter(scene: Scene) -> bool:
    return bool(re.search(rf"^server\.{NEW}=\S+:participant;", live_config(*scene.lab.founders), re.MULTILINE))


@pytest.mark.real
@pytest.mark.parametrize(
    ("instant", "how"),
    [(Instant(1, "act"), signal.SIGKILL), (Instant(3, "sample"), signal.SIGSTOP)],
    ids=["1-act-killed", "3-sample-paused"],
)
def test_a_joiner_that_fails_before_it_votes_is_undone(scene: Scene, instant: Instant, how: signal.Signals) -> None:
    others = scene.servers(1, 2, 3)
    # samples enough that those of the promotion are still being taken
    running = scene.add("--samples", "15", "--step-timeout", "6")
    scene.reach(running, instant)
    wait_for(lambda: scene.servers(NEW) or running.process.poll() is not None, what="the joiner's process")
    scene.signal(how, NEW)
    done = running.wait(90)
    assert scene.servers(1, 2, 3) == others, "another member was touched"
    assert not voter(scene), done
    done.expect(4, "set-aside", "stopped; its data was moved to")
    assert scene.set_aside()
    assert set(scene.history().values()) == {"undone"}
    scene.former()


@pytest.mark.real
@pytest.mark.parametrize(
    ("instant", "which", "how"),
    [
        pytest.param(Instant(3, "act"), "leader", signal.SIGKILL, id="3-act-leader-killed"),
        pytest.param(Instant(2, "act"), "follower", signal.SIGSTOP, id="2-act-follower-paused"),
        pytest.param(Instant(2, "act"), "other follower", signal.SIGKILL, id="2-act-other-follower-killed"),
    ],
)
def test_a_run_in_which_a_member_fails_is_completed_or_undone(
    scene: Scene, instant: Instant, which: str, how: signal.Signals
) -> None:
    """One of the three holds the session that asks for the reconfig: it loses its answer. One of them leads: there is an election."""
    leader = scene.leader()
    followers = [i for i in (1, 2, 3) if i != leader]
    failing = {"leader": leader, "follower": followers[0], "other follower": followers[1]}[which]
    running = scene.add("--step-timeout", "20")
    scene.reach(running, instant)
    scene.signal(how, failing)
    returns = scene.rng.random() < 0.5
    if returns:
        wait_for(lambda: running.process.poll() is not None or scene.rng.random() < 0.02, 90, "chance")
        back(scene, failing, how)
    done = running.wait(120)
    if not returns:
        back(scene, failing, how)
    assert done.code in (0, 4, 7), done
    wait_for(lambda: len({live_config(h) for h in scene.lab.founders}) == 1, what="one list")
    if done.code == 4:
        assert set(scene.history().values()) == {"undone"}
        scene.former()
    elif done.code == 0:
        scene.planned()
    else:
        wait_for(scene.leader, what="a leader")
        scene.zkprov("resume").expect(0)
        scene.planned()


def back(scene: Scene, server_id: int, how: signal.Signals) -> None:
    """The member is started again, or goes on."""
    if how is signal.SIGSTOP:
        scene.woken.add(scene.lab.host(server_id).name)
        scene.signal(signal.SIGCONT, server_id)
    else:
        from zkprov.hosts.local.host import LocalHost

        LocalHost(scene.lab.host(server_id)).service.start()


@pytest.mark.real
@pytest.mark.parametrize(("instant", "ends"), [(Instant(2, "undo"), "resume")], ids=str)
def test_a_run_that_is_killed_while_it_undoes_can_be_ended(scene: Scene, instant: Instant, ends: str) -> None:
    running = scene.add("--step-timeout", "4")
    scene.reach(running, Instant(2, "answer"))
    scene.signal(signal.SIGKILL, NEW)
    scene.reach(running, instant, late=scene.rng.random() < 0.5)
    running.process.kill()
    running.process.wait()
    done = scene.elsewhere(ends)
    if "nothing to" not in done.said:  # else it was undone by then
        done.expect(4 if ends == "resume" else 0)
    assert scene.set_aside()
    scene.former()
