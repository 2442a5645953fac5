"""A split on real machines, with clients that write on every side, is detected and healed over SSH without a loss."""

from __future__ import annotations

import fcntl
import random
import signal
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from tests.hosts.operator import Operator
from tests.hosts.wrong_runbook import Incident
from tests.incidents.ways_out import SALVAGE, nothing_is_lost, one_ensemble
from tests.real.driver import Done, events_in, mode, wait_for
from tests.support.pace import in_time
from zkprov.lab.writers import stop_writers
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.backup.on_all_hosts import PLAYS_AT_ONCE
from zkprov.remote.backup.folder import GIVEN_UP

pytestmark = pytest.mark.real
QUICK = (
    "--settle", "0", "--samples", "1", "--sample-interval", "0.1", "--season", "6s", "--reason", "a test", "--step-timeout", "60s",
)  # fmt: skip


@pytest.mark.timeout(1500)
def test_a_split_is_detected_and_healed_over_ssh_without_a_loss(
    operator: Callable[[int], Operator], tmp_path: Path, rng: random.Random
) -> None:
    incident = Incident(operator(7), tmp_path)
    try:
        incident.outage()
        incidents = incident.zkprov("status", "--output", "json").json["incidents"]
        assert "second-leader" in [found["shape"] for found in incidents]
        incident.zkprov("check").expect(3, "UNSAFE", "second-leader", "two leaders", "zkprov heal --plan")
        keep = incident.sides["old"][0].name
        plan = incident.zkprov("plan", "heal", "--keep", keep, *QUICK, "--output", "json").expect(0).json["plan"]
        losing = [
            s for side in plan["split"]["sides"] if side["name"] != plan["split"]["keep"] for s in side["servers"]
        ]
        command = ("heal", "--keep", keep, "--yes", *QUICK)
        fail_at_one_backup(incident, command)
        interrupt_the_backups(incident, command)
        healed = kill_and_resume(incident, rng.choice([step["number"] for step in plan["steps"][1:]]))
    finally:
        stop_writers(tmp_path)
    members = [incident.hosts[s["id"] - 1] for s in plan["base"]["servers"]]
    one_ensemble(incident, incident.zkprov, members)
    fenced_ones_are_off(incident, members, [s["host"] for s in losing])
    incident.zkprov("heal", "--yes").expect(0, "nothing to heal")
    files = salvaged(incident, healed)
    assert len(files) == len(plan["split"]["sides"]) - 1
    there, letters, _ = nothing_is_lost(incident, members, files, [])
    assert there and letters


def fail_at_one_backup(incident: Incident, command: tuple[str, ...]) -> None:
    """One host cannot make its backup. No server is stopped, and no run remains."""
    broken = incident.made.machines[incident.sides["new"][-1].name]
    broken.shell("touch /var/lib/zookeeper.backups")
    events = incident.folder / "failed.jsonl"
    ended = incident.zkprov(*command, "--events", str(events), timeout_s=400)
    ended.expect(4, "no server was stopped", f"{broken.name}: backup.yml")
    assert not _begun(events, 2) and all(mode(h) for side in incident.sides.values() for h in side)
    for machine in incident.made.machines:
        if machine != broken:
            names = machine.shell("ls -A /var/lib/zookeeper.backups 2>/dev/null || true").split()
            assert set(names) <= {".lock", GIVEN_UP}, "what was copied elsewhere is no backup, and is gone"
    incident.zkprov("resume").expect(3, "no run was found")
    broken.shell("rm /var/lib/zookeeper.backups")


def interrupt_the_backups(incident: Incident, command: tuple[str, ...]) -> None:
    """Stops the run by a signal, and kills its resumption, each while several disks are copied."""
    assert in_time(copying(incident, command, signal.SIGINT).expect(7, "zkprov resume").took_s, 60)
    assert copying(incident, ("resume",), signal.SIGKILL).code < 0
    assert all(mode(h) for side in incident.sides.values() for h in side), "no server stops before all is copied"


def copying(incident: Incident, command: tuple[str, ...], number: signal.Signals) -> Done:
    """The command, which gets this signal while it copies the disks of several hosts."""
    plays = incident.zkprov.folder / "state" / "zkprov" / "plays"
    events = incident.folder / f"{number.name}.jsonl"
    running = incident.zkprov.start(*command, "--events", str(events))
    try:
        # what one that was killed has left lies there until the next play begins
        wait_for(lambda: _begun(events, 1) and len(_held(plays)) > 2, 120, "plays on several hosts")
        assert len(_held(plays)) <= PLAYS_AT_ONCE
    finally:
        running.signal(number)
        ended = running.wait(60)
    return ended


def _held(plays: Path) -> list[Path]:
    """The workplaces of plays that somebody is at."""

    def held(work: Path) -> bool:
        try:
            with (work / "lock").open() as lock:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        except OSError:
            pass
        return False

    return [work for work in plays.glob(".play-*") if held(work)]


def kill_and_resume(incident: Incident, number: int) -> Done:
    """Resumes the run, kills it when step `number` has begun, and resumes it again."""
    events = incident.folder / "events.jsonl"
    running = incident.zkprov.start("resume", "--events", str(events))
    try:
        wait_for(partial(_begun, events, number), 240, f"step {number}")
    finally:
        running.signal(signal.SIGKILL)
        running.wait()
    assert all(mode(h) for h in incident.sides["old"]), f"the kept side serves, after step {number}"
    return incident.zkprov("resume", timeout_s=400).expect(0, "Done:")


def _begun(events: Path, step: int) -> bool:
    return any(e["kind"] == "step.begun" and e["step"] == step for e in events_in(events))


def fenced_ones_are_off(incident: Incident, members: list[InventoryHost], losing: list[str]) -> None:
    """Whoever is not of the kept list runs no more, will not by itself after a reboot, and has nothing where a server would look for it."""
    here = {h.name for h in members}
    for name in losing:
        machine = incident.made.machines[name]
        assert machine.shell("ls -d /var/lib/zookeeper.heal-*").strip(), name
        if name not in here:
            assert not machine.shell("pgrep -f [Q]uorumPeerMain || true").strip()
            assert machine.shell("systemctl is-enabled zookeeper || true").strip() != "enabled"
            assert not machine.shell("ls -d /etc/zookeeper /var/lib/zookeeper 2>/dev/null || true").strip()


def salvaged(incident: Incident, healed: Done) -> list[Path]:
    """The files of stranded writes, by the commands that `heal` suggests."""
    files = []
    for number, command in enumerate(SALVAGE.findall(healed.said)):
        file = incident.folder / f"{number}-stranded"
        incident.zkprov(*command.split(), "-o", str(file), timeout_s=120).expect(0, "stranded write")
        assert all((file.with_name(f"{file.name}.disks")).iterdir())
        files.append(file)
    return files
