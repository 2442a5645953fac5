"""A real standalone server becomes an ensemble: with a writing client, after a failure, and after an interruption."""

from __future__ import annotations

import shutil
import signal
import socket
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Load, Zkprov, client, edited_inventory, mode, wait_for
from tests.real.test_adopt import QUICK
from zkprov.hosts.local.host import LocalHost
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real


class Standalone:
    """The first host of a lab, with a server as its first users start one: no myid, no server line, no initLimit."""

    def __init__(self, make_lab: Any, folder: Path, lines: str = "") -> None:
        lab = make_lab(1, start=False)
        self.hosts: list[InventoryHost] = list(lab.hosts)
        self.host = host = self.hosts[0]
        for path in (host.config_dir, host.data_dir, host.data_log_dir):
            shutil.rmtree(path, ignore_errors=True)
        for path in (host.config_dir, host.data_dir, host.data_log_dir, host.log_dir):
            Path(path).mkdir(parents=True, exist_ok=True)
        Path(host.zoo_cfg).write_text(
            f"# ours\ntickTime=2000\ndataDir={host.data_dir}\ndataLogDir={host.data_log_dir}\n"
            f"clientPort={host.client_port}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n{lines}"
        )
        LocalHost(host).service.start()
        wait_for(lambda: mode(host) == "standalone", what="the standalone server")
        variables = {
            "zkprov_auth_file": None,
            "zkprov_settings": {"tickTime": 2000},
            "zkprov_super_password": "c4nary",
            "zkprov_foreign_config_manager": "stopped",
        }
        inventory = edited_inventory(lab, folder / "inventory.yml", everywhere=variables)
        self.zkprov = Zkprov(lab, folder / "runs", inventory, ("c4nary",))

    def files(self) -> dict[str, bytes]:
        """What decides how the server starts."""
        paths = [*Path(self.host.config_dir).glob("zoo.cfg*"), *Path(self.host.data_dir).glob("myid*")]
        return {path.name: path.read_bytes() for path in paths if path.suffix != ".bak"}


@pytest.mark.always
@pytest.mark.changes("convert")
def test_a_standalone_server_becomes_an_ensemble_with_all_its_data(make_lab: Any, tmp_path: Path) -> None:
    old = Standalone(make_lab, tmp_path)
    zkprov = old.zkprov
    before = old.files()
    assert "zkprov adopt" in zkprov("status").said
    assert "zkprov adopt" in zkprov.add("zk2", "zk3").said
    with socket.create_server((old.host.address, old.host.election_port)):
        zkprov("adopt", *QUICK).expect(4, f"another program holds port {old.host.election_port}")
    zkprov("adopt").expect(2, "one short outage", "--yes")
    assert old.files() == before

    with Load([old.host], per_s=50) as load, client(old.host) as session:
        session.create("/ephemeral", ephemeral=True)
        wait_for(lambda: len(load.acknowledged) > 20)
        zkprov("adopt", *QUICK).expect(0, "leads an ensemble of one", "zkprov add-node zk2 zk3 --wait")
        written = len(load.acknowledged)
        wait_for(lambda: len(load.acknowledged) > written + 20)
        assert session.exists("/ephemeral"), "the session has survived"
        zkprov("add-node", "zk2", "zk3", "--wait", "--dry-run").expect(0)
        zkprov.add("zk2").expect(0)
    assert sorted(map(mode, old.hosts[:2])) == ["follower", "leader"]
    assert not any(load.missing(host) for host in old.hosts[:2])
    zkprov("adopt", *QUICK).expect(0, "nothing to do")
    zkprov("backup", "verify").expect(0)


def test_after_a_failure_the_server_runs_standalone_as_before(make_lab: Any, tmp_path: Path) -> None:
    old = Standalone(make_lab, tmp_path)
    hook = tmp_path / "hooks/after-restart"
    hook.parent.mkdir()
    hook.write_text("#!/bin/sh\nsleep 2; exit 1\n")
    hook.chmod(0o755)
    before = old.files()
    with Load([old.host], per_s=50) as load:
        old.zkprov("adopt", *QUICK, "--playbooks", str(hook.parent)).expect(4, "serves as a standalone server again")
        assert (mode(old.host), old.files()) == ("standalone", before)
        old.zkprov("adopt", *QUICK).expect(0)
    assert not load.missing(old.host)


@pytest.mark.parametrize("command", ["resume", "abort"])
def test_a_killed_conversion_is_resumed_or_aborted(make_lab: Any, tmp_path: Path, command: str) -> None:
    old = Standalone(make_lab, tmp_path, lines="server.1=localhost:2888:3888\n")
    hook = tmp_path / "hooks/after-restart"
    hook.parent.mkdir()
    hook.write_text(f"#!/bin/sh\n[ -e {tmp_path}/killed ] && exit; touch {tmp_path}/killed; kill -9 $PPID\n")
    hook.chmod(0o755)
    own = ("--playbooks", str(hook.parent))
    before = old.files()
    with Load([old.host], per_s=50) as load:
        assert old.zkprov("adopt", *QUICK, *own).code == -signal.SIGKILL
        # as if zkprov had been killed between the stop and the start
        LocalHost(old.host).service.stop(0)
        old.zkprov(command, *own).expect(0)
    if command == "abort":
        assert (mode(old.host), old.files()) == ("standalone", before)
    else:
        old.zkprov("adopt", *QUICK).expect(0, "nothing to do")
    assert not load.missing(old.host)
