"""Measures the processor time and the peak memory of each command and each kind of plan, with an empty cache.

A lab has three servers. `own` is zkprov's process, which also does the work of the lab's hosts. `all` adds the programs for
which it waits: Ansible, trial starts, and the Java of `backup verify`. The limits: the memory of zkprov's process, the exit
code of each row, and the own time of a `sync` without differences beside that of `status`.
"""

from __future__ import annotations

import argparse
import shlex
import signal
import sys
import tempfile
from pathlib import Path
from string import Template
from typing import NamedTuple

from bench._inputs import LAB, NEWER, OLDER, SIZES, lab_of, wipe
from bench._usage import Usage, usage_of

MEMORY_MB = 100
SYNC_RATIO = 1.5
CHANGE = "--yes --settle 0"
KEEP = "--keep zk1,zk2,zk3"
REFUSED = 3


class Row(NamedTuple):
    """`command` and `arguments` are typed. `variant` tells rows of one command apart. `code`: the expected exit code.

    `wiped`: a host that loses its data before
    `attempts`: how often it may run until it has that exit code, because an election may still last
    """

    command: str
    arguments: str = ""
    variant: str = ""
    code: int = 0
    wiped: str = ""
    attempts: int = 1

    @property
    def name(self) -> str:
        return f"{self.command} {self.variant}".strip()


ROWS = (
    Row("version"),
    Row("help"),
    Row("config"),
    Row("completion", "bash"),
    Row("lab list"),
    Row("lab status", f"--name {LAB}"),
    Row("status", "--connect $CONNECT", "--connect"),
    Row("status"),
    Row("status", f"-i $INVENTORY -i others.yml -E {LAB}", "among other hosts"),
    Row("sync", "-i members.yml --detailed-exitcode"),
    Row("check"),
    Row("prove"),
    Row("ok-to-stop", "zk1"),
    Row("ok-to-remove", "zk1", code=REFUSED),
    Row("connect-string"),
    Row("discover"),
    Row("render", "zk1"),
    Row("canary", "--for 1s"),
    Row("history"),
    Row("report", "last --html report.html"),
    Row("show", "plan.json"),
    Row("runbook validate", "runbook.yml"),
    Row("runbook schema"),
    Row("runbook status"),
    Row("runbook schedule", "runbook.yml"),
    Row("runbook run", "runbook.yml --dry-run", "--dry-run"),
    Row("pause", "--reason bench"),
    Row("unpause"),
    Row("grant", "--to digest:bench:aGFzaGhhc2hoYXNoaGFzaGhhc2g= --dry-run", "--dry-run"),
    Row("retired list"),
    Row("backup create"),
    Row("backup list"),
    Row("backup fetch", "fetched"),
    Row("backup verify"),
    Row("backup restore", "--dry-run", "--dry-run"),
    Row("plan add-node", "zk4"),
    Row("plan replace-node", "zk1 zk4"),
    Row("plan restart"),
    Row("plan upgrade", f"--to {NEWER}"),
    Row("plan downgrade", f"--to {OLDER} --reason bench"),
    Row("plan set-address", "zk1"),
    Row("plan configure"),
    Row("plan sync", "-i one-more.yml"),
    Row("plan adopt"),
    Row("plan heal"),
    Row("plan leave", code=REFUSED),
    Row("bootstrap", "--dry-run", "--dry-run", REFUSED),
    Row("resume"),
    Row("abort"),
    Row("add-node", f"zk9 {CHANGE}"),
    Row("restart", CHANGE),
    Row("plan set-role", "zk9 observer"),
    Row("plan remove-node", "zk9 --settle 0 --drain 0 --out removal.json"),
    Row("apply", "removal.json --yes"),
    Row("lab load", f"--name {LAB} --rate 10 --sessions $SESSIONS"),
    Row("status", variant="with clients"),
    Row("plan add-node", "zk4", "with clients"),
    Row("lab break pair", f"--name {LAB}"),
    Row("plan heal", KEEP, "of a split"),
    Row("heal", f"{KEEP} {CHANGE}"),
    Row("lab break kill", f"zk1 --name {LAB}"),
    Row("status", variant="with a member down", attempts=20),
    Row("plan replace-node", "zk1 --same-host", "--same-host", wiped="zk1"),
    Row("lab break kill", f"zk2 --name {LAB}", "a second"),
    Row("plan restart", "zk2", "without a quorum"),
    Row("recover", "--wiped zk1=bench --wiped zk2=bench --dry-run", "--dry-run", wiped="zk2"),
)
"""In the order in which they run. Each row from `add-node` on needs those before it in this part."""


def selected(names: list[str]) -> list[Row]:
    """A name also selects the variants and subcommands of its command."""
    rows = [row for row in ROWS if not names or any(f"{row.name} ".startswith(f"{name} ") for name in names)]
    first_change = next(place for place, row in enumerate(ROWS) if row.command == "add-node")
    last = max(map(ROWS.index, rows), default=0)
    return [row for place, row in enumerate(ROWS) if row in rows or first_change <= place < last]


def measure(zkprov: list[str], size: str, rows: list[Row]) -> bool:
    """Prints a line for each row. Returns whether one is beyond a limit."""
    print(
        f"{size}: " + ", ".join(f"{count:,} {what.replace('_', ' ')}" for what, count in SIZES[size]._asdict().items())
    )
    print(f"  {'':30} {'own s':>6} {'all s':>6} {'own MB':>7} {'largest MB':>11}", flush=True)
    usages: dict[str, Usage] = {}
    missed = False
    with tempfile.TemporaryDirectory() as folder, lab_of(zkprov, SIZES[size], Path(folder)) as variables:
        for row in rows:
            if row.wiped:
                wipe(Path(variables["INVENTORY"]), row.wiped)
            words = Template(f"{row.command} {row.arguments}").substitute(variables).split()
            for _ in range(row.attempts):
                used = usages[row.name] = usage_of([*zkprov, *words], Path(folder), variables)
                if used.code == row.code:
                    break
            note = f"  ABOVE {MEMORY_MB} MB" if used.own_mb > MEMORY_MB else ""
            if used.code != row.code:
                note += f"  EXIT CODE {used.code}:\n{used.output}"
            figures = f"{used.own_s:6.2f} {used.all_s:6.2f} {used.own_mb:7.0f} {used.largest_mb:11.0f}"
            print(f"  {row.name:30} {figures}{note}", flush=True)
            missed |= bool(note)

    if "sync" in usages and "status" in usages:
        ratio = usages["sync"].own_s / usages["status"].own_s
        print(f"  sync takes {ratio:.2f} times the own time of status   (limit {SYNC_RATIO})")
        missed |= ratio > SYNC_RATIO
    return missed


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.commands", description=__doc__)
    parser.add_argument("rows", nargs="*", metavar="ROW", help="such as status or 'plan restart'; by default all")
    parser.add_argument("--size", choices=SIZES, help="by default both")
    parser.add_argument(
        "--zkprov",
        type=shlex.split,
        default=[sys.executable, "-m", "zkprov"],
        metavar="COMMAND",
        help="with its full path",
    )
    options = parser.parse_args()
    if unknown := [name for name in options.rows if not selected([name])]:
        parser.error(f"there is no row {unknown[0]}; there are {', '.join(row.name for row in ROWS)}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    missed = [measure(options.zkprov, size, selected(options.rows)) for size in SIZES if options.size in (None, size)]
    return int(any(missed))


if __name__ == "__main__":
    sys.exit(main())
