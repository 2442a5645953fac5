"""The inputs of `bench.commands`. The measured zkprov makes the lab and the journal, so they have its formats."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import sqlite3
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import yaml

LAB = "bench"
RELEASE = "3.8.6"
NEWER = "3.9.7"
OLDER = "3.8.4"


class Size(NamedTuple):
    """`runs`: in the journal. `other_hosts`: in the inventory, outside the ensemble. `steps`: of the runbook."""

    znodes: int
    sessions: int
    runs: int
    other_hosts: int
    steps: int


SIZES = {"small": Size(1_000, 30, 20, 20, 4), "large": Size(500_000, 2_000, 2_000, 2_000, 40)}
"""`large` is ten times the usual size."""


@contextlib.contextmanager
def lab_of(zkprov: Sequence[str], size: Size, folder: Path) -> Iterator[dict[str, str]]:
    """Starts a lab, and writes the files that the rows name into `folder`. Yields the variables that select them."""
    inventory = folder / "zkprov/labs" / LAB / "inventory.yml"
    variables = {"XDG_STATE_HOME": str(folder), "ZKPROV_JOURNAL": str(folder / "journal.db")}

    def run(line: str) -> str:
        command = [*zkprov, *line.split()]
        return subprocess.check_output(command, cwd=folder, env=os.environ | variables, text=True)

    try:
        releases = f"--release {RELEASE} --also {NEWER} --also {OLDER}"
        run(f"lab up --name {LAB} {releases} --znodes {size.znodes}")
        variables["ZKPROV_INVENTORY"] = str(inventory)
        run("restart zk1 --yes --settle 0 --samples 1")
        run("backup create")
        run("plan restart zk1 --out plan.json")
        _repeat_last_run(folder / "journal.db", size.runs)
        _write_files(folder, size)
        _write_first_hosts(inventory, 3, folder / "members.yml")
        _write_first_hosts(inventory, 4, folder / "one-more.yml")
        yield variables | {
            "INVENTORY": str(inventory),
            "CONNECT": run("connect-string").strip(),
            "SESSIONS": str(size.sessions),
        }
    finally:
        run(f"lab down --name {LAB}")


def wipe(inventory: Path, host: str) -> None:
    """Empties the disks of a server that is down."""
    variables = yaml.safe_load(inventory.read_text())["all"]["children"][LAB]["hosts"][host]
    for name in ("zkprov_data_dir", "zkprov_data_log_dir"):
        shutil.rmtree(variables[name])


def _repeat_last_run(journal: Path, count: int) -> None:
    """Adds copies with other ids, each an hour older."""
    with contextlib.closing(sqlite3.connect(journal)) as db, db:
        (last,) = db.execute("SELECT id FROM run ORDER BY began DESC").fetchone()
        columns = "ensemble, kind, inventory, plan, who, zkprov, began - :age, ended - :age, state, head, attempt"
        for number in range(1, count):
            copy = {"id": f"{number:06x}", "age": 3600 * number, "last": last}
            db.execute(f"INSERT OR IGNORE INTO run SELECT :id, {columns} FROM run WHERE id = :last", copy)
            db.execute("INSERT INTO event (run, event) SELECT :id, event FROM event WHERE run = :last", copy)


def _write_first_hosts(inventory: Path, count: int, copy: Path) -> None:
    """A lab's inventory also has six spare hosts, all of which `sync` would add."""
    document = yaml.safe_load(inventory.read_text())
    group = document["all"]["children"][LAB]
    group["hosts"] = dict(list(group["hosts"].items())[:count])
    copy.write_text(yaml.safe_dump(document))


def _write_files(folder: Path, size: Size) -> None:
    hosts = {f"web{number}": {"rack": number % 40} for number in range(size.other_hosts)}
    (folder / "others.yml").write_text(json.dumps({"web": {"hosts": hosts}}))
    checks = [{"name": f"check {number}", "check": {}} for number in range(size.steps - 2)]
    window = {"time_zone": "UTC", "start": "2027-01-09T00:30", "recurrence": "FREQ=DAILY", "length": "4h"}
    steps = [*checks, {"backup": {}}, {"restart": {}}]
    (folder / "runbook.yml").write_text(json.dumps({"runbook": "bench", "window": window, "steps": steps}))
