"""A fault occurs during a rolling restart. In the end, each voter was restarted and has its vote."""

from __future__ import annotations

import os
import random
import re
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.faults.scene import QUICK, Instant, Scene, admin
from tests.real.conftest import MakeLab
from tests.real.driver import Done, Running, Zkprov, edited_inventory, events_in, live_config, mode, wait_for
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab

pytestmark = [pytest.mark.real, pytest.mark.timeout(180)]
STEP = ("--settle", "0")


class Rolling(Scene):
    """As a `Scene`, of which nobody comes in or leaves."""

    is_as_before = False
    """Whether `everybody_votes` has passed, which ends each test."""

    def restart(self, *more: str) -> Running:
        self.before = self.pids()
        return self.start(self.zkprov, "restart", *QUICK, *STEP, *more)

    def modes(self) -> dict[int, str]:
        return {h.id or 0: mode(h) for h in self.lab.founders}

    def pids(self) -> dict[int, int]:
        return {h.id or 0: p.pid for h in self.lab.founders for p in LocalHost(h).processes()}

    def one_leader(self) -> None:
        """Whoever leads when it is his turn hands over, and says for a moment that he leads still."""
        self.sampler.one_leader()

    def everybody_votes(self) -> None:
        """As before: the same list in memory and on disk, everybody votes, and nothing of the run stands."""
        hosts = list(self.lab.founders)
        self.healthy()
        self._same_list(hosts)
        assert len(re.findall(r":participant;", live_config(*hosts))) == len(hosts)
        assert all(admin(h, "zabstate")["voting"] for h in hosts)
        assert not any((Path(f"{h.config_dir}.zkprov") / "run").exists() for h in hosts), "a fence is left"
        self.is_as_before = True

    def restarted(self) -> None:
        now = self.pids()
        assert now.keys() == self.before.keys() and not set(now.values()) & set(self.before.values()), "all run anew"
        self.everybody_votes()

    def resumed(self, machine: Zkprov | None = None) -> Done:
        done = (machine or self.zkprov)("resume", "--events", str(self.folder / "resumed.jsonl")).expect(0)
        if "nothing to resume" in done.said:
            # it was killed before anything was begun, or when all was done
            assert self.pids() == self.before or not set(self.pids().values()) & set(self.before.values())
            self.everybody_votes()
        else:
            self.restarted()
        return done


@pytest.fixture(scope="module")
def idle_labs() -> list[Lab]:
    """The lab of the last test, if that has left it healthy."""
    return []


@pytest.fixture
def scene(make_shared_lab: MakeLab, idle_labs: list[Lab], tmp_path: Path, rng: random.Random) -> Iterator[Rolling]:
    lab = idle_labs.pop() if idle_labs else make_shared_lab(3, spares=1)
    try:
        with Rolling(lab, tmp_path, rng) as found:
            yield found
        if found.is_as_before:
            idle_labs.append(lab)
    finally:
        if lab not in idle_labs:
            lab.down()


def test_a_killed_rolling_restart_is_resumed(scene: Rolling) -> None:
    """It is killed at the first follower, and again at the stop of the leader. Another machine completes it."""
    scene.kill_at(scene.restart(), Instant(1, "act"), late=scene.rng.random() < 0.5)
    scene.resume_and_kill_at(scene.zkprov, Instant(3, "act", 2), late=scene.rng.random() < 0.5)
    scene.resumed(scene.elsewhere)


def test_a_restart_that_is_killed_at_the_handover_is_aborted(scene: Rolling) -> None:
    running = scene.restart("--only", f"zk{scene.leader()}")
    scene.kill_at(running, Instant(1, "answer"), late=scene.rng.random() < 0.5)
    scene.zkprov("abort").expect(0)
    scene.everybody_votes()


