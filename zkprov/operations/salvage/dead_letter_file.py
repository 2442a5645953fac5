"""The file of stranded writes: an SQLite database with a checksum over the writes, and with the outcome of each."""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Any

import msgspec

from zkprov.engine.journal import database
from zkprov.model.errors import BadInput, BusyError, NotHealthyError
from zkprov.model.repair.dead_letter import DeadLetter, Fate, KeptZnode, Kind, Origin, Outcome, Why
from zkprov.model.text.shell import shell_command

FORMAT = 1
APPLICATION = 0x7A6B646C
"""`zkdl`, as SQLite's application id."""
SCHEMA = """
CREATE TABLE origin (document BLOB NOT NULL);
CREATE TABLE letter (
  number INTEGER PRIMARY KEY, zxid INTEGER NOT NULL, part INTEGER NOT NULL, time INTEGER NOT NULL, session INTEGER NOT NULL,
  kind TEXT NOT NULL, path TEXT NOT NULL, version INTEGER NOT NULL, owner INTEGER NOT NULL, ephemeral INTEGER NOT NULL, why TEXT NOT NULL,
  disks INTEGER NOT NULL, doubt TEXT NOT NULL, kept_mzxid INTEGER, kept_version INTEGER, kept_aversion INTEGER,
  last BLOB, acl BLOB NOT NULL, data BLOB);
CREATE TABLE fate (
  number INTEGER PRIMARY KEY, fate TEXT NOT NULL, said TEXT NOT NULL, at REAL NOT NULL, mzxid INTEGER NOT NULL, version INTEGER NOT NULL,
  aversion INTEGER NOT NULL);
"""
AFTER_THE_WRITES = "CREATE INDEX letter_of_path ON letter (path); CREATE TABLE seal (sum BLOB NOT NULL);"
COLUMNS = (
    "number, zxid, part, time, session, kind, path, version, owner, ephemeral, why, disks, doubt, kept_mzxid, kept_version, kept_aversion, "
    "last, acl, data"
)
INSERT = f"INSERT INTO letter ({COLUMNS}) VALUES ({', '.join('?' * 19)})"  # noqa: S608 — the columns are ours
AT_ONCE = 1000
_OF_LETTER = ", ".join(f"l.{column.strip()}" for column in COLUMNS.split(","))
_SELECT = (
    f"SELECT {_OF_LETTER}, f.fate, f.said, f.at, f.mzxid, f.version, f.aversion FROM letter l "  # noqa: S608
    "LEFT JOIN fate f ON f.number = l.number"
)
NOT_ONE = "name a file that `zkprov salvage … -o FILE` wrote"


def write(path: Path, letters: Iterable[DeadLetter], origin: Any) -> None:
    """Write a complete file with mode 0600. `origin` is called after the last write.

    Raises `BadInput` if the file exists or cannot be created, `NotHealthyError` if the disk is full.
    """
    part = path.with_name(f".{path.name}.{os.getpid()}")
    try:
        os.close(os.open(part, os.O_CREAT | os.O_EXCL | os.O_WRONLY | os.O_CLOEXEC, 0o600))
    except OSError as error:
        raise BadInput(
            f"cannot be created: {error.strerror}", place=str(path), remedy="give --out another folder"
        ) from None
    try:
        with contextlib.closing(database.connect(part, "rw")) as db:
            db.executescript("PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA page_size=8192;")
            db.executescript(SCHEMA)
            seal = hashlib.blake2b(digest_size=32)
            db.execute("BEGIN")
            remaining = map(_row, letters)
            while rows := list(islice(remaining, AT_ONCE)):
                for row in rows:
                    seal.update(msgspec.msgpack.encode(row))
                db.executemany(INSERT, rows)
            document = msgspec.json.encode(origin())
            seal.update(document)
            db.execute("INSERT INTO origin VALUES (?)", (document,))
            db.execute("COMMIT")
            db.executescript(f"{AFTER_THE_WRITES} PRAGMA application_id={APPLICATION}; PRAGMA user_version={FORMAT};")
            db.execute("INSERT INTO seal VALUES (?)", (seal.digest(),))
        with part.open("rb") as made:
            os.fsync(made.fileno())
        os.link(part, path)
    except (sqlite3.OperationalError, OSError) as error:
        if isinstance(error, sqlite3.Error):
            database.raise_if_interrupted(error)
        if isinstance(error, FileExistsError):
            raise BadInput("the file exists already", place=str(path), remedy="give --out another name") from None
        raise NotHealthyError(
            f"cannot be written: {error}", place=str(path), remedy="free disk space there, or give --out another folder"
        ) from None
    finally:
        part.unlink(missing_ok=True)


