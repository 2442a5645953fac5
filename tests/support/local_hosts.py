"""A host on this machine, and a process with a server's command line in place of a server."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import ServerProcess, end, running_servers
from zkprov.hosts.transport import FenceHolder
from zkprov.model.inventory.hosts import InventoryHost

# Stands for `java`: takes a server's arguments, and runs until it is told to end.
# It is no shell script, because a process shows no command line during an `exec`.
FAKE_JAVA = f"""#!{Path(sys.executable).resolve()}
import signal, sys
stubborn = "-Dstubborn" in sys.argv
signal.signal(signal.SIGTERM, signal.SIG_IGN if stubborn else lambda *_: sys.exit(0))
open(sys.argv[-1] + ".ready", "w").close()
while True: signal.pause()
"""
FILES = {"zoo.cfg": "tickTime=2000\n", "zoo.cfg.dynamic.0": "server.1=x\n", "myid": "1\n", "initialize": b""}


@pytest.fixture
def host(tmp_path: Path) -> InventoryHost:
    java = tmp_path / "java"
    java.write_text(FAKE_JAVA)
    java.chmod(0o755)
    jar = tmp_path / "zookeeper.jar"
    jar.touch()
    folders = {f"{kind}_dir": str(tmp_path / "zk1" / kind) for kind in ("config", "data", "data_log", "log")}
    return InventoryHost(
        name="zk1", address="127.0.0.1", id=1, connection="local", java=str(java), classpath=str(jar), **folders
    )


@pytest.fixture
def local(host: InventoryHost) -> Iterator[LocalHost]:
    local = LocalHost(host)
    yield local
    end([p for p in running_servers() if p.zoo_cfg == f"{host.config_dir}/zoo.cfg"], 0)


def configure(local: LocalHost, files: Mapping[str, str | bytes], run: str) -> None:
    local.fence.take(FenceHolder(run))
    local.new_server.configure(files, FenceHolder(run))


def started(local: LocalHost) -> ServerProcess:
    """Configured and running, and past the point where it listens to signals."""
    if not Path(local.host.config_dir).exists():
        configure(local, FILES, "r1")
    local.service.start()
    ready = Path(f"{local.host.config_dir}/zoo.cfg.ready")
    (process,) = local.processes()
    while not ready.exists():
        assert Path(f"/proc/{process.pid}").exists(), Path(f"{local.host.log_dir}/out.log").read_text()
    return process
