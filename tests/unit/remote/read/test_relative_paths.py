"""A relative path of zoo.cfg begins in the working folder of the server, as for ZooKeeper."""

from __future__ import annotations

import contextlib
import subprocess
import sys

import pytest

from tests.support.host_readers import ssh_reader
from tests.unit.observe.host.test_disk import THREE, lay
from tests.unit.remote.read.test_host_facts import Here
from zkprov.model.inventory.adopted_settings import have_same_effect
from zkprov.model.inventory.hosts import Access, InventoryHost
from zkprov.remote.backup.files import files_in_use
from zkprov.remote.process.server_processes import MAIN_CLASS
from zkprov.remote.process.working_folder import working_folder

DYNAMIC = "zoo.cfg.dynamic.100000000"


@contextlib.contextmanager
def server_in(folder, zoo_cfg):
    """A process with the command line of a server."""
    command = [sys.executable, "-c", "print(flush=True); input()", MAIN_CLASS.decode(), str(zoo_cfg)]
    with subprocess.Popen(command, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        yield
        process.kill()


def installed(home, up):
    """A member in `home`. `up` leads there from its working folder."""
    zoo_cfg = f"dataDir={up}data/zk\ndataLogDir={up}logs\ndynamicConfigFile={up}conf/{DYNAMIC}\n"
    lay(home / "conf", {"zoo.cfg": zoo_cfg + "clientPort=2181\ninitLimit=5\nsyncLimit=2\n", DYNAMIC: THREE})
    lay(home / "data/zk", {"myid": "1\n", "version-2/currentEpoch": "1"})
    (home / "bin").mkdir()
    folders = {"config_dir": f"{home}/conf", "data_dir": f"{home}/data/zk", "data_log_dir": f"{home}/logs"}
    return InventoryHost("zk1", "127.0.0.1", access=Access("127.0.0.1"), unit="", **folders)


@pytest.mark.parametrize(
    ("folder", "up", "runs"), [(".", "", True), (".", "./", True), ("bin", "../", True), (".", "", False)]
)
@pytest.mark.programs
def test_data_and_members_are_found_in_one_round(tmp_path, folder, up, runs):
    host = installed(tmp_path, up)
    here = Here()
    with server_in(tmp_path / folder, host.zoo_cfg) if runs else contextlib.nullcontext():
        disk = ssh_reader(here, host).disk().value
        saved = files_in_use(host.zoo_cfg, host.data_dir, in_container=False)
    assert (disk.my_id, disk.has_data, disk.history.current, disk.problems, here.rounds) == (1, True, 1, (), 1)
    assert (disk.settings["dataDir"], disk.settings["dataLogDir"]) == (host.data_dir, host.data_log_dir)
    assert saved == [host.zoo_cfg, disk.start_config.source] == [host.zoo_cfg, f"{tmp_path}/conf/{DYNAMIC}"]


@pytest.mark.programs
def test_a_server_in_another_folder_has_other_data_than_the_inventory_says(tmp_path):
    host = installed(tmp_path, "")
    with server_in(tmp_path / "bin", host.zoo_cfg):
        assert f"{tmp_path}/bin/data/zk" in ssh_reader(Here(), host).disk().value.data_elsewhere


def test_an_unknown_working_folder_is_named(tmp_path):
    host = installed(tmp_path, "../../")
    assert "relative" in ssh_reader(Here(), host).disk().value.data_elsewhere


@pytest.mark.parametrize(
    ("of_unit", "written", "of_inventory", "folder"),
    [
        ("/opt/a", "data", "/opt/b/data", "/opt/a"),
        ("", "data", "/opt/b/data", "/opt/b"),
        ("~", "./data/", "/data", "/"),
        ("", "data", "/opt/bigdata", ""),
        ("", "/data", "/opt/data", ""),
    ],
)
def test_without_a_process_the_unit_counts_and_then_the_inventory(of_unit, written, of_inventory, folder):
    assert working_folder(0, of_unit, {"dataDir": written}, of_inventory) == folder


def test_the_inventory_may_name_the_folder_by_a_link(tmp_path):
    (tmp_path / "current").symlink_to(tmp_path)
    assert working_folder(0, str(tmp_path), {"dataDir": "data"}, f"{tmp_path}/current/data") == f"{tmp_path}/current"


@pytest.mark.parametrize(("present", "is_same"), [("data/zk", True), ("/data/zk", False)])
def test_a_sync_restarts_no_member_only_to_write_the_full_path(present, is_same):
    assert have_same_effect({"dataDir": present}, {"dataDir": "/opt/pulsar/data/zk"}, {}) is is_same
