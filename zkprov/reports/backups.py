"""The output of `zkprov backup`: a document for programs, and tables for people."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from zkprov.checks.changes.backups import Check, passed
from zkprov.engine.journal.events import rfc3339
from zkprov.model.host.backup import Backup
from zkprov.model.suggestion import Completion, Verb
from zkprov.operations.backup.manage import FoundBackups, VerifiedBackup
from zkprov.operations.backup.result import MadeBackup, size_text
from zkprov.reports.text import console, labelled, lines, table


class BackupRow(msgspec.Struct, frozen=True):
    """One host's part of a backup. `what`: of config, epochs, data; `size` in bytes; `zxid`: the last transaction saved, in hex.

    `state`: whole, partial or damaged. `checks`: of `verify`; `ok` null where a comparison could not be made. `path`: of `fetch`.
    """

    name: str
    host: str
    state: str
    server: int | None
    time: str | None
    release: str | None
    what: list[str]
    size: int
    zxid: str | None
    by: str | None
    run: str | None
    checks: list[Check] = []
    path: str | None = None


class Unread(msgspec.Struct, frozen=True):
    """A host without an answer, or a member without a backup, and why."""

    host: str
    why: str


class BackupDocument(msgspec.Struct, frozen=True):
    """`zkprov backup`. `act`: create, list, verify or fetch. `ok` goes with exit 0, else 4: so does a new backup without data."""

    ensemble: str
    act: str
    ok: bool
    backups: list[BackupRow]
    unread: list[Unread]
    format: int = 1


def created(ensemble: str, backup: MadeBackup) -> BackupDocument:
    rows = [row(part) for part in backup.backups]
    missing = [Unread(host, why) for host, why in backup.missing]
    return BackupDocument(ensemble=ensemble, act="create", ok=backup.data is not None, backups=rows, unread=missing)


def listing(ensemble: str, search: FoundBackups) -> BackupDocument:
    rows = [row(backup) for backup in search.backups]
    unread = [Unread(host, why) for host, why in search.unread]
    return BackupDocument(ensemble=ensemble, act="list", ok=search.has_read_present_hosts, backups=rows, unread=unread)


def verified(ensemble: str, results: Sequence[VerifiedBackup], unread: Sequence[tuple[str, str]]) -> BackupDocument:
    return BackupDocument(
        ensemble=ensemble,
        act="verify",
        ok=all(passed(result.checks) for result in results),
        backups=[msgspec.structs.replace(row(result.backup), checks=list(result.checks)) for result in results],
        unread=[Unread(host, why) for host, why in unread],
    )


def fetched(ensemble: str, copies: Sequence[tuple[Backup, Path]], unread: Sequence[tuple[str, str]]) -> BackupDocument:
    rows = [msgspec.structs.replace(row(backup), path=str(path)) for backup, path in copies]
    missing = [Unread(host, why) for host, why in unread]
    return BackupDocument(ensemble=ensemble, act="fetch", ok=True, backups=rows, unread=missing)


def row(backup: Backup) -> BackupRow:
    return BackupRow(
        name=backup.name,
        host=backup.host,
        state="damaged" if backup.lacks_files else backup.state,
        server=backup.server if backup.has_manifest else None,
        time=rfc3339(backup.made_at) if backup.has_manifest else None,
        release=backup.release or None,
        what=backup.what.split(", ") if backup.has_manifest else [],
        size=backup.size,
        zxid=f"{backup.zxid:#x}" if backup.data else None,
        by=backup.by or None,
        run=backup.run or None,
    )


def show(document: BackupDocument, complete: Completion = tuple) -> None:
    """Print the document as text. Problems go to stdout too, because they are
    what the command was asked for.
    """
    out = console()
    if not document.backups:
        out.print(f"{document.ensemble}: no backup")
    elif document.act == "verify":
        _show_checks(document, complete)
    elif document.act == "fetch":
        lines(f"{b.host}  {b.name}  {', '.join(b.what)}: {b.path}" for b in document.backups)
    else:
        rows = [
            [b.name, b.host, b.server, b.release, ", ".join(b.what), size_text(b.size), b.zxid, b.state]
            for b in document.backups
        ]
        table(out, ["backup", "host", "id", "release", "contents", "size", "last zxid", "state"], rows, right=(2, 5))
    label = "not saved" if document.act == "create" else "not read"
    for unread in document.unread:
        out.print(f"{label}  {unread.host}: {unread.why}")
    if document.act == "create" and not document.ok:
        out.print("INCOMPLETE: configs and epochs are saved, but no data is: no server serves clients", style="bold")
        (again,) = complete([Verb.BACKUP_CREATE.suggest(data_of="SERVER", purpose="saves the data of SERVER")])
        labelled(out, [("next", again)])


def _show_checks(document: BackupDocument, complete: Completion) -> None:
    out = console()
    results = {True: "ok", False: "FAILED", None: "not compared"}
    rows = [
        [backup.name, backup.host, check.what, results[check.ok], check.said]
        for backup in document.backups
        for check in backup.checks
    ]
    table(out, ["backup", "host", "check", "result", "evidence"], rows, right=())
    bad = sorted({b.host for b in document.backups if not passed(tuple(b.checks))})
    if bad:
        out.print(f"NOT SOUND on {', '.join(bad)}: do not restore this backup", style="bold")
        (again,) = complete([Verb.BACKUP_CREATE.suggest(purpose="makes a new backup; verify that one too")])
        labelled(out, [("next", again)])
