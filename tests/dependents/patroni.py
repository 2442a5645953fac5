"""Debian's Patroni with a PostgreSQL primary and a replica."""

from __future__ import annotations

import itertools
import os
import pwd
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import yaml

from tests.dependents.system import MEMBERS, System
from tests.support.debian import dependency_of, unpack
from tests.support.pace import patient
from zkprov.model.inventory.hosts import InventoryHost


class Patroni(System):
    preset = "patroni"

    def prepare(self, ports: Iterator[int]) -> None:
        self._package = self.folder / "package"
        unpack("patroni", self._package, also="python3-kazoo")
        self._programs = self._postgresql()
        self._ports = {member: (next(ports), next(ports)) for member in MEMBERS}
        self._numbers = itertools.count(1)
        self._user: dict[str, Any] = {}
        if not os.geteuid():  # PostgreSQL refuses to run as root
            nobody = pwd.getpwnam("nobody")
            self._user = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
            os.chown(self.folder, nobody.pw_uid, nobody.pw_gid)

    def _postgresql(self) -> Path:
        """The folder with the programs of PostgreSQL."""
        server = dependency_of("postgresql", "postgresql-")
        release = server.removeprefix("postgresql-")
        programs = f"usr/lib/postgresql/{release}/bin"
        if Path("/", programs, "initdb").exists():
            return Path("/", programs)
        unpack(server, self._package)
        unpack(f"postgresql-client-{release}", self._package)
        return self._package / programs

    def name_of(self, member: int) -> str:
        return f"postgres{member}"

    def name_of_client(self, member: int) -> str:
        return f"127.0.0.1:{self._ports[member][0]}"

    def launch(self, member: int, servers: Sequence[InventoryHost]) -> None:
        database, api = (f"127.0.0.1:{port}" for port in self._ports[member])
        timing = {"ttl": self.session_s, "loop_wait": 1, "retry_timeout": (self.session_s - 1) // 2}
        config = {
            "scope": "shop",
            "name": self.name_of(member),
            "restapi": {"listen": api, "connect_address": api},
            "zookeeper": {"hosts": [str(server.client) for server in servers]},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": timing, "initdb": ["no-sync", {"auth": "trust"}, {"locale": "C"}]},
            "postgresql": {
                "listen": database,
                "connect_address": database,
                "data_dir": str(self.folder / self.name_of(member)),
                "bin_dir": str(self._programs),
                "pgpass": str(self.folder / f"{member}.pgpass"),
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                "parameters": {"unix_socket_directories": "", "fsync": "off", "shared_buffers": "8MB"},
                "basebackup": ["no-sync", {"checkpoint": "fast"}],
            },
        }
        file = self.folder / f"{member}.yml"
        file.write_text(yaml.safe_dump(config))
        file.chmod(0o644)
        environment = {**os.environ, "PYTHONPATH": str(self._package / "usr/lib/python3/dist-packages")}
        environment["HOME"] = str(self.folder)
        command = ["/usr/bin/python3", str(self._package / "usr/bin/patroni"), str(file)]
        self.spawn(member, command, cwd=self.folder, env=environment, **self._user)

    def is_up(self, member: int) -> bool:
        if member == 1:
            return self.query(member, "SELECT count(*) FROM pg_roles WHERE rolname = 'replicator'") == "1"
        return self.query(member, "SELECT 1") == "1"

    def works(self) -> bool:
        primary = self.primary()
        if primary is None:
            return False
        number = next(self._numbers)
        write = f"CREATE TABLE IF NOT EXISTS events (n int); INSERT INTO events VALUES ({number})"
        if self.query(primary, write) is None:
            return False
        return all(self.query(member, "SELECT max(n) FROM events") == str(number) for member in MEMBERS)

    def primary(self) -> int | None:
        return next((member for member in MEMBERS if self.query(member, "SELECT pg_is_in_recovery()") == "f"), None)

    def query(self, member: int, sql: str) -> str | None:
        """The result; None if the query failed."""
        at = f"host=127.0.0.1 port={self._ports[member][0]} user=postgres connect_timeout=5"
        command = [str(self._programs / "psql"), "--no-psqlrc", "--tuples-only", "--no-align", "--command", sql, at]
        done = subprocess.run(command, capture_output=True, text=True, timeout=patient(30), check=False)
        return None if done.returncode else done.stdout.strip()

    def kill(self) -> None:
        super().kill()
        # Patroni starts PostgreSQL as a process that outlives it.
        for member in MEMBERS:
            stop = [str(self._programs / "pg_ctl"), "stop", "--mode=immediate", "-D", self.name_of(member)]
            subprocess.run(stop, cwd=self.folder, capture_output=True, check=False, **self._user)
