"""The joiner, a member or the leader dies or freezes while zk4 is being added."""

from __future__ import annotations

import re
import signal

import pytest

from tests.faults.scene import NEW, Instant, Scene
from tests.real.driver import live_config, wait_for
from zkprov.hosts.local.host import LocalHost


def voter(scene: Scene) -> bool:
    return bool(re.search(rf"^server\.{NEW}=\S+:participant;", live_config(*scene.lab.founders), re.MULTILINE))


@pytest.mark.real
@pytest.mark.timeout(180)
def test_a_joiner_that_fails_before_it_votes_is_undone(scene: Scene) -> None:
    fail_joiner(scene, Instant(1, "act"), signal.SIGKILL)
    fail_joiner(scene, Instant(3, "sample"), signal.SIGSTOP)


def fail_joiner(scene: Scene, instant: Instant, how: signal.Signals) -> None:
    """Adds zk4, and signals its server. The run must leave the members as they were."""
    earlier = set(scene.set_aside())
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
    assert set(scene.set_aside()) > earlier
    assert set(scene.history().values()) == {"undone"}
    scene.former()


@pytest.mark.real
@pytest.mark.parametrize(
    ("instant", "which", "how"),
    [
        pytest.param(Instant(3, "act"), "leader", signal.SIGKILL, id="3-act-leader-killed"),
        pytest.param(Instant(2, "act"), "follower", signal.SIGSTOP, id="2-act-follower-paused"),
    ],
)
def test_a_run_in_which_a_member_fails_is_completed_or_undone(
    scene: Scene, instant: Instant, which: str, how: signal.Signals
) -> None:
    """The leader's failure causes an election. If a follower has the session of the run, the reconfig loses its answer."""
    failing = scene.leader()
    running = scene.add("--step-timeout", "20")
    if which == "follower":
        followers = [i for i in (1, 2, 3) if i != failing]
        scene.reach(running, Instant(1, "step.begun"))
        asked = scene.server_of_the_run()
        failing = asked if asked in followers else followers[0]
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
        LocalHost(scene.lab.host(server_id)).service.start()
