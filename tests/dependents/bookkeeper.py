"""Two bookies of Apache BookKeeper, from Maven Central."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.dependents.system import MEMBERS, System
from tests.real.driver import client
from tests.real.maven_jars import SMALL_JVM, listed_classpath
from tests.support.pace import patient
from zkprov.lab.provision import java
from zkprov.model.inventory.hosts import InventoryHost

JARS = Path(__file__).with_name("bookkeeper_jars.txt")
OPENS = [f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in ("java.io", "java.nio", "sun.nio.ch")]
SHELL = "org.apache.bookkeeper.bookie.BookieShell"


class BookKeeper(System):
    preset = "bookkeeper"
    write_every_s = 8.0  # each write starts a JVM

    def prepare(self, ports: Iterator[int]) -> None:
        self._java = [java(), *SMALL_JVM, *OPENS, "-cp", listed_classpath(JARS)]
        self._ports = {member: next(ports) for member in MEMBERS}
        self._servers: dict[int, Sequence[InventoryHost]] = {}

    def name_of(self, member: int) -> str:
        return f"127.0.0.1:{self._ports[member]}"

    def launch(self, member: int, servers: Sequence[InventoryHost]) -> None:
        folder = self.folder / f"bookie{member}"
        settings = {
            "metadataServiceUri": "zk+hierarchical://" + ";".join(str(s.client) for s in servers) + "/ledgers",
            "zkTimeout": self.session_s * 1000,
            "advertisedAddress": "127.0.0.1",
            "listeningInterface": "lo",
            "allowLoopback": "true",
            "bookiePort": self._ports[member],
            "journalDirectories": folder / "journal",
            "ledgerDirectories": folder / "ledgers",
            "journalPreAllocSizeMB": 1,
            "journalSyncData": "false",
            "ledgerStorageClass": "org.apache.bookkeeper.bookie.InterleavedLedgerStorage",
            # a nearly full disk of the test machine must not make a bookie read-only
            "diskUsageThreshold": 0.9999,
            "diskUsageWarnThreshold": 0.9998,
            "minUsableSizeForEntryLogCreation": 1_000_000,
        }
        self._config(member).write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        if not self._servers:
            formatted = self._shell("initnewcluster")
            assert formatted.returncode == 0, formatted.stderr[-4000:]
        self._servers[member] = servers
        self.spawn(member, [*self._java, "org.apache.bookkeeper.server.Main", "--conf", str(self._config(member))])

    def is_up(self, member: int) -> bool:
        with client(*self._servers[member]) as session:
            return session.exists(f"/ledgers/available/{self.name_of(member)}") is not None

    def works(self) -> bool:
        both = ("-ensemble", "2", "-writeQuorum", "2", "-ackQuorum", "2")
        return self._shell("simpletest", *both, "-numEntries", "5").returncode == 0

    def _config(self, member: int) -> Path:
        return self.folder / f"{member}.conf"

    def _shell(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        command = [*self._java, SHELL, "-conf", str(self._config(1)), *arguments]
        return subprocess.run(command, capture_output=True, text=True, timeout=patient(60), check=False)
