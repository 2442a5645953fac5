"""The checks of an SQLite file that another program may have written."""

from __future__ import annotations

import contextlib
import sqlite3
from pathlib import Path

import pytest

from zkprov.engine.journal import database

SCHEMA = "CREATE TABLE run (id TEXT);"


def test_only_a_plain_file_is_opened(tmp_path: Path) -> None:
    with pytest.raises(sqlite3.OperationalError, match="not a plain file"):
        database.connect(tmp_path, "rw")


@pytest.mark.parametrize(
    "edit", ["ALTER TABLE run ADD COLUMN more", "CREATE TRIGGER t AFTER INSERT ON run BEGIN DELETE FROM run; END"]
)
def test_a_trigger_or_a_changed_table_is_refused(edit: str) -> None:
    with contextlib.closing(database.in_memory(SCHEMA + edit)) as db, pytest.raises(sqlite3.DatabaseError):
        database.check_structure(db, SCHEMA)


def test_a_query_that_a_signal_has_ended_is_an_interruption() -> None:
    with contextlib.closing(database.in_memory(SCHEMA)) as db:
        db.set_progress_handler(lambda: 1, 1)
        with pytest.raises(sqlite3.Error) as ended:
            db.execute("SELECT * FROM run")
    with pytest.raises(KeyboardInterrupt):
        database.raise_if_interrupted(ended.value)
