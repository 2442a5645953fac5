"""Whether ZooKeeper would load a server's data completely, by the rules of `FileTxnSnapLog` and `QuorumPeer.loadDataBase`.

A running server never reads these files again, so it does not show that they are damaged. It may write them meanwhile.
`zkprov.model.host.start_facts.DataFacts` describes the answer.
"""

import os
import re
import time

from ..files.data_format import DAMAGE, FRAME_BYTES, LOG_HEADER_BYTES, LogReader, has_snapshot_end, is_gap
from ..files.history import has_log_header, list_data_files, read_epochs, replayed_logs
from ..files.safe_files import entries, is_folder, is_there, open_file, status_of
from ..files.snapshots import has_right_seal
from ..process.proc import open_by
from .access import OUT_OF_REACH

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Tuple

    from ..files.data_needs import Search
    from ..files.history import DatedFile


MOST_SNAPSHOT_BYTES = 1024**3
MOST_LOG_BYTES = 512 * 1024**2
MOST_TRANSACTIONS = 500000
"""These limits are no times, so that a slow host finds the same faults as a quick one."""
PAUSE_S = 0.2
"""Between two readings: time for the server to finish a write."""
MOST_READINGS = 6
OPEN_LOG = re.compile(r"\A(.*/log\.([0-9a-f]{9,16}))( \(deleted\))?")
UNFINISHED_EPOCH = ("currentEpoch.tmp", "updatingEpoch")
"""With one of these files, a start corrects currentEpoch."""


class Fault(Exception):
    """The start ends here. Its arguments: a `DataFaultKind`, and a sentence."""


