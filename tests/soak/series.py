"""`python -m tests.soak.series`: many changes in a row on one busy ensemble, without any fault.

The changes take turns: add, restart, remove, replace, and to another release and back. `zkprov check` follows each of them.
The ensemble is healthy, so every exit code other than 0 counts as a false stop, except the stop of a move for its clients.
Exits with 1 after a false stop or a lost write.
"""

from __future__ import annotations

import argparse
import itertools
import logging
import os
import random
import shutil
import signal
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

import msgspec

from tests.real.busy import (
    FORCE_SNAPSHOTS,
    PRODUCTION,
    SnapshotSyncs,
    fresh_record,
    leader_among,
    make_busy,
    members_of,
    wipe_removed,
)
from tests.real.driver import Done, Zkprov, word
from tests.support.pace import set_pace
from zkprov.hosts.local.processes import end
from zkprov.lab import traffic
from zkprov.lab.busy.sizes import DEFAULT_ZNODE_BYTES, Data
from zkprov.lab.lab import Lab
from zkprov.lab.provision import DEFAULT_RELEASE
from zkprov.model.inventory.hosts import InventoryHost

KINDS = ("add", "restart", "remove", "replace", "upgrade")
OTHER_RELEASE = {"3.6": "3.7.2", "3.7": "3.8.6", "3.8": "3.9.7", "3.9": "3.8.6", "3.10": "3.9.7"}
REASON = ("--reason", "a series of changes")
SEASON = ("--season", "2s", *REASON)
"""With the usual 15 minutes, R2 would rightly refuse the second replacement."""
SPARES = 3
"""So few that the hosts and ids of removed servers are soon used again."""
LIMIT_S = 1800.0
"""Ends a command that hangs."""


class Series:
    """`false_stops`: commands that did not end with 0. `lost`: acknowledged writes that a member lacks or lacked."""

    def __init__(self, lab: Lab, options: argparse.Namespace, folder: Path) -> None:
        self.lab = lab
        self.options = options
        self.folder = folder
        self.zkprov = Zkprov(lab, folder / "runs")
        self.load = traffic.load_of(lab)
        self.done = self.false_stops = self.lost = 0
        self._chance = random.Random(options.seed)
        self._release = options.release
        self._spares = itertools.cycle([*lab.hosts[3:], *lab.hosts[:3]])

    def run(self) -> None:
        """Make all changes. This ends early if a write is lost, or if `check` does not end with 0."""
        kinds = itertools.cycle(self.options.kinds)
        print(f"{'#':>3}  {'change':32} exit  took, s  pause, s  snapshots  check  lost", flush=True)
        while self.done < self.options.changes and not self.lost:
            kind = next(kinds) if self._release == self.options.release else "upgrade"
            if not self._change(*self._command(kind)):
                return

    def _command(self, kind: str) -> tuple[str, tuple[str, ...]]:
        """The title of the next change of this kind, and its arguments."""
        members = members_of(self.lab)
        leader = leader_among(members)
        followers = [host for host in members if host != leader]
        leaving = leader if self._chance.random() < 0.5 else self._chance.choice(followers)
        whom = f"{leaving.name} (leader)" if leaving == leader else leaving.name
        if kind == "restart":
            return f"restart {len(members)} servers", ("restart",)
        if kind == "upgrade":
            return self._release_command()
        if (kind == "remove" and len(members) > 3) or (kind == "add" and len(members) >= 5):
            return f"remove {whom}", ("remove-node", leaving.name)
        joiner = next(host for host in self._spares if host not in members)
        if Path(joiner.config_dir).parent.exists():
            self._run(*wipe_removed(joiner))
        if kind == "replace":
            return f"replace {whom} by {joiner.name}", ("replace-node", leaving.name, joiner.name, *SEASON)
        return f"add {joiner.name}", ("add-node", joiner.name, *SEASON, "--wait")

    def _release_command(self) -> tuple[str, tuple[str, ...]]:
        is_home = self._release == self.options.release
        target = self.options.other_release if is_home else self.options.release
        verb = "upgrade" if _numbers(target) > _numbers(self._release) else "downgrade"
        return f"{verb} to {target}", (verb, "--to", target, "--soak", self.options.settle, *REASON)

    def _change(self, title: str, arguments: tuple[str, ...]) -> bool:
        """Make one change, and print its line. Returns whether the ensemble is healthy afterwards."""
        self.done += 1
        syncs = SnapshotSyncs(self.lab.hosts)
        began = time.time()
        changed = self._run(*arguments, "--yes", "--settle", self.options.settle)
        checked = self._run("check")
        if "--to" in arguments and changed.code == 0:
            self._release = arguments[arguments.index("--to") + 1]
        pauses = fresh_record(self.load).pauses
        pause_s = max((pause.seconds for pause in pauses if pause.began + pause.seconds > began), default=0.0)
        report = self.load.report(traffic.access_to(self.lab))
        self.lost = report.lost_writes
        print(
            f"{self.done:3}  {title:32} {changed.code:4}  {changed.took_s:7.1f}  {pause_s:8.2f}  "
            f"{syncs.count():9}  {checked.code:5}  {self.lost:4}",
            flush=True,
        )
        return checked.code == 0

    def _run(self, *arguments: str) -> Done:
        running = self.zkprov.start(*arguments)
        try:
            done = running.wait(LIMIT_S)
        finally:
            # after an interrupt, it would start servers again
            running.process.kill()
        if done.code == 7 and "so the clients must be moved now" in done.said:
            return self._run("resume", "--yes")
        if done.code:
            self._record_false_stop(done)
        return done

    def _record_false_stop(self, done: Done) -> None:
        """Count and print it, and keep what the servers say at this moment."""
        self.false_stops += 1
        evidence = self.folder / f"stop-{self.done}-{done.arguments[0]}"
        evidence.mkdir()
        output = f"$ zkprov {' '.join(done.arguments)}\n{done.out}{done.err}[exit {done.code}]\n"
        (evidence / "output.txt").write_text(output)
        for host in self.lab.hosts:
            if Path(host.log_dir).exists():
                (evidence / f"{host.name}.txt").write_text(word(host, "srvr") + word(host, "mntr") + _digests(host))
                shutil.copytree(host.log_dir, evidence / f"{host.name}.log")
        (evidence / "status.json").write_text(self.zkprov("status", "--output", "json").out)
        print(f"FALSE STOP in change {self.done}; the evidence is in {evidence}\n{output}", flush=True)


