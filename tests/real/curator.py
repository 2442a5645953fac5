"""A real application with Curator, which follows the server lines in `/zookeeper/config`."""

from __future__ import annotations

import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.real.maven_jars import SMALL_JVM, classpath_of, compile_java
from tests.support.pace import patient
from zkprov.lab.provision import java
from zkprov.model.inventory.hosts import InventoryHost

CURATOR = "org.apache.curator:curator-framework:5.9.0"


class Curator:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process
        self._session, _ = self._write()

    def _write(self) -> tuple[int, set[str]]:
        print(file=self._process.stdin, flush=True)
        answer = self._process.stdout.readline()
        assert answer, "the application has ended, because it has lost its ephemeral znode"
        session, servers = answer.split()
        assert int(session), f"the application has no connection; it knows {servers}"
        return int(session), set(servers.split(","))

    def known_servers(self) -> set[str]:
        """Its connect string. Fails unless it can write with its first session."""
        session, servers = self._write()
        assert session == self._session
        return servers


def endpoints(hosts: Iterable[InventoryHost]) -> set[str]:
    return {str(host.client) for host in hosts}


@contextmanager
def curator(hosts: Iterable[InventoryHost], folder: Path) -> Iterator[Curator]:
    """The application, which was given these hosts. `folder` gets its class and its log."""
    jars = classpath_of("curator-5.9.0", [CURATOR])
    compile_java(Path(__file__).with_name("CuratorClient.java"), jars, folder)
    (folder / "logback.xml").write_text('<configuration><root level="OFF"/></configuration>')
    command = [java(), *SMALL_JVM, "-cp", f"{folder}:{jars}", "CuratorClient"]
    command += [",".join(endpoints(hosts)), str(round(patient(30)))]
    with (
        (folder / "curator.log").open("w") as log,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as process,
    ):
        try:
            yield Curator(process)
        finally:
            process.kill()