def _row(one: DeadLetter) -> tuple[Any, ...]:
    kept = (one.kept.mzxid, one.kept.version, one.kept.aversion) if one.kept else (None, None, None)
    return (
        one.number, one.zxid, one.part, one.time, one.session, one.kind.value, one.path, one.version, one.owner,
        int(one.ephemeral), one.why.value, one.disks, one.doubt, *kept, one.last, one.acl, one.data,
    )  # fmt: skip


class DeadLetterFile(contextlib.AbstractContextManager["DeadLetterFile"]):
    """An open file of stranded writes. Use it with `with`. `to_apply`: lock it against other processes that replay it.

    Raises `BadInput` for a damaged or edited file, or one of a newer format, `BusyError` if another process has the lock.
    """

    def __init__(self, path: Path, *, to_apply: bool = False) -> None:
        self.path = path
        self._lock = -1
        if not path.is_file():
            raise BadInput("this file does not exist", place=str(path), remedy=NOT_ONE)
        if to_apply:
            self._take()
        try:
            self._db = database.connect(path, "rw" if to_apply else "ro", timeout=2)
            self._check_file()
            if to_apply:
                self._db.execute("PRAGMA journal_mode=WAL")
                self._db.execute("PRAGMA synchronous=FULL")
        except sqlite3.DatabaseError as error:
            self.close()
            raise self._error_for(error) from None
        except BadInput:
            self.close()
            raise

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        if hasattr(self, "_db"):
            with contextlib.suppress(sqlite3.Error):
                # removes the journal files, so that the file can be copied on its own
                if self._lock >= 0:
                    self._db.execute("PRAGMA journal_mode=DELETE")
            self._db.close()
        if self._lock >= 0:
            os.close(self._lock)
            self._lock = -1

    def _take(self) -> None:
        try:
            self._lock = os.open(self.path, os.O_RDWR | os.O_CLOEXEC)
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(self._lock)
            raise BusyError(
                "another process is replaying it", place=str(self.path), remedy="wait until it ends"
            ) from None
        except OSError as error:
            raise BadInput(f"cannot be written: {error.strerror}", place=str(self.path), remedy=NOT_ONE) from None

    def _error_for(self, wrong: sqlite3.DatabaseError) -> BadInput | BusyError:
        database.raise_if_interrupted(wrong)
        if "locked" in str(wrong):
            return BusyError("another process is writing to it", place=str(self.path), remedy="wait until it ends")
        problem = f"not a file of stranded writes, or damaged: {database.error_text(wrong)}"
        return BadInput(problem, place=str(self.path), remedy=NOT_ONE)

    def _check_file(self) -> None:
        """Raises `BadInput` unless this is an unchanged file of a known format."""
        place = str(self.path)
        application = self._db.execute("PRAGMA application_id").fetchone()[0]
        found = self._db.execute("PRAGMA user_version").fetchone()[0]
        if application != APPLICATION:
            raise BadInput("this file has no stranded writes of zkprov", place=place, remedy=NOT_ONE)
        if found > FORMAT:
            raise BadInput(
                f"the file has format {found}; this zkprov reads formats up to {FORMAT}",
                place=place,
                remedy="use a newer zkprov",
            )
        database.check_structure(self._db, SCHEMA + AFTER_THE_WRITES)
        document = self._db.execute("SELECT document FROM origin").fetchone()
        stored = self._db.execute("SELECT sum FROM seal").fetchone()
        seal = hashlib.blake2b(digest_size=32)
        encode = msgspec.msgpack.encode
        for row in self._db.execute(f"SELECT {COLUMNS} FROM letter ORDER BY number"):  # noqa: S608
            seal.update(encode(row))
        sealed = document[0] if document and isinstance(document[0], bytes) else b""
        seal.update(sealed)
        if not stored or stored[0] != seal.digest():
            raise BadInput(
                "the file was edited after zkprov wrote it",
                place=place,
                remedy="write it again: zkprov salvage … -o FILE",
            )
        try:
            self.origin = msgspec.json.decode(sealed, type=Origin)
        except msgspec.MsgspecError as error:
            raise BadInput(f"not a file of stranded writes: {error}", place=place, remedy=NOT_ONE) from None

    def letters(self, only: Iterable[str] = (), kinds: Iterable[str] = ()) -> Iterator[tuple[DeadLetter, Outcome]]:
        """The writes of these kinds, to these paths and below them, in order.

        A path may have the wildcards `*`, `?` and `[…]`; `*` also matches `/`.
        """
        named = list(kinds)
        where, paths = _where_clause(list(only))
        of = f"l.kind IN ({', '.join('?' * len(named))})" if named else "1"
        query = f"{_SELECT} WHERE ({where}) AND {of} ORDER BY l.number"
        for row in self._rows(query, (*paths, *named)):
            yield self._read(row)

    def _rows(self, query: str, values: Sequence[Any] = ()) -> Iterator[tuple[Any, ...]]:
        """Raises `BadInput` if the outcomes are damaged, which the checksum does not cover."""
        try:
            yield from self._db.execute(query, values)
        except sqlite3.DatabaseError as error:
            raise self._error_for(error) from None

    def _read(self, row: tuple[Any, ...]) -> tuple[DeadLetter, Outcome]:
        try:
            return _letter(row), _outcome(row)
        except (ValueError, TypeError) as error:
            raise BadInput(f"damaged: {error}", place=str(self.path), remedy=NOT_ONE) from None

    def numbers(self, only: Iterable[str]) -> list[int]:
        """The numbers of the writes to these paths, in order."""
        where, paths = _where_clause(list(only))
        return [n for (n,) in self._rows(f"SELECT number FROM letter l WHERE {where} ORDER BY number", paths)]  # noqa: S608

    def check_matching(self, only: Iterable[str]) -> None:
        """Raises `BadInput` if one of these paths has no write, replayed or not. `/` is always accepted."""
        for path in only:
            if not path.strip("/") or self.numbers([path]):
                continue
            shortest = self._rows("SELECT DISTINCT path FROM letter ORDER BY length(path), path LIMIT 5")
            examples = ", ".join(f"{one!r:.100}" for (one,) in shortest)
            has = f"its paths include {examples}" if examples else "it has no writes"
            listing = shell_command("zkprov salvage show {}", str(self.path))
            raise BadInput(
                f"{path!r} matches no write in {self.path}; {has}",
                place="--only",
                remedy=f"{listing}  # lists the writes",
            )

    def letter(self, number: int) -> tuple[DeadLetter, Outcome]:
        return self._read(next(self._rows(f"{_SELECT} WHERE l.number = ?", (number,))))

    def paths_with(self, kind: Kind) -> frozenset[str]:
        return frozenset(p for (p,) in self._rows("SELECT DISTINCT path FROM letter WHERE kind = ?", (kind.value,)))

    def record(self, number: int, outcome: Outcome) -> None:
        """Record the outcome durably. Raises `NotHealthyError` if that fails."""
        values = (number, outcome.fate.value, *msgspec.structs.astuple(outcome)[1:])
        try:
            self._db.execute("INSERT OR REPLACE INTO fate VALUES (?, ?, ?, ?, ?, ?, ?)", values)
        except sqlite3.Error as error:
            database.raise_if_interrupted(error)
            raise NotHealthyError(
                f"the result of write {number} cannot be recorded: {error}",
                place=str(self.path),
                remedy="free disk space there, then repeat the command",
            ) from None


