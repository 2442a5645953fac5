"""The copies that a heal makes before it stops a server: a few at a time, and complete on all hosts."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from tests.support.fake_ensemble import fake_ensemble, inventory_of
from tests.support.pace import in_time, patient
from zkprov.hosts.acts.backup import CopyBackup, Saved
from zkprov.model.errors import InterruptedRun, NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.backup.on_all_hosts import PLAYS_AT_ONCE, BackupOfRun, copies_at_once, copy_disks


@dataclass
class CopyingHost:
    name: str
    host: InventoryHost
    transport: Any


class Hosts(dict[str, Any]):
    """zk1 … `count`. `meet`: so many copies wait for each other; `failing`: hosts whose copy fails.

    `log`: what began and ended, in order.
    """

    def __init__(self, count: int, *, meet: int = 1, failing: tuple[str, ...] = (), connection: str = "ssh") -> None:
        self.log: list[tuple[str, str]] = []
        self.failing = failing
        self.slow: tuple[str, ...] = ()
        self.lock = threading.Lock()
        self.under_way = self.most = 0
        self.while_copying: Callable[[], object] = partial(threading.Barrier(meet).wait, patient(20))
        for name in (f"zk{i}" for i in range(1, count + 1)):
            transport = SimpleNamespace(perform=partial(self.copy, name))
            self[name] = CopyingHost(name, InventoryHost(name, name, connection=connection), transport)

    def copy(self, host: str, act: CopyBackup) -> Saved:
        assert act.data
        with self.lock:
            self.log.append(("began", host))
            self.under_way += 1
            self.most = max(self.most, self.under_way)
        try:
            self.while_copying()
            if host in self.slow:
                time.sleep(0.3)
            if host in self.failing:
                raise NotHealthyError("no room", place=host)
        finally:
            with self.lock:
                self.under_way -= 1
                self.log.append(("ended", host))
        return Saved(1)

    def of(self, what: str) -> list[str]:
        return [host for kind, host in self.log if kind == what]


def copy(hosts: Hosts, most: int, stop: threading.Event | None = None) -> None:
    copy_disks(hosts, BackupOfRun("20270115T080000Z-4f1c", "4f1c"), most, stop or threading.Event())


def test_copies_four_hosts_at_a_time_in_order() -> None:
    hosts = Hosts(8, meet=4)
    copy(hosts, 4)
    assert hosts.most == 4 and sorted(hosts.of("ended")) == list(hosts)
    assert set(hosts.of("began")[:4]) == {"zk1", "zk2", "zk3", "zk4"}, "begun in the order of the plan"
    one = Hosts(3)
    copy(one, 1)
    assert one.log == [(what, host) for host in one for what in ("began", "ended")]


def test_a_failed_copy_ends_the_backup_and_is_named() -> None:
    hosts = Hosts(8, failing=("zk2",))
    with pytest.raises(NotHealthyError, match="zk2: no room"):
        copy(hosts, 1)
    assert hosts.of("began") == ["zk1", "zk2"]


def test_a_failure_is_reported_after_the_running_copies_have_ended() -> None:
    hosts = Hosts(2, meet=2, failing=("zk1",))
    hosts.slow = ("zk2",)
    with pytest.raises(NotHealthyError, match="zk1: no room"):
        copy(hosts, 2)
    assert sorted(hosts.of("ended")) == ["zk1", "zk2"]


def test_the_first_of_several_failures_is_reported() -> None:
    with pytest.raises(NotHealthyError, match="zk2: no room"):
        copy(Hosts(4, meet=4, failing=("zk4", "zk2", "zk3")), 4)


def test_no_copy_begins_after_a_signal() -> None:
    stop = threading.Event()
    hosts = Hosts(6)
    hosts.while_copying = stop.set
    with pytest.raises(InterruptedRun, match="stopped by a signal"):
        copy(hosts, 1, stop)
    assert hosts.of("began") == ["zk1"]


def test_an_unexpected_exception_is_raised() -> None:
    hosts = Hosts(3)
    hosts.while_copying = lambda: 1 / 0
    with pytest.raises(ZeroDivisionError):
        copy(hosts, 1)
    assert hosts.of("began") == ["zk1"]


def test_the_waiting_thread_receives_signals() -> None:
    """A signal is heard in the main thread alone, which waits for the copies meanwhile."""
    import os
    import signal

    stop = threading.Event()
    hosts = Hosts(2)
    hosts.while_copying = lambda: stop.wait(patient(20))
    before = signal.signal(signal.SIGUSR1, lambda *_: stop.set())
    try:
        threading.Timer(0.1, lambda: os.kill(os.getpid(), signal.SIGUSR1)).start()
        began = time.monotonic()
        with pytest.raises(InterruptedRun):
            copy(hosts, 2, stop)
        assert in_time(time.monotonic() - began, 10)
    finally:
        signal.signal(signal.SIGUSR1, before)


def test_connections_and_hooks_limit_the_copies_at_a_time() -> None:
    def of(hosts: Hosts, hooks: tuple[str, ...] = ()) -> int:
        return copies_at_once(fake_ensemble(inventory_of(), hooks=hooks), hosts)

    assert of(Hosts(7)) == PLAYS_AT_ONCE == 4 and of(Hosts(2)) == 2
    assert of(Hosts(7, connection="local")) == 7
    assert of(Hosts(7), ("before-backup",)) == of(Hosts(7), ("after-backup",)) == 1
    assert of(Hosts(7), ("before-start",)) == 4
