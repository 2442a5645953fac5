"""How far the data of a disk or a backup reaches, and whether ZooKeeper would load all of it."""

import os
from typing import TYPE_CHECKING, Any, Dict, List, Optional

from ..files.data_format import DAMAGE, LOG_HEADER_BYTES, TIME_MS, TORN, LogReader, is_gap
from ..files.snapshots import has_right_seal
from ..problem import Problem
from .files import LOG, SNAPSHOT, ZEROS, DataFiles, data_files, epoch_files, filled, opened, size_in_bytes, zxid_of

if TYPE_CHECKING:
    from ..requests.parts import DataPlace


class Replay:
    """One pass over the files that `data_files` has chosen, or over their copies in the folder `copies`.

    `snapshot`: the zxid of the snapshot that a start would load
    `zxid`, `last_ms`: of the last transaction that was read, otherwise `snapshot` and 0
    `damage`: the first one, in words; empty if there is none
    `cuts`: (path, bytes to keep) of the files that must be cut to leave only sound data; 0 to remove the file
    `sound_zxid`: how far the data would reach then
    `jumps`: (zxid, next zxid) for each change of the epoch
    """

    def __init__(self, files: DataFiles, copies: str = "") -> None:
        self._copies = copies
        self._has_lost_transactions = False
        self.damage = ""
        self.cuts = []  # type: List[tuple[str, int]]
        self.jumps = []  # type: List[tuple[int, int]]
        self.last_ms = 0
        self.snapshot = self._choose_snapshot(files.snapshots) if files.snapshots else 0
        self.zxid = self.sound_zxid = self.snapshot

        next_zxids = [zxid_of(LOG, log) for log in files.logs[1:]]
        for log, next_zxid in zip(files.logs, [*next_zxids, None]):
            if self._has_lost_transactions:
                self.cuts.append((log, 0))
            # a log before that of the snapshot is only there for an older snapshot
            if next_zxid is None or next_zxid > self.snapshot:
                self._read_log(log, next_zxid)

    def _place_of(self, path: str) -> str:
        return os.path.join(self._copies, os.path.basename(path)) if self._copies else path

    def _choose_snapshot(self, snapshots: List[str]) -> int:
        for path in snapshots:
            with opened(self._place_of(path)) as file:
                if has_right_seal(file, path) is not False:
                    return zxid_of(SNAPSHOT, path)
        self._note_damage(snapshots[0], 0, "its checksum is wrong")
        return zxid_of(SNAPSHOT, snapshots[0])

    def _read_log(self, log: str, next_zxid: Optional[int]) -> None:
        """`next_zxid`: the one with which the next log begins; None for the newest log."""
        with opened(self._place_of(log)) as file:
            reader = LogReader(file)
            for at, zxid, body in reader:
                if is_gap(self.zxid, zxid):
                    self._note_damage(log, at, f"the transactions between {self.zxid:#x} and {zxid:#x} are missing")
                    self._has_lost_transactions = True
                # 3.6 may log transactions twice
                if zxid > self.zxid:
                    self._advance(zxid, TIME_MS.unpack_from(body)[0])
                if not self._has_lost_transactions:
                    self.sound_zxid = self.zxid
            ending, why = reader.ending()

        if reader.at < LOG_HEADER_BYTES:
            why = "it has no valid header"
        elif ending == TORN and next_zxid is not None and not self._has_padding(log):
            why = "the file is cut off"
        elif ending != DAMAGE:
            return
        # after a power failure, the server gets the rest from the leader again, and writes it to a new log
        is_continued = next_zxid is not None and next_zxid <= self.zxid + 1
        if reader.fails_start or not is_continued:
            self._note_damage(log, reader.at, f"damaged at byte {reader.at}: {why}")
        if not is_continued:
            self._has_lost_transactions = True

    def _advance(self, zxid: int, time_ms: int) -> None:
        if zxid >> 32 > self.zxid >> 32:
            self.jumps.append((self.zxid, zxid))
        self.zxid = zxid
        self.last_ms = time_ms

    def _has_padding(self, log: str) -> bool:
        """A crash leaves the padding after a torn record."""
        place = self._place_of(log)
        return size_in_bytes(place) - filled(place) >= ZEROS

    def _note_damage(self, path: str, at: int, what: str) -> None:
        self.damage = self.damage or f"{path}: {what}"
        if not self._has_lost_transactions:
            self.cuts.append((path, at if at > LOG_HEADER_BYTES else 0))


def read_progress(request: "DataPlace") -> Dict[str, Any]:
    """How recent the data on a server's disk is, whether it runs or not: the fields of `DataExtent`."""
    progress = {"accepted": None, "current": None, "zxid": 0, "snapshot": 0, "last_ms": 0}  # type: Dict[str, Any]
    for path, saved in epoch_files(request):
        with opened(path) as file:
            text = file.read(64).decode("ascii", "replace").strip()
        key = "current" if saved.endswith("currentEpoch") else "accepted"
        progress[key] = int(text) if text.isdigit() else None

    try:
        files = data_files(request)
    except Problem as problem:
        return {**progress, "damaged": problem.text}
    replay = Replay(files)
    progress.update(zxid=replay.zxid, snapshot=replay.snapshot, last_ms=replay.last_ms, damaged=replay.damage)
    progress["jumps"] = replay.jumps
    if replay.damage:
        progress["sound_part"] = {"zxid": replay.sound_zxid, "cuts": replay.cuts}
    return progress
