"""Three adopted hosts move to three new ones by one `sync`, under writes. Every client was given only the old hosts.

With `pytest -s`, the tests print what the operator sees.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.dependents.kafka_cluster import Kafka
from tests.dependents.lock_holders import LockHolders
from tests.dependents.solr import Solr
from tests.dependents.system import MEMBERS, System, busy, connect_string
from tests.hosts.conftest import can_have_machines, make_machines, no_connection_outlives_a_test
from tests.hosts.layouts import DEBIAN
from tests.hosts.operator import QUICK
from tests.hosts.years import ADOPT, Years
from tests.real.driver import Done, Load, Running, Zkprov, client, events_in, live_config, mode, tree, wait_for
from tests.support.pace import paced

__all__ = ["can_have_machines", "make_machines", "no_connection_outlives_a_test"]

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]

SYNC = ("sync", *QUICK, "--season", "40s", "--reason", "a test", "--no-backup")
RUN_S = 600
SESSION_S = 18
"""Kafka's default. Solr's and Curator's are longer."""


class Site:
    """Debian's package on zk1 to zk3, adopted, with its clients. The inventory asks for zk4 to zk6 instead."""

    def __init__(self, years: Years, make_system) -> None:
        self.years = years
        self.old, self.new = years.hosts[:3], years.hosts[3:]
        self.systems = [make_system(kind, round(paced(SESSION_S))) for kind in (Solr, Kafka, LockHolders)]
        self.solr, self.kafka, self.application = self.systems
        self.connect_string = connect_string(self.old)

        years.zkprov(*ADOPT, timeout_s=RUN_S).expect(0)
        years.made.variables["zkprov_admin_port"] = 8080  # a short newcomer period needs its digests
        years.made.of(3)("sync", *QUICK, timeout_s=RUN_S).expect(0)
        for system in self.systems:
            system.start(self.old, self.old)

        for host in self.old:
            years.made.variables["host_vars"][host.name]["zkprov_state"] = "absent"
        years.zkprov.view = ()

    def declaring(self, *systems: System) -> Zkprov:
        return self.years.made.of(6, zkprov_dependents=[system.declared() for system in systems])

    @contextmanager
    def writes(self) -> Iterator[None]:
        """All systems write meanwhile, and so does a client that knows all six hosts. None of its writes may be lost."""
        with ExitStack() as writers:
            load = writers.enter_context(Load(self.years.hosts, per_s=50))
            writers.enter_context(busy(self.solr))
            writers.enter_context(busy(self.kafka))
            yield
        print(f"a client wrote {len(load.acknowledged)} znodes; its longest pause was {load.longest_gap_s:.2f} s")
        assert not load.missing(self.new[0])

    def move_clients(self, given: str) -> None:
        """The operator's automation: restarts the instances one by one, unless they have this string already."""
        if given == self.connect_string:
            return
        servers = [host for host in self.years.hosts if str(host.client) in given.split(",")]
        assert servers == self.new, given
        for system in self.systems:
            for member in MEMBERS:
                system.restart_member(member, servers)
        self.connect_string = given

    def sessions(self) -> set[int]:
        """The sessions that hold a znode of a system."""
        with client(*self.years.hosts) as session:
            znodes = [tree(session, root) for root in ("/solr", "/kafka", "/application")]
        return {stat.ephemeralOwner for system in znodes for _, stat in system.values()} - {0}

    def member_ids(self) -> list[int]:
        return sorted(map(int, re.findall(r"^server\.(\d+)=", live_config(*self.new), re.MULTILINE)))

    def assert_clients_work(self) -> None:
        for system in self.systems:
            system.wait_until_it_works()
        assert not self.application.losses()

    def assert_has_moved(self) -> None:
        assert self.member_ids() == [4, 5, 6]
        assert not any(map(mode, self.old))
        self.assert_clients_work()
        zkprov = self.declaring(self.solr, self.kafka)
        zkprov("check", "--timeout", "20").expect(0)
        zkprov("sync", "--detailed-exitcode", "--timeout", "20").expect(0)


class Hook:
    """A `before-remove` that passes its connect string to the test, whose processes the clients are, and waits for it."""

    def __init__(self, folder: Path) -> None:
        # beside the folder: a plan is bound to all that lies within
        self._request = folder.with_name("request")
        self.options = ("--playbooks", str(folder))
        folder.mkdir()
        (folder / "before-remove").write_text(
            "#!/bin/sh\n"
            f"echo \"$ZKPROV_CONNECT_STRING\" >'{self._request}.new'\n"
            f"mv '{self._request}.new' '{self._request}'\n"
            f"while [ -e '{self._request}' ]; do sleep 0.1; done\n"
        )
        (folder / "before-remove").chmod(0o755)

    def serve(self, running: Running, site: Site) -> Done:
        """Moves the clients whenever the hook asks for that, until the run ends."""
        try:
            while running.process.poll() is None:
                wait_for(lambda: self._request.exists() or running.process.poll() is not None, RUN_S, "the hook")
                if self._request.exists():
                    site.move_clients(self._request.read_text().strip())
                    self._request.unlink()
        finally:
            running.process.kill()
            self._request.unlink(missing_ok=True)
        return running.wait()


def shown(done: Done) -> Done:
    print(f"\n$ zkprov {' '.join(done.arguments)}\n{done.out}{done.err}exit {done.code} after {done.took_s:.0f} s")
    return done


@pytest.fixture
def site(make_machines, make_system, tmp_path: Path) -> Site:
    return Site(Years(make_machines, tmp_path, DEBIAN, 3, spares=3), make_system)


def test_without_a_hook_the_move_stops_before_the_first_removal(site: Site) -> None:
    sessions = site.sessions()
    assert len(sessions) == len(site.systems) * len(MEMBERS)
    shown(site.declaring(site.kafka)(*SYNC, timeout_s=RUN_S)).expect(3, "Refused (R13)", "knows zk1, zk2, zk3")

    zkprov = site.declaring()
    with site.writes():
        stopped = shown(zkprov(*SYNC, timeout_s=RUN_S))
        stopped.expect(7, connect_string(site.new))
        for system in (site.solr, site.kafka):
            assert all(system.name_of(member) in stopped.err for member in MEMBERS), stopped
        assert site.member_ids() == [1, 2, 3, 4, 5, 6]
        assert all(map(mode, site.old))
        site.assert_clients_work()
        assert site.sessions() == sessions
        assert site.application.count("took the lock") == 1

        site.move_clients(connect_string(site.new))
        shown(zkprov("resume", "--yes", timeout_s=RUN_S)).expect(0)
    site.assert_has_moved()


def test_a_hook_moves_the_clients_within_one_sync(site: Site, tmp_path: Path) -> None:
    """The hook does not restart the test's own writer, so the run stops once for that session."""
    hook, events = Hook(tmp_path / "hooks"), tmp_path / "events"
    zkprov = site.declaring(site.solr, site.kafka)
    with site.writes():
        running = zkprov.start(*SYNC, *hook.options, "--events", str(events))
        stopped = shown(hook.serve(running, site)).expect(7, "remain after the hook before-remove. 1 session from")
        assert not any(
            system.name_of(member) in stopped.err.partition("Stopped")[2]
            for system in (site.solr, site.kafka)
            for member in MEMBERS
        )
        done = shown(hook.serve(zkprov.start("resume", "--yes", "--events", str(events)), site)).expect(0)
    assert not [event for event in events_in(events) if event["kind"] == "warning"], done
    site.assert_has_moved()
