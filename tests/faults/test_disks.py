"""Full disks, damaged journals and plan files, and a member whose disk is wiped."""

from __future__ import annotations

import json
import random
import resource
import shutil
import sqlite3
import subprocess
from pathlib import Path

import pytest

from tests.faults.scene import QUICK, Instant, Scene
from tests.real.conftest import MakeLab
from tests.real.driver import COMMAND, live_config, wait_for
from tests.support.pace import patient
from zkprov.hosts.local.host import LocalHost
from zkprov.lab import outage
from zkprov.lab.lab import Lab


@pytest.fixture(autouse=True)
def no_bytecode(monkeypatch: pytest.MonkeyPatch) -> None:
    """Under a limit on the size of files, Python leaves truncated bytecode, at which all later imports fail."""
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")


@pytest.fixture(scope="module")
def one_server(make_shared_lab: MakeLab) -> Lab:
    return make_shared_lab(1, spares=3)


@pytest.fixture
def calm(one_server: Lab, tmp_path: Path, rng: random.Random) -> Scene:
    """For refusals, which leave the lab as it was. No client writes."""
    return Scene(one_server, tmp_path, rng)


def full(file: Path, pid: int) -> None:
    """No file that the process writes may grow beyond what `file` has now: to SQLite as good as a full disk."""
    size = file.stat().st_size
    resource.prlimit(pid, resource.RLIMIT_FSIZE, (size, size))


@pytest.mark.real
def test_a_full_disk_before_the_run_changes_nothing(calm: Scene) -> None:
    journal = calm.folder / "full" / "journal.db"

    def limited() -> None:
        resource.setrlimit(resource.RLIMIT_FSIZE, (8192, 8192))

    command = [*COMMAND, "--journal", str(journal), "-i", str(calm.lab.inventory_path), "add-node", "zk4", *QUICK]
    done = subprocess.run(command, preexec_fn=limited, capture_output=True, text=True, check=False, timeout=patient(60))
    assert done.returncode == 2 and "free disk space for the journal" in done.stderr, done
    assert str(journal) in done.stderr.replace("\n", "") and "Traceback" not in done.stderr
    assert calm.ledger("run") is None and calm.ledger("ensemble") is None
    calm.former(untouched=True)


@pytest.mark.real
def test_damaged_journals_and_plans_are_refused(calm: Scene) -> None:
    """All of them: one error with the file's name, exit 2, and nothing is touched."""
    journal = calm.zkprov.journal
    plan = calm.folder / "plan.json"
    calm.zkprov("plan", "add-node", "zk4", *QUICK[1:], "--out", str(plan)).expect(0)
    good = plan.read_text()
    made = json.loads(plan.read_text())
    edited = {**made, "plan": {**made["plan"], "leader": 2}}
    newer = {**made, "format": 99}
    for text, word in ((good[:-200], "incomplete"), (json.dumps(edited), "edited"), (json.dumps(newer), "format 99")):
        plan.write_text(text)
        done = calm.zkprov("apply", str(plan), "--yes").expect(2, word)
        assert str(plan) in done.err.replace("\n", "") and "next" in done.err, done
    plan.write_text(good)
    for damage, word in ((b"junk" * 2000, "not a database"), (None, "format 99")):
        journal.unlink(missing_ok=True)
        if damage is None:
            with sqlite3.connect(journal) as database:
                database.execute("PRAGMA user_version=99")
        else:
            journal.write_bytes(damage)
        before = journal.read_bytes()
        for arguments in (("apply", str(plan), "--yes"), ("resume",), ("abort",), ("history",)):
            done = calm.zkprov(*arguments).expect(2, word)
            assert str(journal) in done.err.replace("\n", ""), done
        assert journal.read_bytes() == before
    journal.unlink()
    assert calm.ledger("ensemble") is None
    calm.former(untouched=True)


@pytest.mark.real
@pytest.mark.parametrize("instant", [Instant(2, "answer")], ids=str)
def test_a_full_disk_during_the_run_stops_it(scene: Scene, instant: Instant) -> None:
    running = scene.add()
    scene.reach(running, instant)
    full(scene.zkprov.journal.with_name("journal.db-wal"), running.process.pid)
    done = running.wait(60).expect(7, "journal", "free disk space for the journal")
    run = scene.ledger("run")
    assert run["state"] == "stopped", done
    scene.resumed()


@pytest.mark.real
def test_a_wiped_member_is_a_newcomer_again(scene: Scene) -> None:
    """Only `version-2` is lost. tests/real/test_season.py wipes a whole disk."""
    # The first run also shows that a reader of events which fails is reported, and does not stop the run.
    scene.zkprov("add-node", "zk4", *QUICK, "--events", "/dev/full").expect(0, "No space left")
    assert "\nserver.4=" in live_config(*scene.lab.founders)
    marks = {h.id: (Path(h.data_dir) / ".zkprov-disk").read_text() for h in (*scene.lab.founders, scene.new)}
    assert len(set(marks.values())) == 4 and all(marks.values())
    assert all(scene.ledger(f"members/{i}")["disk"] == mark.strip() for i, mark in marks.items())
    wiped = next(i for i in (1, 2, 3) if i != scene.leader())
    outage.kill(scene.lab, wiped)
    for folder in {scene.lab.host(wiped).data_dir, scene.lab.host(wiped).data_log_dir}:
        shutil.rmtree(Path(folder) / "version-2")
    LocalHost(scene.lab.host(wiped)).service.start()
    wait_for(lambda: scene.zkprov("check").code == 0, what="a healthy ensemble")
    # {wiped, 4, 5} would be a quorum of five; without the wipe {4, 5} would not
    scene.zkprov("add-node", "zk5", *QUICK).expect(3, "R2", str(wiped))
    season = ("--season", "2s", "--reason", "a test", "--wait")
    scene.zkprov("add-node", "zk5", *QUICK, *season, timeout_s=90).expect(0, "has the members {1,2,3,4,5}")
    assert scene.ledger(f"members/{wiped}")["disk"] not in ("", marks[wiped].strip())
