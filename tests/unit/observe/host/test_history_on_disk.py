"""The history on a disk is read from the epoch files, the file names, and the log of a stopped server."""

from __future__ import annotations

import os
import struct
import zlib
from pathlib import Path
from unittest.mock import ANY

import pytest

from tests.support.backups import txn
from zkprov.model.host.disk_facts import COMMITTED_AFTER_S
from zkprov.remote.files.history import history_at, read_log_end


def log_of(*zxids: int, tail: bytes = b"\0" * 4096, body: int = 100) -> bytes:
    """A log as ZooKeeper lays it: a header, records, and what is laid out ahead."""
    data = b"ZKLG" + (2).to_bytes(4, "big") + (0).to_bytes(8, "big")
    for zxid in zxids:
        data += txn(zxid, body + 12)
    return data + tail


def test_the_last_zxid_is_that_of_the_last_complete_transaction(tmp_path: Path) -> None:
    file = tmp_path / "log.1"
    file.write_bytes(log_of(1, 2, 0x100000007))
    assert read_log_end(os.fsencode(file)) == {"last": 0x100000007, "last_s": ANY}


@pytest.mark.parametrize("cut", [1, 20, 60, 120])
def test_a_truncated_transaction_does_not_count(tmp_path: Path, cut: int) -> None:
    file = tmp_path / "log.1"
    whole = log_of(1, 2, 3, tail=b"")
    file.write_bytes(whole[:-cut])
    assert read_log_end(os.fsencode(file)) == {"last": 2, "last_s": ANY}


def test_a_damaged_length_is_not_taken_for_the_end(tmp_path: Path) -> None:
    content = bytearray(log_of(1, 2, 3, 4))
    content[len(log_of(1, 2, tail=b"")) + 11] ^= 1
    (tmp_path / "log.1").write_bytes(content)
    history = history_at(str(tmp_path), str(tmp_path), True)
    assert history["last"] == 2 and history["has_damaged_log"]


@pytest.mark.parametrize("data", [b"", b"ZKLG", b"nothing of the kind", log_of()])
def test_a_log_without_transactions_has_no_last_zxid(tmp_path: Path, data: bytes) -> None:
    file = tmp_path / "log.1"
    file.write_bytes(data)
    assert "last" not in read_log_end(os.fsencode(file))


def test_the_history_has_file_names_epochs_and_times(tmp_path: Path) -> None:
    data = tmp_path / "data"
    logs = tmp_path / "logs"
    for folder in (data, logs):
        folder.mkdir()
    (data / "acceptedEpoch").write_text("9\n")
    (data / "currentEpoch").write_text("8")
    for n, name in enumerate(("snapshot.0", "snapshot.100000003.gz", "snapshot.junk", "other")):
        (data / name).write_bytes(b"")
        os.utime(data / name, (10 + n, 10 + n))
    (logs / "log.100000001").write_bytes(log_of(0x100000001, 0x100000002))
    os.utime(logs / "log.100000001", (50, 50))
    found = history_at(str(data), str(logs), True)
    assert found == {
        "accepted": 9,
        "current": 8,
        "snapshots": [0, 0x100000003],
        "logs": [0x100000001],
        "log_bytes": ANY,
        "last": 0x100000002,
        "last_s": ANY,
        "epoch_s": (data / "currentEpoch").stat().st_mtime,
        "oldest": 10,
        "newest": 50,
    }
    assert "last" not in history_at(str(data), str(logs), False), "a server writes to it"


def test_data_without_a_snapshot_is_as_old_as_its_first_transaction(tmp_path: Path) -> None:
    """On 3.4, the log in use may be the only file."""
    first = struct.pack(">qiqqi", 1, 2, 0x100000001, 20_500, 1)
    record = struct.pack(">qi", zlib.adler32(first), len(first)) + first + b"B"
    log = tmp_path / "log.100000001"
    log.write_bytes(log_of(tail=record + txn(0x100000002)))
    assert history_at(str(tmp_path), str(tmp_path), False)["oldest"] == 20.5
    log.write_bytes(log_of())
    assert history_at(str(tmp_path), str(tmp_path), False)["oldest"] is None


def test_a_missing_folder_has_no_history(tmp_path: Path) -> None:
    assert history_at(str(tmp_path / "a"), str(tmp_path / "b\0"), True) == {"snapshots": [], "logs": []}


@pytest.mark.parametrize("text", ["", "x", "-1", "1" * 30])
def test_an_invalid_epoch_is_left_out(tmp_path: Path, text: str) -> None:
    (tmp_path / "acceptedEpoch").write_text(text)
    found = history_at(str(tmp_path), str(tmp_path), False)
    assert "accepted" not in found
    # ZooKeeper reads any number, and does not start with anything else
    assert found.get("damaged", []) == ([] if text == "-1" else ["acceptedEpoch"])


def test_the_size_of_a_log_leaves_out_its_hole(tmp_path: Path) -> None:
    with (tmp_path / "log.1").open("wb") as log:
        log.write(os.urandom(100_000))
        log.truncate(64_000_000)
        os.fsync(log.fileno())
    assert 100_000 <= history_at(str(tmp_path), str(tmp_path), False)["log_bytes"] < 1_000_000


def test_the_size_of_a_compressed_log_is_its_length(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with (tmp_path / "log.1").open("wb") as log:
        log.write(b"a" * 9_000_000)
        log.truncate(64_000_000)
    fstat = os.fstat
    monkeypatch.setattr(os, "fstat", lambda fd: os.stat_result(fstat(fd), {"st_blocks": 8}))
    assert history_at(str(tmp_path), str(tmp_path), False)["log_bytes"] == pytest.approx(9_000_000, abs=1024)


def test_the_size_of_an_unreadable_log_is_unknown(tmp_path: Path) -> None:
    (tmp_path / "log.1").mkdir()
    assert history_at(str(tmp_path), str(tmp_path), False)["log_bytes"] is None


def test_size_of_the_newest_complete_snapshot(tmp_path: Path) -> None:
    (tmp_path / "snapshot.1").write_bytes(b"ZKSN" + bytes(91) + b"\0\0\0\1/")
    (tmp_path / "snapshot.2").write_bytes(b"ZKSN, and still being written")
    assert history_at(str(tmp_path), str(tmp_path), False)["snapshot_bytes"] == 100


@pytest.mark.parametrize(
    ("seconds", "committed"), [((0, 1, COMMITTED_AFTER_S), None), ((0, 0, 1, COMMITTED_AFTER_S + 1), 2), ((0, 5000), 1)]
)
def test_a_transaction_long_before_the_last_one_was_committed(tmp_path, seconds, committed):
    content = log_of(tail=b"")
    for zxid, second in enumerate(seconds, 1):
        body = struct.pack(">qiqqi", 1, 2, zxid, second * 1000, 1)
        content += struct.pack(">qi", zlib.adler32(body), len(body)) + body + b"B"
    (tmp_path / "log.1").write_bytes(content)
    history = history_at(str(tmp_path), str(tmp_path), True)
    assert (history.get("committed"), history["last_s"]) == (committed, seconds[-1])