def _numbers(release: str) -> tuple[int, ...]:
    return tuple(int(part) for part in release.split("."))


def _digests(host: InventoryHost) -> str:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with direct.open(f"http://{host.admin}/commands/hash", timeout=5) as answer:
            return str(answer.read().decode())
    except OSError as error:
        return f"no digests: {error}"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.soak.series", description=__doc__)
    parser.add_argument("--changes", type=int, default=50)
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS, help="these take turns")
    parser.add_argument("--znodes", type=int, default=200_000)
    parser.add_argument("--znode-size", type=int, default=DEFAULT_ZNODE_BYTES, metavar="BYTES")
    parser.add_argument("--rate", type=int, default=PRODUCTION.writes_per_s, metavar="WRITES_PER_S")
    parser.add_argument("--sessions", type=int, default=PRODUCTION.sessions)
    parser.add_argument("--release", default=DEFAULT_RELEASE)
    parser.add_argument("--other-release", help="the release to go to and come back from (default: a neighbour)")
    parser.add_argument("--settle", default="1s", help="for --settle and --soak of each change")
    parser.add_argument("--force-snapshots", action="store_true", help="a restarted server always gets a snapshot")
    parser.add_argument("--seed", type=int, default=1, help="chooses the servers that leave")
    parser.add_argument("--folder", type=Path, help="where the evidence stays (default: a new one in /tmp)")
    options = parser.parse_args()
    options.other_release = options.other_release or OTHER_RELEASE.get(options.release.rpartition(".")[0])
    if "upgrade" in options.kinds and not options.other_release:
        parser.error(f"name the release to change to from {options.release}: --other-release")
    return options


def main() -> int:
    options = parse_options()
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    set_pace()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if options.folder:
        options.folder.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix="zkprov-series-", dir=options.folder))
    os.environ["XDG_STATE_HOME"] = str(folder)
    data = Data(options.znodes, options.znode_size)
    load = msgspec.structs.replace(PRODUCTION, writes_per_s=options.rate, sessions=options.sessions)
    also = [options.other_release] if "upgrade" in options.kinds else []
    settings = FORCE_SNAPSHOTS if options.force_snapshots else None
    print(f"{data.znodes:,} znodes, {load.writes_per_s} writes a second, {load.sessions} sessions, {options.release}")

    lab = Lab.create("series", 3, options.release, spares=SPARES, also=also, data=data, settings=settings)
    series = Series(lab, options, folder)
    began = time.monotonic()
    passed = False
    try:
        make_busy(lab, data, load)
        series.run()
        report = traffic.stop_load(lab)
        print(
            f"{series.done} changes in {time.monotonic() - began:.0f} s: {series.false_stops} false stops, "
            f"{report.lost_writes} of {report.load.acknowledged_writes:,} acknowledged writes lost, "
            f"{report.load.sessions_expired} sessions expired, longest write pause {report.load.longest_pause_s:.2f} s"
        )
        if report.unreachable:
            print(f"the writes were not compared on the servers {report.unreachable}")
        passed = not (series.false_stops or report.lost_writes or report.unreachable)
    except KeyboardInterrupt:
        print("\ninterrupted")
    finally:
        if passed:
            lab.down()
            shutil.rmtree(folder)
        else:
            series.load.stop()
            end(lab.processes(), 0)
            print(f"the servers are stopped; their files and the journal are in {folder}")
    return int(not passed)


if __name__ == "__main__":
    sys.exit(main())
