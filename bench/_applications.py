"""The applications of `bench.move`. Each has several clients of one kind, and the address of a machine of its own.

Their programs log one event a line: the number of a client, and `disconnected`, `deposed`, `expired` or `wrote ZNODE`.
"""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.protocol.states import KazooState

from tests.hosts.machines import Machine, Machines
from tests.real.driver import wait_for
from tests.real.maven_jars import SMALL_JVM, classpath_of, compile_java
from tests.support.debian import unpack
from zkprov.lab.provision import java

CLIENTS = 6
"""Of each application."""
JARS = ("org.apache.curator:curator-recipes:5.9.0", "org.slf4j:slf4j-nop:1.7.36")
HAPROXY_CFG = """\
listen zookeeper
  bind 127.0.0.1:2181
  mode tcp
  balance roundrobin
  option redispatch
  option tcp-check
  tcp-check send srvr
  tcp-check expect string Mode:
  timeout connect 5s
  timeout client 5m
  timeout server 5m
"""


class Event(NamedTuple):
    client: int
    kind: str
    znode: str


class Application:
    """`use(servers)` starts it, or gives it other servers as its operator would. It ends with `ending`."""

    name: str

    def __init__(self, machines: Machines, machine: Machine, folder: Path, ending: ExitStack) -> None:
        self.parent = f"/{type(self).__name__}"
        self._near = machines.near(machine)
        self._folder = folder
        self._log = folder / f"{type(self).__name__}.events"
        self._ending = ending
        self._clients: subprocess.Popen[str] | None = None

    def use(self, servers: Sequence[Machine]) -> None:
        raise NotImplementedError

    def events(self) -> list[Event]:
        lines = [line.split() for line in self._log.read_text().split("\n")[:-1]]
        return [Event(int(client), kind, "".join(znode)) for client, kind, *znode in lines]

    def forget_events(self) -> None:
        self._log.write_text("")

    def wait_until_all_write(self) -> None:
        known = len(self.events())
        wait_for(lambda: time.sleep(0.3) or self._writers_since(known) == CLIENTS, 90, f"writes of {self.name}")

    def _writers_since(self, known: int) -> int:
        return len({event.client for event in self.events()[known:] if event.kind == "wrote"})

    def _start(self, *command: str) -> subprocess.Popen[str]:
        with self._log.open("a") as log:
            process = subprocess.Popen([*self._near, *command], stdin=subprocess.PIPE, stdout=log, text=True)
        self._ending.enter_context(process)
        self._ending.callback(process.kill)
        return process

    def _start_latches(self, connect_string: str, *, follows: bool = False) -> subprocess.Popen[str]:
        jars = classpath_of("curator-recipes-5.9.0-quiet", JARS)
        if not (self._folder / "Latches.class").exists():
            compile_java(Path(__file__).with_name("Latches.java"), jars, self._folder)
        # Java reads its names from this file at each lookup
        names = (f"-Djdk.net.hosts.file={self._folder / 'hosts'}", "-Dsun.net.inetaddr.ttl=0")
        arguments = (connect_string, self.parent, str(CLIENTS), str(follows))
        return self._start(java(), *SMALL_JVM, *names, "-cp", f"{self._folder}:{jars}", "Latches", *arguments)


def _connect_string(servers: Sequence[Machine]) -> str:
    return ",".join(f"{server.address}:2181" for server in servers)


class Curator(Application):
    """It is restarted with the new connect string."""

    name = "Curator, not following"
    follows = False

    def use(self, servers: Sequence[Machine]) -> None:
        if self._clients:
            self._clients.communicate()
        self._clients = self._start_latches(_connect_string(servers), follows=self.follows)


class FollowingCurator(Curator):
    name = "Curator, following"
    follows = True


class FixedList(Application):
    """kazoo, which takes a new list while it runs, and uses it after its next disconnect."""

    name = "a fixed list"

    def use(self, servers: Sequence[Machine]) -> None:
        self._clients = self._clients or self._start(sys.executable, "-m", __name__, self.parent)
        print(_connect_string(servers), file=self._clients.stdin, flush=True)


class Balanced(Application):
    """HAProxy is reloaded with the new servers. Its former process keeps the connections that it has."""

    name = "HAProxy"
    _haproxy: subprocess.Popen[str] | None = None

    def use(self, servers: Sequence[Machine]) -> None:
        program = self._folder / "haproxy/usr/sbin/haproxy"
        if not program.exists():
            unpack("haproxy", self._folder / "haproxy")
        config = self._folder / "haproxy.cfg"
        config.write_text(HAPROXY_CFG + "".join(f"  server {s.name} {s.address}:2181 check\n" for s in servers))
        reload = ("-sf", str(self._haproxy.pid)) if self._haproxy else ()
        self._haproxy = self._start(str(program), "-db", "-q", "-f", str(config), *reload)
        self._clients = self._clients or self._start_latches("127.0.0.1:2181")


class OneName(Application):
    """The name gets the new addresses. Java picks one of them at random for each connection."""

    name = "a name with three addresses"

    def use(self, servers: Sequence[Machine]) -> None:
        (self._folder / "hosts").write_text("".join(f"{server.address} zookeeper.test\n" for server in servers))
        self._clients = self._clients or self._start_latches("zookeeper.test:2181")


KINDS = (FollowingCurator, Curator, FixedList, Balanced, OneName)


def _run_kazoo_clients(parent: str) -> None:
    """Each line of input is a connect string."""
    first = input()
    clients = [KazooClient(first, timeout=30) for _ in range(CLIENTS)]
    for number, client in enumerate(clients):
        threading.Thread(target=_write, args=(client, parent, number), daemon=True).start()
    for line in sys.stdin:
        for client in clients:
            client.set_hosts(line.strip())


def _write(client: KazooClient, parent: str, number: int) -> None:
    def log(event: str) -> None:
        os.write(sys.stdout.fileno(), f"{number} {event}\n".encode())

    events = {KazooState.SUSPENDED: "disconnected", KazooState.LOST: "expired"}
    client.add_listener(lambda state: log(events[state]) if state in events else None)
    client.start(60)
    while True:
        time.sleep(1)
        with contextlib.suppress(KazooException):
            log(f"wrote {client.create(f'{parent}/write-', sequence=True, makepath=True)}")


if __name__ == "__main__":
    _run_kazoo_clients(sys.argv[1])
