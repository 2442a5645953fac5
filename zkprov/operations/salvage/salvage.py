"""Carries out `zkprov salvage`: writes the file of stranded writes, and replays it on a safe ensemble."""

from __future__ import annotations

import contextlib
import re
import shutil
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path, PurePosixPath
from types import MappingProxyType

import msgspec

from zkprov import __version__
from zkprov.engine.admission.write_access import not_paused
from zkprov.engine.journal.progress import UNREAD, Meters
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.surveys.watch import Watcher
from zkprov.ensemble.write.endpoints import endpoints_of
from zkprov.hosts import data_copy
from zkprov.hosts.host import Host
from zkprov.model.errors import BadInput, InterruptedRun, NotHealthyError
from zkprov.model.repair.dead_letter import SETTLED, Fate, Origin
from zkprov.model.text.shell import shell_command
from zkprov.observe.host.data_dir import DataFiles, find
from zkprov.observe.host.server_logs import cut_by_leaders
from zkprov.observe.live_tree import read_tree
from zkprov.operations.salvage.dead_letter_file import DeadLetterFile, write
from zkprov.operations.salvage.extract import Extraction, KeptSide, kept_of
from zkprov.operations.salvage.replay import ReplayedLetter, Replayer, safe_to_write

MOST_SHOWN = 1000
"""Writes that the result of `apply` lists. The file has all of them."""


def check_can_be_made(out: Path) -> None:
    """Raises `BadInput` if the file exists, or its folder does not."""
    if out.exists() or out.is_symlink():
        raise BadInput(
            "the file exists already", place=str(out), remedy="give --out another name; zkprov overwrites nothing"
        )
    if not out.absolute().parent.is_dir():
        raise BadInput(
            "this folder does not exist", place=str(out.absolute().parent), remedy="give --out another folder"
        )


def find_disks(
    sources: Sequence[Path], out: Path, beside: Sequence[Path] = (), copies: Mapping[Path, Path] = MappingProxyType({})
) -> tuple[list[DataFiles], list[DataFiles]]:
    """The disks of the losing side (`sources`), and those of the kept side (`beside`). Raises `BadInput`, before any is read.

    `copies`: the folders to which disks on hosts were copied
    """
    check_can_be_made(out)

    def read(folders: Sequence[Path]) -> list[DataFiles]:
        return [msgspec.structs.replace(find(copies.get(f, f)), name=str(f)) for f in dict.fromkeys(folders)]

    side = read(sources)
    found = [*side, *read(beside)]
    for n, one in enumerate(found):
        twice = next((o for o in found[:n] if one.myid is not None and o.myid == one.myid), None)
        if twice is not None:
            raise BadInput(
                f"{twice.name} and {one.name} are both data of server {one.myid}",
                place="FROM",
                remedy="name only one of them: as FROM for the losing side, with --kept-disk for the kept side",
            )
    return side, found[len(side) :]


def make(
    side: Sequence[DataFiles], kept: KeptSide, out: Path, who: str, say: Callable[[str], None], beside: Sequence[DataFiles] = (),
    server_logs: Sequence[Path] = (),
) -> Origin:  # fmt: skip
    """Write the file of stranded writes. Raises as `Extraction` and `dead_letter_file.write`."""
    salvage = Extraction(side, kept, say, beside, [cut for log in server_logs for cut in cut_by_leaders(log)])
    made: list[Origin] = []

    def origin() -> Origin:
        notes = list(salvage.notes)
        if kept.unread:
            notes.append(f"{len(kept.unread)} znodes of the kept side cannot be read, so they are treated as different")
        found = Origin(
            ensemble=kept.name, sources=tuple(f.name for f in side), kept=kept.name, parted=salvage.parting.zxid,
            how=salvage.parting.how, flaws=(*salvage.flaws.lines(), *kept.flaws), notes=tuple(notes), at=time.time(),
            who=who, zkprov=__version__, cut_off=salvage.cut_off, beside=tuple(f.name for f in beside),
            **msgspec.structs.asdict(salvage.counts),
        )  # fmt: skip
        made.append(found)
        return found

    write(out, salvage.letters(), origin)
    return made[0]


