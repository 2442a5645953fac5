"""Servers whose files are backed up: here, and by the program that goes over SSH."""

from __future__ import annotations

import struct
import zlib
from pathlib import Path
from typing import Any

import pytest

from tests.support.acted_on_host import Here, before_each_act
from zkprov.hosts import backups
from zkprov.hosts.acts.backup import CopyBackup, ListBackups, Saved
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.ssh.host import AnsibleHost
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.hosts.ssh.transport import SshTransport
from zkprov.hosts.transport import Act
from zkprov.model.host.backup import BackupInfo, ServerFigures
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.backup import actions as program
from zkprov.remote.files.data_format import SNAPSHOT_END

NAME = "20261128T235508Z-4f1c2a"
LATER = "20261129T000000Z-by-hand"
ABOUT = BackupInfo(
    "kafka",
    "zk1",
    1,
    "3.9.5",
    1_800_000_000.0,
    "you@here",
    "4f1c2a",
    "9.9.9",
    (ServerFigures(7, 5), ServerFigures(7, 5)),
    {"0": 1},
)
TREE = b"ZKSN" + bytes(92)
SNAPSHOT = TREE + struct.pack(">q", zlib.adler32(TREE)) + SNAPSHOT_END


def txn(zxid: int, size: int = 40) -> bytes:
    body = struct.pack(">qiq", 1, 2, zxid) + bytes(range(size))
    return struct.pack(">qi", zlib.adler32(body), len(body)) + body + b"B"


def log(*zxids: int, padding: int = 1 << 20) -> bytes:
    return struct.pack(">4siq", b"ZKLG", 2, 0) + b"".join(map(txn, zxids)) + bytes(padding)


class Server:
    """A server's files by hand."""

    def __init__(self, folder: Path) -> None:
        self.config, self.data, self.logs = (folder / name for name in ("config", "data", "data_log"))
        for place in (self.config, self.data / "version-2", self.logs / "version-2"):
            place.mkdir(parents=True)
        dynamic = self.config / "zoo.cfg.dynamic.100000000"
        (self.config / "zoo.cfg").write_text(f"dataDir=/d\ndynamicConfigFile={dynamic}\n")
        dynamic.write_text("server.1=zk1:2888:3888;2181\n")
        (self.config / "jaas.conf").write_text("secret")
        (self.config / "keys.pem").write_text("secret")
        (self.data / "myid").write_text("1\n")
        for name, text in (("currentEpoch", "1"), ("acceptedEpoch", "2")):
            (self.data / "version-2" / name).write_text(text)
        self.snapshot("snapshot.0")
        self.snapshot("snapshot.100000005")
        self.log("log.100000001", log(*range(0x100000001, 0x100000006)))
        self.log("log.100000006", log(0x100000006, 0x100000007))

    def snapshot(self, name: str, content: bytes = SNAPSHOT) -> None:
        (self.data / "version-2" / name).write_bytes(content)

    def log(self, name: str, content: bytes) -> None:
        (self.logs / "version-2" / name).write_bytes(content)

    def drop(self, *names: str) -> None:
        for name in names:
            for folder in (self.data, self.logs):
                (folder / "version-2" / name).unlink(missing_ok=True)


@pytest.fixture
def host(tmp_path: Path) -> InventoryHost:
    place = tmp_path / "zk1"
    folders = {f"{kind}_dir": str(place / kind) for kind in ("config", "data", "data_log", "log")}
    return InventoryHost(name="zk1", address="127.0.0.1", id=1, unit="zkprov-no-such-unit", backup_keep=2, **folders)  # type: ignore[arg-type]


@pytest.fixture
def server(host: InventoryHost, monkeypatch: pytest.MonkeyPatch) -> Server:
    monkeypatch.setattr(program, "RESERVE", 0)
    return Server(Path(host.config_dir).parent)


def _without_play(act: Act[Any]) -> CopyBackup | None:
    """Playbooks have tests of their own, so no data is copied."""
    return CopyBackup(act.name, act.run, data=False) if isinstance(act, CopyBackup) else None


@pytest.fixture(
    params=[pytest.param("over SSH", marks=pytest.mark.matrix(keep=8, of="backups through Ansible")), "local"]
)
def either(request: pytest.FixtureRequest, host: InventoryHost, server: Server, tmp_path: Path) -> Host:
    plays = Plays(str(tmp_path / "inventory"), artifacts=tmp_path / "artifacts")
    if request.param == "local":
        return LocalHost(host)
    return before_each_act(AnsibleHost(host, Here(), plays), _without_play)


def arguments_for(host: InventoryHost, act: str, **fields: Any) -> dict[str, Any]:
    """What the program on a host over SSH gets for the act with this tag and these fields."""
    places = SshTransport(host, Here(), Plays("", artifacts=Path())).arguments(ListBackups())
    for_load = {"java": host.java, "classpath": host.classpath, "flags": list(host.flags)}
    return {**places, **for_load, "user": "" if host.is_local else host.user, "act": act, **fields}


def place(host: InventoryHost, name: str = NAME) -> Path:
    return Path(host.backups) / name


def made(host: Host, name: str = NAME, *, data: bool = True) -> Saved:
    saved = backups.copy(host, name, "4f1c2a", data=data)
    backups.seal(host, name, ABOUT)
    return saved


def contents(folder: Path) -> set[str]:
    return {str(p.relative_to(folder)) for p in folder.rglob("*") if p.is_file()}