class DataReading:
    """One pass over the two folders `version-2`. `pid`: the running server; 0 if there is none."""

    def __init__(self, snapshots: str, logs: str, pid: int, search: "Search | None") -> None:
        self.search = search
        self.snapshots = snapshots
        self.logs = logs
        self.pid = pid
        self.faults = []  # type: List[Tuple[str, str]]
        self.unknown = []  # type: List[str]
        self.unanswered = []  # type: List[str]
        self.jumps = []  # type: List[Tuple[int, int]]
        self.epochs = {}  # type: Dict[str, Any]
        self.open_log = None  # type: int | None
        self.largest = 0
        self.is_complete = False
        try:
            self.check_open_log()
            self.check_folders()
            self.check_epochs(self.replay(self.choose_snapshot()))
            self.is_complete = True
        except Fault as fault:
            self.faults.append(fault.args)
        except OSError as error:
            notes = self.unknown if error.errno in OUT_OF_REACH else self.unanswered
            notes.append("{} cannot be read: {}".format(error.filename or "its data", error.strerror))

    def check_open_log(self) -> None:
        """The log that the server writes must be the newest in the folder. A leader may also read older ones."""
        opened = open_by(self.pid) if self.pid else set()
        if opened is None:
            self.unknown.append("the files that the server has open cannot be seen")
        matches = [match for match in map(OPEN_LOG.fullmatch, opened or ()) if match]
        # raises if the folder cannot be listed
        entries(self.logs)
        if not matches:
            return
        path, zxid, deleted = max(matches, key=lambda match: int(match.group(2), 16)).groups()
        self.open_log = int(zxid, 16)
        newest = max((log.zxid for log in list_data_files(self.logs, b"log.")), default=-1)
        if deleted and self.open_log >= newest:
            raise Fault("lost", "the log that it writes was deleted: " + path)
        if self.open_log > newest:
            kind = "misplaced" if os.path.dirname(path).endswith("/version-2") else "lost"
            raise Fault(kind, "it writes {}, but would read its logs from {}".format(path, self.logs))

    def check_folders(self) -> None:
        for folder, foreign, setting in ((self.snapshots, "log.", "dataDir"), (self.logs, "snapshot.", "dataLogDir")):
            if self.pid and not is_folder(folder):
                raise Fault("lost", folder + " does not exist")
            misplaced = sorted(name for name in entries(folder) if name.startswith(foreign))
            if misplaced and self.snapshots != self.logs:
                raise Fault("misplaced", "ZooKeeper refuses {}/{} in its {}".format(folder, misplaced[0], setting))

    def choose_snapshot(self) -> int:
        """The zxid of the newest snapshot that can be loaded; 0 if the start would begin without one."""
        paths = [(file.zxid, os.fsdecode(file.path)) for file in list_data_files(self.snapshots, b"snapshot.")]
        has_complete_one = False
        for zxid, path in reversed(paths):
            if not looks_complete(path):
                continue
            has_complete_one = True
            if path.endswith(".snappy"):
                self.unknown.append("snapshots that are compressed with snappy are not checked")
                return zxid
            with open_file(path) as file:
                is_intact = has_right_seal(file, path, MOST_SNAPSHOT_BYTES)
            if is_intact is None:
                self.unknown.append("its snapshot is too large to be checked")
            if is_intact is not False:
                return zxid
        if has_complete_one:
            raise Fault("damaged", "no snapshot in {} has a correct checksum".format(self.snapshots))
        if list_data_files(self.logs, b"log."):
            text = "it has transaction logs, but {} has no complete snapshot".format(self.snapshots)
            self.faults.append(("no-snapshot", text))
        elif self.pid:
            self.faults.append(("empty", self.snapshots + " has no complete snapshot, and it has no transaction log"))
        return 0

    def replay(self, last: int) -> int:
        """Follows the logs from the snapshot with the zxid `last`. Returns the last zxid that was seen."""
        bytes_left = MOST_LOG_BYTES
        transactions_left = MOST_TRANSACTIONS
        logs = replayed_logs(self.logs, last)
        for log in logs:
            path = os.fsdecode(log.path)
            if not has_log_header(path):
                self.note_no_header(log, is_newest=log is logs[-1])
                break
            with open_file(path) as file:
                begin = 0
                reader = LogReader(file)
                for at, zxid, body in self.search.read_along(log.path, reader) if self.search else reader:
                    end = at + len(body) + FRAME_BYTES
                    self.largest = max(self.largest, end - begin)
                    begin = end
                    if zxid > last + 1:
                        self.note_jump(last, zxid)
                    last = zxid if zxid > last else last
                    transactions_left -= 1
                    if transactions_left < 0 or end > bytes_left:
                        self.unknown.append("its logs are too large to be checked")
                        return max(last, logs[-1].zxid)
                bytes_left -= file.tell()
                # in an older log, such damage shows as a gap
                hides_writes = log is logs[-1] and reader.ending()[0] == DAMAGE
            if reader.fails_start or hides_writes:
                raise Fault("damaged", "{} has a damaged transaction at byte {}".format(path, reader.at))
        return last

    def note_no_header(self, log: "DatedFile", is_newest: bool) -> None:
        path = os.fsdecode(log.path)
        size = status_of(path).st_size
        text = path + (" has no valid header" if size else " is empty")
        if size >= LOG_HEADER_BYTES or not is_newest or log.zxid == self.open_log:
            raise Fault("damaged", text)
        self.faults.append(("torn-log" if size else "empty-log", text))

    def note_jump(self, last: int, zxid: int) -> None:
        if is_gap(last, zxid):
            raise Fault("gap", "{} lacks the transactions between {:#x} and {:#x}".format(self.logs, last, zxid))
        self.jumps.append((last, zxid))

    def check_epochs(self, last: int) -> None:
        """`last` must have been read before, because the epochs only rise."""
        self.epochs = read_epochs(self.snapshots)
        for name in self.epochs.get("damaged", ()):
            raise Fault("damaged", "{}/{} does not contain a number".format(self.snapshots, name))
        if self.epochs.get("started_empty"):
            return
        for key in ("current", "accepted"):
            path = "{}/{}Epoch".format(self.snapshots, key)
            if key not in self.epochs and is_there(path):
                self.unknown.append(path + " cannot be read")
                return
        # a start writes a missing file with the epoch of the data
        of_data = last >> 32
        current = self.epochs.get("current", of_data)
        accepted = self.epochs.get("accepted", of_data)
        if current < of_data and not any(name in UNFINISHED_EPOCH for name in entries(self.snapshots)):
            text = "{}/currentEpoch is {}, but its data has epoch {}".format(self.snapshots, current, of_data)
            raise Fault("damaged", text)
        if accepted < current:
            state = "is {}".format(accepted) if "accepted" in self.epochs else "is missing"
            raise Fault("damaged", "{}/acceptedEpoch {}, but currentEpoch is {}".format(self.snapshots, state, current))

    @property
    def findings(self) -> object:
        return self.faults, self.epochs, self.unknown, self.unanswered

    @property
    def is_plain(self) -> bool:
        """Whether nothing was seen that a write, a purge or an election during the reading could explain."""
        return self.is_complete and not self.faults and self.epochs.get("accepted") == self.epochs.get("current")


def looks_complete(path: str) -> bool:
    """`SnapStream.isValidSnapshot`: ZooKeeper ignores other snapshots, such as the one that it is writing."""
    with open_file(path) as file:
        if path.endswith((".gz", ".snappy")):
            return file.read(8).startswith((b"\x1f\x8b", b"\x82SNAPPY\0"))
        return has_snapshot_end(file)


def read_data(
    snapshots: str, logs: str, pid: int, search: "Search | None" = None
) -> "Tuple[Dict[str, Any], List[str], List[str]]":
    """The fields of `DataFacts`, what zkprov does not check, and what it has tried without a result.

    A fault counts only if two readings in a row find it. `search` gets the transactions, so that it need not read them again.
    """
    reading = DataReading(snapshots, logs, pid, search)
    for _ in range(MOST_READINGS - 1):
        if reading.is_plain:
            break
        time.sleep(PAUSE_S)
        earlier, reading = reading, DataReading(snapshots, logs, pid, search)
        if earlier.findings == reading.findings:
            break
    else:
        if not reading.is_plain:
            return {}, [], ["its data changed while it was read"]
    facts = {
        "faults": [{"kind": kind, "text": text} for kind, text in reading.faults],
        "folders": [folder for folder in dict.fromkeys((snapshots, logs)) if os.path.lexists(folder)],
        "jumps": reading.jumps,
        "largest": None if reading.unknown else reading.largest,
        "accepted": reading.epochs.get("accepted"),
        "current": reading.epochs.get("current"),
    }
    return facts, reading.unknown, reading.unanswered
