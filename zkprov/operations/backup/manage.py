"""Creates, lists, verifies and fetches backups for the command `backup`."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

import msgspec

from zkprov.checks.changes.backups import Check, check_loaded_backup, named_source, newest_first
from zkprov.checks.health import Condition, Health
from zkprov.engine.journal.progress import UNREAD, Meters
from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts import backups
from zkprov.model.errors import BadInput, NotHealthyError, ZkprovError
from zkprov.model.repair.backup import Backup, LoadResult
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.operations.backup.on_all_hosts import on_all
from zkprov.operations.backup.result import MadeBackup
from zkprov.operations.backup.steps import make_backup
from zkprov.plan.plan import Refusal

SLOWEST_LOAD_BYTES_PER_S = 5_000_000
"""The time limit for loading a backup grows by a second for so many bytes."""


class FoundBackups(msgspec.Struct, frozen=True):
    """The backups on the hosts, newest first. `unread`: (host, why it was not read)."""

    backups: tuple[Backup, ...]
    unread: tuple[tuple[str, str], ...] = ()


class VerifiedBackup(msgspec.Struct, frozen=True):
    """One host's part of a backup. `loaded`: None if it has no data."""

    backup: Backup
    checks: tuple[Check, ...]
    loaded: LoadResult | None = None


def create(
    ensemble: Ensemble, health: Health, by: str, data_of: str | None = None, meters: Meters = UNREAD
) -> MadeBackup | Refusal:
    """Back up the ensemble. If it is unsafe, the operator must choose the server whose data is saved (`data_of`).

    Raises BadInput if that server is unknown, NotHealthyError if nothing could be saved.
    """
    source = None
    if data_of is not None:
        source = named_source(health.topology, data_of)
        if source is None or ensemble.inventory.host(source.name) is None:
            what = f"{data_of} is not a host of the inventory" if source else f"no server {data_of!r}"
            raise BadInput(what, place="--data-of", remedy="name a server as zkprov status shows it")
    elif health.condition is Condition.UNSAFE:
        again = Suggestion(
            "zkprov backup create --data-of SERVER", "saves the data of SERVER; run it once for each side"
        )
        ways = (Suggestion("zkprov status", "shows both sides"), again)
        return Refusal(
            Rule.ASK_EVERY_SERVER, "cannot determine which data is the ensemble's.", (health.headline,), ways
        )
    made = make_backup(ensemble, health, by=by, now=ensemble.clock.now(), source=source, meters=meters)
    if not made.backups:
        why = "; ".join(f"{member}: {reason}" for member, reason in made.missing)
        what = f"nothing was saved: {why or 'no member is a host of the inventory'}"
        raise NotHealthyError(what, place=ensemble.inventory.ensemble, remedy="zkprov status")
    return made


def find(ensemble: Ensemble) -> FoundBackups:
    """List the backups on all hosts of the inventory, members or not."""

    def backups_on(name: str) -> tuple[Backup, ...]:
        return backups.list_backups(ensemble.host(name))

    calls = {h.name: partial(backups_on, h.name) for h in ensemble.inventory.hosts}
    answers = on_all(calls, ensemble.stop, tasks=ensemble.tasks)
    found = [b for answer in answers.values() if not isinstance(answer, ZkprovError) for b in answer]
    unread = tuple((n, answer.problem) for n, answer in answers.items() if isinstance(answer, ZkprovError))
    return FoundBackups(newest_first(found), unread)


def choose_parts(found: FoundBackups, ensemble: Ensemble, name: str | None, hosts: Sequence[str]) -> tuple[Backup, ...]:
    """The parts of one backup.

    `name`: the backup; None for the newest one with data
    `hosts`: only the parts there; all if empty

    Raises BadInput, NotHealthyError.
    """
    place = ensemble.inventory.ensemble
    unknown = next((h for h in hosts if ensemble.inventory.host(h) is None), None)
    if unknown:
        raise BadInput(f"no host {unknown!r}", place="--host", remedy="name hosts of the inventory")
    there = [b for b in found.backups if not hosts or b.host in hosts]
    if name is None:
        name = next((b.name for b in there if b.data), None)
        if name is None:
            unread = "; ".join(f"{host} could not be read: {why}" for host, why in found.unread)
            what = "no backup with data" + (f" ({unread})" if unread else "")
            raise NotHealthyError(what, place=place, remedy="zkprov backup create")
    parts = tuple(b for b in there if b.name == name)
    if not parts:
        raise BadInput(f"no backup {name!r}", place=place, remedy="zkprov backup list")
    return parts


def verify(
    ensemble: Ensemble, parts: Sequence[Backup], timeout_s: float, say: Callable[[str], None], meters: Meters = UNREAD
) -> list[VerifiedBackup]:
    """Check each part: by loading its data if it has any, otherwise by checksums."""
    found = []
    for part in parts:
        if part.state != "whole":
            found.append(VerifiedBackup(part, (Check("manifest", False, f"{part.state}: no readable manifest"),)))
            continue
        host = ensemble.host(part.host)
        if part.data:
            say(f"{part.host}: loading the data of {part.name}")
            limit_s = timeout_s + part.size // SLOWEST_LOAD_BYTES_PER_S
            meters.start("loading the backup", part.host, limit_s)
            loaded = backups.load(host, part.name, limit_s)
            found.append(VerifiedBackup(part, check_loaded_backup(part, loaded), loaded))
            continue
        meters.start("comparing checksums", part.host)
        wrong = backups.damaged_files(host, part.name)
        checks = tuple(Check("checksums", False, what) for what in wrong)
        found.append(VerifiedBackup(part, checks or (Check("checksums", True, f"{part.count} files are unchanged"),)))
    return found


def fetch(
    ensemble: Ensemble, parts: Sequence[Backup], into: Path, say: Callable[[str], None], meters: Meters = UNREAD
) -> list[tuple[Backup, Path]]:
    """Copy each part to `into/NAME/HOST`, readable only by this user. Existing copies are kept.

    Raises BadInput, NotHealthyError.
    """
    found = []
    for part in parts:
        if part.state != "whole":
            raise NotHealthyError(f"{part.name} is {part.state} there", place=part.host, remedy="zkprov backup list")
        place = into / part.name / part.host
        found.append((part, place))
        if (place / backups.MANIFEST).exists():
            say(f"{place} exists already")
            continue
        unfinished = place.with_name(f".{part.host}.part")
        try:
            for folder in (into, place.parent):
                folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            shutil.rmtree(unfinished, ignore_errors=True)
            unfinished.mkdir(mode=0o700)
            say(f"{part.host}: {part.name}, {part.what}")
            meter = meters.start("fetching", part.host)
            copied = partial(meter.report, "fetching", total=part.size, unit="bytes")
            backups.fetch(ensemble.host(part.host), part.name, unfinished, copied)
            unfinished.rename(place)
        except OSError as error:
            what = f"cannot be written: {error.strerror}"
            remedy = "free disk space there, or name another folder"
            raise BadInput(what, place=str(error.filename or place), remedy=remedy) from None
        finally:
            shutil.rmtree(unfinished, ignore_errors=True)
    return found
