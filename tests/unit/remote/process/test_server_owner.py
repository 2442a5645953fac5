"""A process counts as a host's server only if the right user owns it, and a backup is never loaded by another user's program."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from tests.support.acted_on_host import host
from tests.support.another_user import UID, AnotherUser, Outside
from tests.support.backups import NAME, Server, arguments_for
from tests.support.host_readers import ssh_reader
from tests.unit.remote.read.test_host_facts import Here
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import MAIN_CLASS
from zkprov.model.inventory.hosts import Access, InventoryHost
from zkprov.remote.backup import actions as backup
from zkprov.remote.backup import load as backup_load
from zkprov.remote.process import server_owner, tcp_peers
from zkprov.remote.server import host_actions

__all__ = ["host"]


@pytest.fixture
def another(monkeypatch: pytest.MonkeyPatch) -> int:
    """The uid of a user that is neither root nor the one that runs zkprov. An ordinary user can only be that one itself."""
    if os.geteuid() == 0:
        return UID
    ours = os.geteuid()
    monkeypatch.setattr(os, "geteuid", lambda: UID)
    return ours


@pytest.fixture
def server(host: InventoryHost, monkeypatch: pytest.MonkeyPatch) -> Server:
    monkeypatch.setattr(backup, "RESERVE", 0)
    monkeypatch.setenv("PATH", "/usr/bin:/bin")
    return Server(Path(host.config_dir).parent)


@pytest.fixture
def claims(host: InventoryHost, server: Server, another: int) -> Iterator[int]:
    """A process of that user with the command line of this host's server. Its pid."""
    words = ["/bin/sh", "-c", "read line", "-cp", "/evil", MAIN_CLASS, f"{host.config_dir}/zoo.cfg"]
    real = os.stat(f"/proc/{os.getpid()}").st_uid
    user = another if real == 0 else None
    with subprocess.Popen(words, stdin=subprocess.PIPE, user=user, cwd="/") as process:
        yield process.pid
        process.kill()


def with_data(host: InventoryHost, folder: Path) -> InventoryHost:
    """The host, with its data in `folder`, in the inventory and in its zoo.cfg."""
    Path(host.config_dir, "zoo.cfg").write_text(f"dataDir={folder}\n")
    return msgspec.structs.replace(host, data_dir=str(folder), data_log_dir=str(folder), access=Access("127.0.0.1"))


def seen(host: InventoryHost) -> tuple[Any, ...]:
    """Whether a server runs: for acts over SSH, for a look, and on this machine."""
    arguments = {
        "zoo_cfg": f"{host.config_dir}/zoo.cfg", "unit": host.unit, "user": host.user,
        "data_folders": [host.data_dir], "control": f"{host.config_dir}.control",
    }  # fmt: skip
    look = ssh_reader(Here(), host).facts()
    return (
        host_actions.answer({"act": "is_active", **arguments})["ok"],
        not host_actions.answer({"act": "at_rest", **arguments})["ok"],
        look.active,
        bool(look.servers),
        LocalHost(host).service.is_active(),
    )


@pytest.mark.programs
def test_only_a_process_of_its_own_user_is_the_server(
    host: InventoryHost, server: Server, claims: int, another: int
) -> None:
    # root's
    assert seen(with_data(host, Path("/"))) == (False,) * 5
    if another == UID:
        os.chown(server.data, UID, UID)
    assert seen(with_data(host, server.data)) == (True,) * 5


@pytest.mark.programs
def test_a_backup_is_loaded_by_the_inventory_s_java(
    host: InventoryHost, server: Server, claims: int, another: int
) -> None:
    """Not even by that of a process of the server's user, unless the unit has started it."""
    if another == UID:
        os.chown(server.data, UID, UID)
    for folder in (Path("/"), server.data):
        one = msgspec.structs.replace(with_data(host, folder), java="/bin/true", classpath="/opt/zk/lib/*")
        arguments = arguments_for(one, "load", **{"name": NAME, "timeout_s": 1.0})
        assert backup_load.command(arguments) == ("/bin/true", ["-cp", "/opt/zk/lib/*"], None)


@pytest.mark.parametrize("changed", ["data", "version-2"])
def test_links_that_the_temporary_server_leaves_are_not_followed(
    host: InventoryHost, server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, changed: str
) -> None:
    """It runs as ZooKeeper's user, and is started a second time where digests differ."""
    outside = Outside(tmp_path / "outside")
    if os.geteuid() == 0:
        os.chown(server.data, UID, UID)
    one = msgspec.structs.replace(host, user="zkprov-no-such-user")
    for kind, more in (("copy", {"data": True, "run": "r1"}), ("seal", {"about": {}})):
        assert "ok" in backup.answer(arguments_for(one, kind, **{"name": NAME, **more}))
    owners = []

    def tried(p: dict[str, Any], folder: str) -> dict[str, Any]:
        owners.append((Path(folder).stat().st_uid, Path(folder, "data", "version-2").stat().st_uid))
        place = Path(folder, "data") if changed == "data" else Path(folder, "data", "version-2")
        place.rename(f"{place}.old")
        place.symlink_to(outside.folder)
        Path(folder, "link").symlink_to(outside.file)
        return {"mismatches": 1}

    monkeypatch.setattr(backup_load, "start_and_ask", tried)
    answer = backup_load.answer(arguments_for(one, "load", **{"name": NAME, "timeout_s": 1.0}))
    assert "ok" in answer, answer
    outside.check()
    data_owner = UID if os.geteuid() == 0 else os.geteuid()
    assert owners == [(os.geteuid(), data_owner)]
    assert not list(server.data.parent.glob("*.verify-*"))


def test_finds_the_user_that_could_replace_a_program(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Root runs `java -version` with the rights of that user, wherever the user could come in."""
    theirs = tmp_path / "theirs"
    link = tmp_path / "java"
    theirs.mkdir()
    (theirs / "java").symlink_to("/bin/sh")
    link.symlink_to("theirs/java")
    assert server_owner.writer_of("/bin/sh") is server_owner.writer_of(str(link)) is None
    AnotherUser(monkeypatch).gets(theirs)
    found = server_owner.writer_of(str(link))
    assert found is not None and found[0] == theirs.stat().st_uid


def test_connections_of_other_users_are_not_the_server_s(tmp_path: Path) -> None:
    line = " 0: 0100007F:0B48 0200007F:C350 01 00000000:00000000 00:00000000 00000000 {} 0 1 1 0 20 4 30 10 -1\n"
    (tmp_path / "tcp").write_text("header\n" + line.format(105) + line.replace("C350", "C351").format(UID))
    assert {one[3] for one in tcp_peers.established([2888], str(tmp_path), users={0, 105})} == {0xC350}
    assert {one[3] for one in tcp_peers.established([2888], str(tmp_path))} == {0xC350, 0xC351}