@pytest.mark.parametrize(
    ("restarted", "instant", "ended"),
    [
        ("leader", Instant(1, "answer"), "the one that is restarted"),
        ("follower", Instant(1, "act"), "the leader"),
        ("leader", Instant(1, "act"), "another follower"),
    ],
    ids=str,
)
def test_the_run_continues_after_a_killed_server_is_back(
    scene: Rolling, restarted: str, instant: Instant, ended: str
) -> None:
    """It is started again, by whoever looks after it, and the run goes on, by itself or by `resume`."""
    leader = scene.leader()
    own = leader if restarted == "leader" else next(i for i in (1, 2, 3) if i != leader)
    running = scene.restart("--only", f"zk{own}")
    scene.reach(running, instant, late=scene.rng.random() < 0.5)
    others = [i for i in (1, 2, 3) if i != own]
    leads = next(
        (h.id for h in scene.lab.founders if h.id in others and scene.modes().get(h.id) == "leader"), others[0]
    )
    target = {
        "the one that is restarted": own,
        "the leader": leads,
        "another follower": next(i for i in others if i != leads),
    }[ended]
    scene.signal(signal.SIGKILL, target)
    if target != own:
        LocalHost(scene.lab.host(target)).service.start()
    done = running.wait(120)
    assert done.code in (0, 4, 7), done
    if target == own and not LocalHost(scene.lab.host(own)).processes():
        LocalHost(scene.lab.host(own)).service.start()
    if done.code == 7:
        wait_for(lambda: scene.zkprov("resume").code in (0, 4), 60, "a run that can be taken up")
    scene.everybody_votes()


def _wait_for_act(scene: Rolling, running: Running, what: str) -> None:
    wait_for(
        lambda: (
            running.process.poll() is not None
            or any(e["kind"] == "act" and what in e["evidence"]["what"] for e in events_in(scene.events))
        ),
        60,
        what,
    )


def _frozen_with_one_stopped(scene: Rolling) -> tuple[Running, int, int]:
    """zkprov stands still, and the first follower is down; it, and the other follower."""
    leader = scene.leader()
    first, other = (i for i in (1, 2, 3) if i != leader)
    running = scene.restart("--only", f"zk{first}")
    _wait_for_act(scene, running, f"zk{first}: stop")
    running.signal(signal.SIGSTOP)
    for process in scene.servers(first):  # the start was quicker than the signal
        os.kill(process.pid, signal.SIGKILL)
    wait_for(lambda: not scene.servers(first), what="its end")
    return running, first, other


def test_without_a_quorum_the_stopped_server_is_started_once_the_first_zkprov_is_gone(scene: Rolling) -> None:
    """Not before it is gone: as long as its process is there, it may go on at any moment."""
    running, first, other = _frozen_with_one_stopped(scene)
    scene.signal(signal.SIGKILL, other)
    wait_for(lambda: not any(mode(h) for h in scene.lab.founders), what="nobody that serves")
    scene.zkprov("resume").expect(5, "is in progress on this machine", f"kill {running.process.pid}")
    assert not scene.servers(first), "it was started while the run may do so"
    running.process.kill()
    running.process.wait()
    said = scene.zkprov("resume")
    assert scene.servers(first), (said, "the one that was stopped runs again")
    LocalHost(scene.lab.host(other)).service.start()
    wait_for(lambda: scene.zkprov("resume").code in (0, 4), 60, "a run that can be taken up")
    scene.everybody_votes()


def test_a_frozen_run_that_was_taken_over_stops_no_server(scene: Rolling) -> None:
    leader = scene.leader()
    running = scene.restart("--only", f"zk{leader}")
    _wait_for_act(scene, running, "observer")
    os.kill(running.process.pid, signal.SIGSTOP)
    try:
        # its session is to end, for its lock to be given up
        scene.elsewhere("resume", timeout_s=180).expect(0)
        now = scene.pids()
    finally:
        os.kill(running.process.pid, signal.SIGCONT)
    done = running.wait(120)
    assert done.code in (0, 7), done
    assert scene.pids() == now, "what the other made of it stands"
    scene.everybody_votes()


def test_files_that_do_not_start_are_rolled_back_on_the_only_server(make_lab: MakeLab, tmp_path: Path) -> None:
    """While it is down nobody can be asked for leave."""
    lab = make_lab(1, spares=0)
    bad = {**lab.host(1).settings, "serverCnxnFactory": "no.such.Factory"}
    path = edited_inventory(lab, tmp_path / "bad.yml", everywhere={"zkprov_settings": bad})
    zkprov = Zkprov(lab, tmp_path / "runs").with_inventory(path)
    before = (Path(lab.host(1).config_dir) / "zoo.cfg").read_text()
    command = ("restart", "--config", *QUICK, *STEP, "--override", "R4", "--reason", "x")
    zkprov(*command).expect(4, "trial start", "no.such.Factory")
    zkprov(*command, "--accept", "next-start").expect(4, "has its former files and serves again")
    assert (Path(lab.host(1).config_dir) / "zoo.cfg").read_text() == before
    assert not list(Path(f"{lab.host(1).config_dir}.zkprov").glob("before-*"))
    zkprov("check").expect(0)
    zkprov("resume").expect(0, "nothing to resume")
