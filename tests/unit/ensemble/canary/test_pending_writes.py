"""The canary's file of pending writes survives a crash, a truncated record and a full disk."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from zkprov.ensemble.canary import pending_writes
from zkprov.ensemble.canary.pending_writes import (
    CanaryFile,
    FailedWrite,
    Leftover,
    Origin,
    Settled,
    encoded,
    take_leftovers,
)
from zkprov.model.errors import NotHealthyError

ORIGIN = Origin("kafka/zk", "/zkprov/canary/0a")


def write(number: int) -> FailedWrite:
    return FailedWrite(number, "zk1", f"/zkprov/canary/0a/fence-{number}", "the connection was cut")


def left_by_a_crash(folder: Path, *numbers: int) -> Path:
    """A file with these writes, of which the first one was settled, and without its process."""
    file = CanaryFile(folder, ORIGIN, "0a")
    for number in numbers:
        file.append(write(number))
    file.append(Settled(numbers[0]))
    file.close(remove=False)
    return file.path


def only(folder: Path) -> Leftover:
    (found,) = take_leftovers(folder, ORIGIN.ensemble)
    return found


def test_the_next_canary_gets_what_was_not_settled(tmp_path: Path) -> None:
    path = left_by_a_crash(tmp_path / "canary", 3, 4, 5)
    found = only(path.parent)
    assert (found.folders, found.writes, found.damaged) == ({ORIGIN.folder}, (write(4), write(5)), 0)
    assert path.stat().st_mode & 0o777 == 0o600
    assert take_leftovers(path.parent, ORIGIN.ensemble) == [], "it is locked"
    assert found.remove() == "" and not path.exists()


def test_the_file_of_a_canary_that_runs_or_of_another_ensemble_is_left_alone(tmp_path: Path) -> None:
    running = CanaryFile(tmp_path, ORIGIN, "0b")
    assert take_leftovers(tmp_path, ORIGIN.ensemble) == []
    running.close(remove=False)
    assert take_leftovers(tmp_path, "kafka") == [] and take_leftovers(tmp_path / "none", "kafka") == []
    assert only(tmp_path).folders == {ORIGIN.folder}


def test_a_truncated_record_loses_no_other(tmp_path: Path) -> None:
    path = left_by_a_crash(tmp_path, 3, 4, 5)
    whole = path.read_bytes()[: -len(encoded(Settled(3)))]
    for cut in range(1, len(encoded(write(5)))):
        path.write_bytes(whole[:-cut])
        found = only(tmp_path)
        # without its line break, the last record is still whole
        assert found.writes == ((write(3), write(4), write(5)) if cut == 1 else (write(3), write(4)))
        assert found.damaged == int(cut > 1)
        found.close()
    found = only(tmp_path)
    kept = path.with_name(f"{path.name}.damaged")
    assert found.remove() == f"{kept}: 1 damaged record of an earlier canary"
    assert kept.exists() and not path.exists() and take_leftovers(tmp_path, ORIGIN.ensemble) == []


def test_a_changed_record_does_not_count(tmp_path: Path) -> None:
    path = left_by_a_crash(tmp_path, 3, 4, 5)
    path.write_bytes(path.read_bytes().replace(b'"number":4', b'"number":7'))
    found = only(tmp_path)
    assert (found.writes, found.damaged) == ((write(5),), 1)


def test_a_full_disk_leaves_whole_records(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = CanaryFile(tmp_path, ORIGIN, "0a")
    room = 30
    file.append(write(3))
    real = os.write

    def limited(to: int, data: bytes) -> int:
        """A disk with little space: the first part of a record still fits."""
        nonlocal room
        if not room:
            raise OSError(28, "No space left on device")
        written = real(to, data[:room])
        room -= written
        return written

    monkeypatch.setattr(pending_writes.os, "write", limited)
    with pytest.raises(NotHealthyError, match="failed writes cannot be stored: no space left on device"):
        file.append(write(4))
    monkeypatch.undo()
    file.append(write(5))
    file.close(remove=False)
    found = only(tmp_path)
    assert (found.writes, found.damaged) == ((write(3), write(5)), 0)


def test_a_folder_that_cannot_be_written_is_one_clear_error(tmp_path: Path) -> None:
    (tmp_path / "canary").write_text("a file")
    with pytest.raises(NotHealthyError, match="failed writes cannot be stored: "):
        CanaryFile(tmp_path / "canary", ORIGIN, "0a")