def kept_folder(folder: Path, *, logs: bool) -> KeptSide:
    """The kept side from a folder. Raises `BadInput`, with `logs` also if it has none: common writes would look stranded."""
    files = find(folder)
    if logs and not files.logs:
        what = "it has no transaction log, so the current content of the kept side is unknown"
        remedy = "if its dataLogDir is another folder, name both: --kept DATADIR:LOGDIR"
        raise BadInput(what, place=files.name, remedy=remedy)
    return kept_of(files)


def kept_live(ensemble: Ensemble) -> KeptSide:
    """The kept side from a running member. Raises `NotHealthyError` if none serves, `BadInput` if its tree is too large."""
    endpoints = endpoints_of(ensemble.survey(clients=False))
    if not endpoints:
        raise NotHealthyError(
            "no member of the kept side serves", place=ensemble.inventory.ensemble, remedy="zkprov status"
        )
    client = ensemble.clients.connect(endpoints)
    try:
        tree, unread = read_tree(client, acls=ensemble.credentials.has_identity)
    finally:
        ensemble.servers.disconnect(client)
    return KeptSide(ensemble.inventory.ensemble, tree, None, tuple(unread))


_NAMED = re.compile(r"([A-Za-z0-9][A-Za-z0-9._-]*):(/[^:]*)(?::(/[^:]*))?")


class HostDisk(msgspec.Struct, frozen=True):
    """A server's data on a host of the inventory. `log`: where its logs are, if that is another folder."""

    host: str
    data: str
    log: str = ""

    def __str__(self) -> str:
        return ":".join(filter(None, (self.host, self.data, self.log)))

    @property
    def folder(self) -> str:
        return f"{self.host}-{PurePosixPath(self.data).name}"


def on_host(source: Path) -> HostDisk | None:
    """The disk that the source names; None if it names folders on this machine."""
    found = _NAMED.fullmatch(str(source))
    if found is None or source.exists() or Path(found[1]).is_dir():
        return None
    return HostDisk(found[1], found[2], found[3] or "")


def copies_beside(out: Path) -> Path:
    """The folder for copies of disks, next to the file of stranded writes."""
    return out.with_name(f"{out.name}.disks")


def fetch_disks(
    ensemble: Ensemble, named: Iterable[HostDisk], into: Path, say: Callable[[str], None], meters: Meters = UNREAD
) -> dict[HostDisk, Path]:
    """Copy each disk to its own folder in `into`, which only this user can read. An existing copy of the same size is used.

    Raises `BadInput` for an unknown host, an unwritable folder or too little disk space, `NotHealthyError` as `data_copy`.
    """
    found: dict[HostDisk, Path] = {}
    for disk in dict.fromkeys(named):
        if ensemble.inventory.host(disk.host) is None:
            what = f"there is no such folder here, and no host {disk.host!r} in the inventory"
            raise BadInput(what, place=str(disk), remedy="name a host of the inventory, with -i")
        host = ensemble.host(disk.host)
        place = into / disk.folder
        if place in found.values():
            raise BadInput(
                f"two disks have the name {disk.folder}", place=str(disk), remedy="read them in separate commands"
            )
        files = data_copy.files_on(host, disk.data, disk.log)
        if place.is_dir():
            if any(not (place / f.place).is_file() or (place / f.place).stat().st_size != f.size for f in files):
                what = f"{place} is a copy of another disk, or of an earlier state"
                move = shell_command("mv {} {}.old", str(place), str(place))
                raise BadInput(what, place=str(disk), remedy=f"move it away: {move}")
            say(f"{disk}: its copy {place} exists already")
        else:
            _fetch(host, disk, files, place, say, meters)
        found[disk] = place
    return found


