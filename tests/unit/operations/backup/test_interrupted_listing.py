"""Ctrl-C ends a backup command soon even if a host hangs, and the message says correctly what remains."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any, cast

import pytest

from tests.support.acted_on_host import before_each_act
from tests.support.backed_up_ensemble import Here, make, room
from tests.support.pace import in_time, patient
from tests.support.surveys import healthy
from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts import backups
from zkprov.hosts.local.host import LocalHost
from zkprov.model.errors import InterruptedRun, NotHealthyError
from zkprov.operations.backup.manage import find
from zkprov.operations.backup.on_all_hosts import on_all

pytestmark = pytest.mark.programs

__all__ = ["room"]
SOON_S = 5.0


@pytest.fixture
def free() -> Iterator[threading.Event]:
    """Set when the test ends: until then the host hangs."""
    event = threading.Event()
    yield event
    event.set()


class Hangs(LocalHost):
    """From the moment on that it is asked for `act`; `at` is called then."""

    def __init__(self, host: Any, act: str, free: threading.Event, at: Any) -> None:
        super().__init__(host)
        self.act = act
        self.free = free
        self.at = at
        self.hung = False
        before_each_act(self, self._hang)

    def _hang(self, act: Any) -> None:
        if act.tag == self.act and not self.hung:
            self.hung = True
            self.at()
        if self.hung:
            self.free.wait()
            raise NotHealthyError("it hung", place=self.name)


def hanging(folder: Path, act: str, free: threading.Event, at: Any) -> Here:
    """Three hosts, of which zk3 hangs."""
    world = Here(folder, healthy(3), 3)
    plain = world.host
    third = Hangs(plain("zk3").host, act, free, at)
    world.host = lambda name: third if name == "zk3" else plain(name)  # type: ignore[method-assign]
    return world


def stop_once_copied(world: list[Here]) -> None:
    while not all((p / "unsealed.json").exists() for n in ("zk1", "zk2") for p in folders(world[0], n)):
        time.sleep(0.01)
    world[0].stop.set()


def folders(world: Here, name: str) -> list[Path]:
    return list(Path(world.host(name).host.backups).glob("2*")) or [Path("none")]


def test_a_signal_removes_the_copies_and_names_the_hanging_host(tmp_path: Path, free: threading.Event) -> None:
    worlds = list[Here]()
    worlds.append(hanging(tmp_path, "copy", free, lambda: stop_once_copied(worlds)))
    began = time.monotonic()
    with pytest.raises(
        InterruptedRun, match=r"stopped by a signal; unknown whether a part of .* remains on zk3"
    ) as told:
        make(worlds[0], run="")
    assert in_time(time.monotonic() - began, SOON_S) and told.value.remedy == "zkprov backup create"
    assert not any(backups.list_backups(worlds[0].host(n)) for n in ("zk1", "zk2"))


def test_a_signal_leaves_nothing_if_all_hosts_answer(tmp_path: Path) -> None:
    world = Here(tmp_path, healthy(3), 3)
    world.stop.set()
    with pytest.raises(
        InterruptedRun, match="stopped by a signal; the unfinished backup 20270115T080000Z-4f1c2a was removed"
    ):
        make(world)
    assert not any(backups.list_backups(world.host(f"zk{i}")) for i in (1, 2, 3))


def test_a_listing_waits_for_no_host_after_a_signal(tmp_path: Path, free: threading.Event) -> None:
    world = hanging(tmp_path, "list", free, lambda: os.kill(os.getpid(), signal.SIGINT))
    began = time.monotonic()
    with pytest.raises(KeyboardInterrupt):
        find(cast(Ensemble, world))
    assert in_time(time.monotonic() - began, SOON_S)


def test_a_host_that_connects_but_is_silent_does_not_block_the_command(tmp_path: Path) -> None:
    """The process itself: its threads are not waited for either."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(60)
        inventory = tmp_path / "hosts.yml"
        port = silent.getsockname()[1]
        inventory.write_text(
            f"zookeeper: {{hosts: {{zk1: {{ansible_host: 127.0.0.1, ansible_port: {port}, ansible_user: nobody}}}}}}\n"
        )
        command = [sys.executable, "-m", "zkprov", "-i", str(inventory), "backup", "list"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, env={**os.environ, "HOME": str(tmp_path)}) as process:
            try:
                there, _ = silent.accept()
                began = time.monotonic()
                process.send_signal(signal.SIGINT)
                _, said = process.communicate(timeout=patient(60))
                took_s = time.monotonic() - began
                there.close()
            finally:
                process.kill()
    assert (process.returncode, said.strip()) == (7, b"stopped; nothing was changed")
    assert in_time(took_s, SOON_S)


def test_answers_are_in_order_and_unexpected_exceptions_are_raised() -> None:
    stop = threading.Event()
    problem = NotHealthyError("no")

    def fails(what: Exception) -> int:
        raise what

    calls = {"b": partial(fails, problem), "a": lambda: 1}
    found = on_all(calls, stop)
    assert list(found.items()) == [("b", problem), ("a", 1)]
    with pytest.raises(ZeroDivisionError):
        on_all({"a": partial(fails, ZeroDivisionError())}, stop)
