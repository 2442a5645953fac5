"""Folders are moved aside, never onto existing ones, and never deleted. A mount point stays."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from tests.support.acted_on_host import Here, either, host, plays_of, put, remote
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.ssh.host import AnsibleHost
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.host.disk_mark import COPY
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.files import file_changes

pytestmark = pytest.mark.programs

__all__ = ["either", "host", "remote"]


def test_only_the_content_of_version_2_counts_as_data(either: Host, host: InventoryHost) -> None:
    assert not either.data.has_content()
    put(host.data_log_dir, {f"version-2/{COPY}": "mark"})
    assert not either.data.has_content()
    put(host.data_log_dir, {"version-2/log.1": ""})
    assert either.data.has_content()


def test_folders_are_set_aside(either: Host, host: InventoryHost) -> None:
    put(host.config_dir, {"zoo.cfg": "x"})
    put(host.data_dir, {"myid": "1"})
    assert either.data.has_folders()
    assert either.data.set_aside("gone-1") == f"{host.data_dir}.gone-1"
    assert (Path(f"{host.config_dir}.gone-1") / "zoo.cfg").read_text() == "x"
    assert not either.data.has_folders()
    assert either.data.set_aside("gone-1") == f"{host.data_dir}.gone-1", "again, and nothing is there"


def test_folders_of_the_operating_system_stay(host: InventoryHost, monkeypatch: pytest.MonkeyPatch) -> None:
    assert {"/", "/etc", "/opt", "/var/lib"} < file_changes.SYSTEM_FOLDERS
    put(host.config_dir, {"zoo.cfg": "x"})
    put(host.data_dir, {"myid": "1"})
    monkeypatch.setattr(file_changes, "SYSTEM_FOLDERS", {host.data_dir})
    with pytest.raises(NotHealthyError, match="belongs to the operating system"):
        LocalHost(host).data.set_aside("gone")
    assert Path(host.config_dir, "zoo.cfg").exists(), "nothing was moved"
    link = Path(f"{host.data_dir}-link")
    link.symlink_to(host.data_dir)
    before = Path(host.data_dir).stat().st_mode
    with pytest.raises(file_changes.Refused, match="belongs to the operating system"):
        file_changes.own_folder(str(link), 0o700, None)
    assert Path(host.data_dir).stat().st_mode == before


def test_nested_folders_are_moved_as_one(remote: AnsibleHost, host: InventoryHost) -> None:
    within = msgspec.structs.replace(host, data_dir=f"{host.config_dir}/data", data_log_dir=f"{host.config_dir}/log")
    put(within.data_dir, {"myid": "1"})
    inner = AnsibleHost(within, Here(), plays_of(remote))
    assert inner.data.set_aside("gone") == f"{host.config_dir}.gone/data"
    assert Path(f"{host.config_dir}.gone/data/myid").exists()


def test_no_folder_is_moved_onto_an_existing_one(either: Host, host: InventoryHost) -> None:
    put(host.config_dir, {"zoo.cfg": "x"})
    put(host.data_dir, {"myid": "1"})
    put(f"{host.data_dir}.gone", {"myid": "2"})
    with pytest.raises(NotHealthyError, match=r"both .*data and .*data\.gone exist"):
        either.data.set_aside("gone")
    assert (Path(host.config_dir) / "zoo.cfg").exists()
    with pytest.raises(BadInput):
        either.data.set_aside("../gone")


@pytest.fixture
def mounted(host: InventoryHost) -> Iterator[Path]:
    """data_dir is a file system of its own."""
    place = Path(host.data_dir)
    place.mkdir(parents=True, exist_ok=True)
    if subprocess.run(["mount", "-t", "tmpfs", "none", str(place)], capture_output=True, check=False).returncode:
        pytest.skip("only root may mount")
    (place / "lost+found").mkdir()
    yield place
    subprocess.run(["umount", "-l", str(place)], check=True)


def test_a_mount_point_stays_and_what_it_holds_is_set_aside_within(
    either: Host, host: InventoryHost, mounted: Path
) -> None:
    put(host.config_dir, {"zoo.cfg": "x"})
    put(host.data_dir, {"myid": "1", "version-2/log.1": "data"})
    aside = mounted / "zkprov-aside.gone-1"
    assert either.data.set_aside("gone-1") == str(aside)
    assert (Path(f"{host.config_dir}.gone-1") / "zoo.cfg").exists()
    assert (aside / "version-2/log.1").read_text() == "data" and aside.stat().st_mode & 0o777 == 0o700
    assert sorted(p.name for p in mounted.iterdir()) == ["lost+found", aside.name]
    assert not either.data.has_folders() and not either.data.has_content()
    assert either.data.set_aside("gone-1") == str(aside), "again, and nothing is there"
    # the next one on this disk, and cut off half way
    put(host.config_dir, {"zoo.cfg": "y"})
    put(host.data_dir, {"myid": "2", "version-2/log.1": "other"})
    assert either.data.has_folders() and either.data.has_content()
    other = mounted / "zkprov-aside.gone-2"
    other.mkdir()
    (mounted / "myid").rename(other / "myid")
    assert either.data.set_aside("gone-2") == str(other)
    assert (other / "myid").read_text() == "2" and (other / "version-2/log.1").read_text() == "other"
    assert (aside / "version-2/log.1").read_text() == "data"


def test_no_folder_is_moved_onto_an_existing_one_within_a_mount_point(
    either: Host, host: InventoryHost, mounted: Path
) -> None:
    put(host.config_dir, {"zoo.cfg": "x"})
    put(host.data_dir, {"myid": "1", "zkprov-aside.gone/myid": "2"})
    with pytest.raises(NotHealthyError, match=r"both .*/myid and .*/zkprov-aside\.gone/myid exist"):
        either.data.set_aside("gone")
    assert (Path(host.config_dir) / "zoo.cfg").exists() and (mounted / "myid").read_text() == "1"
    (mounted / "zkprov-aside.link").symlink_to(host.config_dir)
    with pytest.raises(NotHealthyError, match="both"):
        either.data.set_aside("link")


def test_a_folder_that_is_bound_to_its_place_is_a_mount_point_too(
    either: Host, host: InventoryHost, tmp_path: Path
) -> None:
    """On the same file system, where only the attempt tells."""
    Path(host.data_dir).mkdir(parents=True)
    put(str(tmp_path / "disk"), {"myid": "1"})
    command = ["mount", "--bind", str(tmp_path / "disk"), host.data_dir]
    if subprocess.run(command, capture_output=True, check=False).returncode:
        pytest.skip("only root may mount")
    try:
        assert either.data.set_aside("gone") == f"{host.data_dir}/zkprov-aside.gone"
        assert (tmp_path / "disk/zkprov-aside.gone/myid").read_text() == "1"
        assert either.data.set_aside("gone") == f"{host.data_dir}/zkprov-aside.gone"
    finally:
        subprocess.run(["umount", "-l", host.data_dir], check=True)


def test_empty_installed_folders_are_no_remains_of_a_server(remote: AnsibleHost, host: InventoryHost) -> None:
    for folder in (host.config_dir, host.data_dir, host.data_log_dir):
        Path(folder).mkdir(parents=True)
    (Path(host.data_dir) / "lost+found").mkdir()
    assert not remote.data.has_folders()
    put(host.config_dir, {"zoo.cfg": "x"})
    assert remote.data.has_folders()
