"""Many sessions of ZooKeeper's own Java client, in one process."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from tests.real.maven_jars import SMALL_JVM, classpath_of, compile_java
from tests.support.pace import patient
from zkprov.lab.provision import java

CLIENT = "org.apache.zookeeper:zookeeper:3.9.3"


class SessionCount(NamedTuple):
    connected: int
    expired: int


class JavaSessions:
    def __init__(self, process: subprocess.Popen[str], count: int) -> None:
        self._process = process
        self._count = count

    def count(self, new_connect_string: str = "") -> SessionCount:
        print(new_connect_string, file=self._process.stdin, flush=True)
        return SessionCount(*map(int, self._process.stdout.readline().split()))

    def settled(self) -> SessionCount:
        """The count once each session is connected or has expired, or else after a minute."""
        deadline = time.monotonic() + patient(60)
        while sum(count := self.count()) < self._count and time.monotonic() < deadline:
            time.sleep(0.1)
        return count


@contextmanager
def java_sessions(connect_string: str, count: int, folder: Path, timeout_s: float = 30) -> Iterator[JavaSessions]:
    """The sessions, once they are connected. `folder` gets the class and the log."""
    jars = classpath_of("zookeeper-client-3.9.3", [CLIENT])
    if not (folder / "JavaSessions.class").exists():
        compile_java(Path(__file__).with_name("JavaSessions.java"), jars, folder)
    command = [java(), *SMALL_JVM, "-Xss256k", "-cp", f"{folder}:{jars}", "JavaSessions"]
    command += [connect_string, str(count), str(round(timeout_s * 1000))]
    with (
        (folder / "sessions.log").open("a") as log,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as process,
    ):
        try:
            sessions = JavaSessions(process, count)
            assert sessions.settled().connected == count
            yield sessions
        finally:
            process.kill()