def _fetch(
    host: Host,
    disk: HostDisk,
    files: tuple[data_copy.DiskFile, ...],
    place: Path,
    say: Callable[[str], None],
    meters: Meters,
) -> None:
    size = sum(file.size for file in files)
    unfinished = place.with_name(f".{place.name}.part")
    try:
        place.parent.mkdir(mode=0o700, exist_ok=True)
        free = shutil.disk_usage(place.parent).free
        if size > free:
            what = f"not enough disk space for a copy: it needs {size / 1e6:.1f} MB; {free / 1e6:.1f} MB are free"
            raise BadInput(what, place=str(place.parent), remedy="give --out a folder on another disk")
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(mode=0o700)
        say(f"{disk}: copying {size / 1e6:.1f} MB to {place}")
        meter = meters.start("fetching", disk.host)
        data_copy.fetch(host, disk.data, files, unfinished, lambda done: meter.report("fetching", done, size, "bytes"))
        unfinished.rename(place)
    except OSError as error:
        what = f"cannot be written: {error.strerror}"
        raise BadInput(what, place=str(error.filename or place), remedy="give --out another folder") from None
    finally:
        shutil.rmtree(unfinished, ignore_errors=True)


class Applied(msgspec.Struct):
    """The result of `apply`. `letters`: the first `MOST_SHOWN` writes, and all conflicts. `more`: how many others there are."""

    letters: list[ReplayedLetter]
    counts: Counter[Fate]
    earlier: int
    more: int
    stopped: str


class ReplayCommand(contextlib.AbstractContextManager["ReplayCommand"]):
    """Replays one file on one ensemble. Use it with `with`. Raises as `DeadLetterFile`."""

    def __init__(self, file: Path, ensemble: Ensemble, who: str, lock_timeout_s: float) -> None:
        self._file = DeadLetterFile(file, to_apply=True)
        self.origin = self._file.origin
        self._ensemble = ensemble
        self._who = who
        self._lock_timeout_s = lock_timeout_s

    def __exit__(self, *_: object) -> None:
        self._file.close()

    def check_matching(self, only: Sequence[str]) -> None:
        """Raises `BadInput` if the file has no write to one of these paths, which is probably mistyped."""
        self._file.check_matching(only)

    def open(self, only: Sequence[str]) -> int:
        """How many writes to these paths are not settled yet."""
        return sum(outcome.fate not in (*SETTLED, Fate.NEVER) for _, outcome in self._file.letters(only))

    def carry_out(
        self, only: Sequence[str], stop: threading.Event, *, dry_run: bool, meters: Meters = UNREAD
    ) -> Applied:
        """Replay the writes. Raises `Unsafe` or `NotHealthyError` if the ensemble is not safe, `BusyError` if it is paused or locked."""
        watcher = Watcher(self._ensemble, clients=False)

        def look() -> None:
            safe_to_write(watcher.watch_until_clear())

        look()
        survey = self._ensemble.surveys.last or self._ensemble.survey(clients=False)
        client = self._ensemble.clients.connect(endpoints_of(survey), stop)
        ledger = Ledger.of(self._ensemble, client, stop)
        applied = Applied([], Counter(), 0, 0, "")

        meter = meters.start("replaying writes")
        total = self.open(only)

        def hear(done: ReplayedLetter) -> None:
            meter.report("replaying writes", len(applied.letters) + applied.more + 1, total)
            if len(applied.letters) < MOST_SHOWN or done.outcome.fate is Fate.CONFLICT:
                applied.letters.append(done)
            else:
                applied.more += 1

        replayer = Replayer(self._file, client, self._ensemble.clock, stop, look, dry_run=dry_run)
        try:
            with contextlib.ExitStack() as held:
                if not dry_run:
                    not_paused(ledger)
                    meters.start("waiting for the lock", limit_s=self._lock_timeout_s)
                    ledger.lock(f"{self._who} salvage apply", self._lock_timeout_s, stop, lambda *_: not_paused(ledger))
                    held.callback(ledger.unlock)
                replayer.carry_out(list(only), hear)
        except InterruptedRun as stopped:
            applied.stopped = f"{stopped}; next: {stopped.remedy}" if stopped.remedy else str(stopped)
        finally:
            self._ensemble.servers.disconnect(client)
        applied.counts = replayer.counts
        applied.earlier = replayer.earlier
        return applied