def _where_clause(only: list[str]) -> tuple[str, list[Any]]:
    """An SQL condition and its values. `/` matches everything."""
    asked = [p.rstrip("/") for p in only]
    if not asked or "" in asked:
        return "1", []
    one = "l.path = ? OR l.path GLOB ? OR substr(l.path, 1, ?) = ?"
    return " OR ".join([one] * len(asked)), [mark for p in asked for mark in (p, p, len(p) + 1, f"{p}/")]


def _letter(row: tuple[Any, ...]) -> DeadLetter:
    number, zxid, part, time, session, kind, path, version, owner, ephemeral, why, disks, doubt = row[:13]
    kept, (last, acl, data) = None if row[13] is None else KeptZnode(*row[13:16]), row[16:19]
    return DeadLetter(
        number, zxid, part, time, session, Kind(kind), path, data, version, acl, owner, bool(ephemeral), Why(why), disks,
        doubt, kept, last,
    )  # fmt: skip


def _outcome(row: tuple[Any, ...]) -> Outcome:
    fate, said, at, mzxid, version, aversion = row[19:]
    if fate is None:
        return Outcome(Fate.NEVER, "ephemeral: its session is gone") if row[9] else Outcome(Fate.OPEN)
    return Outcome(Fate(fate), said, at, mzxid, version, aversion)
