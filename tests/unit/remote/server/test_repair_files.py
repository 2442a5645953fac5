"""Dynamic files and logged transactions, as the repair of an overwritten zoo.cfg reads and writes them."""

from __future__ import annotations

import zlib
from pathlib import Path

import pytest

from tests.support.backups import log, txn
from zkprov.hosts.zoo_cfg_edit import with_settings
from zkprov.remote.problem import Problem
from zkprov.remote.server.repair_files import logged_transaction, newest_dynamic_file, write_dynamic_file


def write_log(folder: Path, first: int, count: int, end: bytes = bytes(100)) -> None:
    (folder / f"log.{first:x}").write_bytes(log(*range(first, first + count), padding=0) + end)


def checksum_of(zxid: int) -> int:
    header = txn(zxid)[12:44]
    return zlib.crc32(header)


@pytest.mark.parametrize("end", [b"", bytes(100), txn(0x30)[:44]], ids=["none", "zeros", "torn"])
def test_finds_transactions_across_logs(tmp_path: Path, end: bytes) -> None:
    assert logged_transaction(str(tmp_path), None) == []
    write_log(tmp_path, 0x9, 3)
    write_log(tmp_path, 0x20, 2, end)
    write_log(tmp_path, 0x40, 0)
    assert logged_transaction(str(tmp_path), None) == [0x21, checksum_of(0x21)]
    assert logged_transaction(str(tmp_path), 0xA) == [0xA, checksum_of(0xA)]
    assert [logged_transaction(str(tmp_path), zxid) for zxid in (0x8, 0xC, 0x30)] == [[], [], []]


def test_a_transaction_has_one_checksum_with_and_without_its_digest(tmp_path: Path) -> None:
    def logged(record: bytes) -> list[int]:
        (tmp_path / "log.9").write_bytes(log(padding=0) + record)
        return logged_transaction(str(tmp_path), 0x9)

    digest_bytes = 12
    assert logged(txn(0x9, size=40)) == logged(txn(0x9, size=40 + digest_bytes)) != []


def test_finds_the_highest_version_in_any_folder(tmp_path: Path) -> None:
    zoo_cfg = tmp_path / "zoo.cfg"
    moved = tmp_path / "moved"
    folders = [str(tmp_path), str(moved), str(tmp_path / "missing")]
    zoo_cfg.touch()
    moved.mkdir()
    assert newest_dynamic_file(str(zoo_cfg), folders) == {}
    for name in ("f00000000", "next", "2000000000.bak"):
        (tmp_path / f"zoo.cfg.dynamic.{name}").write_text("older")
    (tmp_path / "zoo.cfg.dynamic.3000000000").mkdir()
    (moved / "zoo.cfg.dynamic.1000000000").write_text("newest")
    assert newest_dynamic_file(str(zoo_cfg), folders)["text"] == "newest"


@pytest.mark.parametrize("prefix", ["zoo.cfg", "zookeeper.properties"])
def test_ignores_the_dynamic_files_of_another_server(tmp_path: Path, prefix: str) -> None:
    zoo_cfg = tmp_path / "zookeeper.properties"
    zoo_cfg.touch()
    (tmp_path / f"{prefix}.dynamic.200000003").write_text("ours")
    for other in ("other.cfg", "old.zoo.cfg"):
        (tmp_path / f"{other}.dynamic.900000000").write_text("theirs")
    assert newest_dynamic_file(str(zoo_cfg), [str(tmp_path)])["text"] == "ours"


def test_writes_no_dynamic_file_through_a_link(tmp_path: Path) -> None:
    zoo_cfg = tmp_path / "zoo.cfg"
    other = tmp_path / "other"
    zoo_cfg.touch()
    other.write_text("kept")
    assert Path(write_dynamic_file(str(zoo_cfg), 0x1A, "lines")).name == "zoo.cfg.dynamic.1a"
    (tmp_path / "zoo.cfg.dynamic.1b").symlink_to(other)
    with pytest.raises(Problem):
        write_dynamic_file(str(zoo_cfg), 0x1B, "lines")
    assert other.read_text() == "kept"


def test_a_dynamic_file_replaces_the_static_configuration() -> None:
    static = b"# by the role\r\nserver.1=a:1:\\\r\n  2\r\ngroup.1=1\r\nweight.1=1\r\nversion=0\r\ntickTime=5\r\n"
    repaired = with_settings(static, {"dynamicConfigFile": "/x"}, "zoo.cfg")
    assert repaired == b"# by the role\r\ntickTime=5\r\ndynamicConfigFile=/x\r\n"
