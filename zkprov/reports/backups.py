"""The output of `zkprov backup`: a document for programs, and tables for people."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from zkprov.checks.changes.backups import Check, passed
from zkprov.engine.journal.events import rfc3339
from zkprov.model.repair.backup import Backup
from zkprov.operations.backup.manage import FoundBackups, VerifiedBackup
from zkprov.operations.backup.result import MadeBackup, mb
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


def created(ensemble: str, made: MadeBackup) -> BackupDocument:
    missing = [Unread(host, why) for host, why in made.missing]
    return BackupDocument(ensemble, "create", made.data is not None, [row(b) for b in made.backups], missing)


def listing(ensemble: str, found: FoundBackups) -> BackupDocument:
    unread = [Unread(host, why) for host, why in found.unread]
    return BackupDocument(ensemble, "list", not unread, [row(b) for b in found.backups], unread)


def verified(ensemble: str, found: Sequence[VerifiedBackup], unread: Sequence[tuple[str, str]]) -> BackupDocument:
    rows = [msgspec.structs.replace(row(v.backup), checks=list(v.checks)) for v in found]
    ok = all(passed(v.checks) for v in found)
    return BackupDocument(ensemble, "verify", ok, rows, [Unread(*u) for u in unread])


def fetched(ensemble: str, found: Sequence[tuple[Backup, Path]]) -> BackupDocument:
    rows = [msgspec.structs.replace(row(b), path=str(place)) for b, place in found]
    return BackupDocument(ensemble, "fetch", True, rows, [])


def row(backup: Backup) -> BackupRow:
    whole = backup.state == "whole"
    return BackupRow(
        name=backup.name,
        host=backup.host,
        state=backup.state,
        server=backup.server if whole else None,
        time=rfc3339(backup.made_at) if whole else None,
        release=backup.release or None,
        what=backup.what.split(", ") if whole else [],
        size=backup.size,
        zxid=f"{backup.zxid:#x}" if backup.data else None,
        by=backup.by or None,
        run=backup.run or None,
    )


def show(document: BackupDocument, target: str = "") -> None:
    """Print the document as text. Problems go to stdout too, because they are
    what the command was asked for.
    """
    out = console()
    if not document.backups:
        out.print(f"{document.ensemble}: no backup")
    elif document.act == "verify":
        _checks(document, target)
    elif document.act == "fetch":
        lines(f"{b.host}  {b.name}  {', '.join(b.what)}: {b.path}" for b in document.backups)
    else:
        rows = [
            [b.name, b.host, b.server, b.release, ", ".join(b.what), mb(b.size), b.zxid, b.state]
            for b in document.backups
        ]
        table(out, ["backup", "host", "id", "release", "contents", "size", "last zxid", "state"], rows, right=(2, 5))
    for one in document.unread:
        out.print(f"{'not saved' if document.act == 'create' else 'not read'}  {one.host}: {one.why}")
    if document.act == "create" and not document.ok:
        out.print("INCOMPLETE: configs and epochs are saved, but no data is: no server serves clients", style="bold")
        labelled(out, [("next", f"zkprov backup create --data-of SERVER{target}  saves the data of SERVER")])


def _checks(document: BackupDocument, target: str) -> None:
    out = console()
    said = {True: "ok", False: "FAILED", None: "not compared"}
    rows = [[b.name, b.host, c.what, said[c.ok], c.said] for b in document.backups for c in b.checks]
    table(out, ["backup", "host", "check", "result", "evidence"], rows, right=())
    bad = sorted({b.host for b in document.backups if not passed(tuple(b.checks))})
    if bad:
        out.print(f"NOT SOUND on {', '.join(bad)}: do not restore this backup", style="bold")
        labelled(out, [("next", f"zkprov backup create{target}  makes a new backup; verify that one too")])
