"""Ansible's answer about an inventory is cached until anything changes that it depends on."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from tests.support.inventories import THREE, calls, own_cache, write
from zkprov.inventory import ansible as ansible_inventory
from zkprov.inventory import cache
from zkprov.inventory.ansible import Listing
from zkprov.inventory.read import read_inventory

pytestmark = [pytest.mark.matrix(keep=7, of="inventory kept"), pytest.mark.programs]

__all__ = ["calls", "own_cache", "write"]


@pytest.fixture(autouse=True)
def nothing_remembered(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each reading stands for a new command, which has only the cache on disk."""
    monkeypatch.setattr(ansible_inventory, "_FRESH_S", 0)


class TestTheKeptAnswer:
    def test_ansible_is_asked_once(self, write, calls, own_cache: Path) -> None:
        path = write(THREE)
        assert read_inventory(path) == read_inventory(path)
        assert len(calls) == 1
        (kept,) = own_cache.iterdir()
        assert kept.stat().st_mode & 0o077 == 0

    @pytest.mark.parametrize(
        "changed", ["inventory.ini", "group_vars/all.yml", "host_vars/zk1/main.yml", "ansible.cfg"]
    )
    def test_ansible_is_asked_again_when_a_file_changes(self, write, calls, changed: str) -> None:
        path = write(THREE)
        read_inventory(path)
        write(
            {"inventory.ini": THREE.replace("zk3", "zk4"), "ansible.cfg": "[defaults]\nforks=3\n"}.get(
                changed, "zkprov_client_port: 2182\n"
            ),
            changed,
        )
        hosts = read_inventory(path).hosts
        assert len(calls) == 2
        assert changed in ("inventory.ini", "ansible.cfg") or hosts[0].client_port == 2182

    def test_ansible_is_asked_again_when_its_environment_changes(
        self, write, calls, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        path = write(THREE)
        read_inventory(path)
        monkeypatch.setenv("ANSIBLE_FORKS", "7")
        read_inventory(path)
        assert len(calls) == 2

    def test_only_the_newest_entries_are_kept(self, write, calls, own_cache: Path) -> None:
        own_cache.mkdir(parents=True, exist_ok=True)
        for number in range(cache.KEPT + 3):
            (own_cache / f"{number}.json").write_bytes(b"{}")
            os.utime(own_cache / f"{number}.json", (number, number))
        path = write(THREE)
        read_inventory(path)
        left = {f.stem for f in own_cache.iterdir()}
        assert len(left) == cache.KEPT and not left & {"0", "1", "2", "3"}
        assert read_inventory(path) and len(calls) == 1

    def test_no_password_is_kept(self, write, own_cache: Path) -> None:
        read_inventory(write(THREE + "ansible_password=hidden\nansible_become_pass=hidden\n"))
        assert all(b"hidden" not in file.read_bytes() for file in own_cache.iterdir())

    @pytest.mark.parametrize("damage", [b"", b"{", b"[]", b'{"groups":{},"variables":3}', b"\xff"])
    def test_a_damaged_entry_is_ignored(self, write, calls, own_cache: Path, damage: bytes) -> None:
        path = write(THREE)
        first = read_inventory(path)
        for file in own_cache.iterdir():
            file.write_bytes(damage)
        assert read_inventory(path) == first and len(calls) == 2

    def test_an_unwritable_cache_is_no_error(self, write, calls, tmp_path: Path) -> None:
        (tmp_path / "cache").write_text("a file where a folder is wanted")
        path = write(THREE)
        assert read_inventory(path) == read_inventory(path) and len(calls) == 2

    def test_an_inventory_plugins_file_is_asked_each_time(self, write, calls, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(ansible_inventory, "_parse", lambda *_: Listing({"zk": ("h1",)}, {"h1": {}}))
        path = write("plugin: ansible.builtin.constructed\nstrict: false\n", "aws.yml")
        for _ in range(2):
            assert read_inventory(path).hosts[0].name == "h1"
        assert len(calls) == 2

    def test_a_folder_is_cached_until_it_gets_a_new_file(self, write, calls, tmp_path: Path) -> None:
        write("[zk]\nzk1\n", "inv/a.ini")
        write("zkprov_client_port: 2190\n", "inv/group_vars/zk.yml")
        folder = str(tmp_path / "inv")
        assert read_inventory(folder).hosts[0].client_port == read_inventory(folder).hosts[0].client_port == 2190
        assert len(calls) == 1
        write("[zk]\nzk2\n", "inv/b.ini")
        assert len(read_inventory(folder).hosts) == 2
