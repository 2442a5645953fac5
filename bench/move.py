"""Counts what a move to new hosts costs five kinds of clients, and what a rolling restart costs them.

Three adopted servers move to three new hosts with `zkprov sync`, while each client writes once a second. Each move has an
ensemble of its own. The parts are:

  restart    a rolling restart, to compare with
  hook       the hook before-remove moves all clients
  no-hook    the run stops; the operator moves the clients, and resumes it
  forgotten  the hook forgets the fixed list, so the run stops; the operator resumes it with a corrected hook

It needs root and Debian's packages, like the tests in `tests/hosts`.
"""

from __future__ import annotations

import argparse
import shlex
import statistics
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path
from unittest.mock import patch

import pytest

from bench._applications import CLIENTS, KINDS, Application, FixedList
from tests.hosts.conftest import ending_connections
from tests.hosts.hooks import Waiting
from tests.hosts.layouts import ROLE, Layout
from tests.hosts.machines import Machines
from tests.hosts.operator import BRIEF
from tests.hosts.years import ADOPT, Years
from tests.real import driver
from zkprov.model.exit_codes import ExitCode

MOST_DISCONNECTS = 4
"""Limit for the median client of each kind in a move."""
PACE = ("--yes", "--settle", "2s")
SYNC = ("sync", *PACE, "--season", "40s", "--reason", "a benchmark")
LIMIT_S = 900


class LayoutWithClientPorts(Layout):
    """Curator follows only server lines that have a client port."""

    def lines(self, count: int, own: int) -> str:
        return super().lines(count, own).replace("\n", ";2181\n")


class Site:
    """Three adopted servers with their applications, and three empty hosts. All end with `ending`."""

    def __init__(self, ending: ExitStack, *, shows_output: bool) -> None:
        self.folder = folder = Path(ending.enter_context(tempfile.TemporaryDirectory()))
        self._shows_output = shows_output
        ending.enter_context(ending_connections(ending.enter_context(pytest.MonkeyPatch.context())))
        machines = ending.enter_context(Machines(folder / "machines", 6 + len(KINDS)))
        layout = LayoutWithClientPorts(*ROLE._replace(has_names=False))
        self._years = Years(lambda *_, **__: machines, folder, layout)
        self.zkprov = self._years.zkprov
        self.zkprov.view = ()
        self.zkprov(*ADOPT, timeout_s=LIMIT_S).expect(0)

        self._old, self._new, others = list(machines)[:3], list(machines)[3:6], list(machines)[6:]
        self.applications = [kind(machines, at, folder, ending) for kind, at in zip(KINDS, others, strict=True)]
        for application in self.applications:
            application.use(self._old)
        self._wait_until_all_write()

    def ask_for_move(self) -> None:
        variables = self._years.made.variables
        for machine in self._old:
            variables["host_vars"][machine.name]["zkprov_state"] = "absent"
        for machine in self._new:
            variables["host_vars"][machine.name] = {"zkprov_address": machine.address, "zkprov_jvm_flags": BRIEF}
        self._years.made.of(6)

    def move(self, applications: Sequence[Application]) -> None:
        for application in applications:
            application.use(self._new)
        self._wait_until_all_write()

    def _wait_until_all_write(self) -> None:
        for application in self.applications:
            application.wait_until_all_write()

    def report(self, title: str, done: driver.Done, expected: ExitCode) -> bool:
        """Prints what the clients have met in this part. Returns whether that is within the limits."""
        if self._shows_output or done.code != expected:
            print(done.out, done.err, sep="")
        done.expect(expected)
        self._wait_until_all_write()
        print(f"{title}, after {done.took_s:.0f} s; least / median / most of {CLIENTS} clients")
        return all([self._report_on(application) for application in self.applications])  # noqa: C419 - prints each

    def _report_on(self, application: Application) -> bool:
        events = application.events()
        counts = Counter((event.client, event.kind) for event in events)
        disconnects, deposed, expired = (
            [counts[client, kind] for client in range(CLIENTS)] for kind in ("disconnected", "deposed", "expired")
        )
        written = {event.znode.rpartition("/")[2] for event in events if event.kind == "wrote"}
        with driver.client(*(host for host in self._years.hosts[:6] if driver.mode(host))) as session:
            session.sync(application.parent)
            lost = written - set(session.get_children(application.parent))
        leaderships = "-" if isinstance(application, FixedList) else _spread(deposed)
        print(
            f"  {application.name:28} disconnects {_spread(disconnects):15} leaderships lost {leaderships:15}"
            f" sessions expired {sum(expired)}   writes lost {len(lost)} of {len(written)}"
        )
        return statistics.median(disconnects) <= MOST_DISCONNECTS and not any(expired) and not lost


def _spread(counts: list[int]) -> str:
    return f"{min(counts)} / {statistics.median(counts):g} / {max(counts)}"


def restart(site: Site) -> bool:
    is_quiet = site.report("a rolling restart", site.zkprov("restart", *PACE, timeout_s=LIMIT_S), ExitCode.DONE)
    for application in site.applications:
        application.forget_events()
    return is_quiet


def _run_with_hook(site: Site, command: Sequence[str], applications: Sequence[Application]) -> driver.Done:
    """Each call writes another hook, which moves these applications."""
    hook = Waiting(Path(tempfile.mkdtemp(dir=site.folder)) / "hooks", "before-remove")
    running = site.zkprov.start(*command, *hook.options)
    with hook.held(running):
        if running.process.poll() is None:
            site.move(applications)
    return running.wait(LIMIT_S)


def with_hook(site: Site) -> bool:
    site.ask_for_move()
    # the sessions behind a balancer remain, so the run stops once
    _run_with_hook(site, SYNC, site.applications).expect(ExitCode.INTERRUPTED)
    return site.report("a move with a hook, after its stop", _run_with_hook(site, ["resume"], ()), ExitCode.DONE)


def without_hook(site: Site) -> bool:
    site.ask_for_move()
    site.report("a move without a hook, until its stop", site.zkprov(*SYNC, timeout_s=LIMIT_S), ExitCode.INTERRUPTED)
    site.move(site.applications)
    return site.report("the whole move without a hook", site.zkprov("resume", timeout_s=LIMIT_S), ExitCode.DONE)


def with_forgetful_hook(site: Site) -> bool:
    site.ask_for_move()
    forgotten = [application for application in site.applications if isinstance(application, FixedList)]
    stopped = _run_with_hook(site, SYNC, [each for each in site.applications if each not in forgotten])
    is_quiet = site.report("a move whose hook forgets the fixed list, until its stop", stopped, ExitCode.INTERRUPTED)
    site.report("that whole move", _run_with_hook(site, ["resume"], forgotten), ExitCode.DONE)
    return is_quiet


PARTS: dict[str, Callable[[Site], bool]] = {
    "restart": restart,
    "hook": with_hook,
    "no-hook": without_hook,
    "forgotten": with_forgetful_hook,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--zkprov", type=shlex.split, default=driver.COMMAND, help="the command of another release")
    parser.add_argument("--show", action="store_true", help="print what zkprov says")
    options = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)

    passed = []
    site = None
    with patch.object(driver, "COMMAND", options.zkprov), ExitStack() as ending:
        for part in options.parts:
            site = site or Site(ending, shows_output=options.show)
            passed.append(PARTS[part](site))
            if part != "restart":
                ending.close()
                site = None
    return int(not all(passed))


if __name__ == "__main__":
    sys.exit(main())
