"""Why a server does not serve: the first cause in its log files, or in the journal of its unit."""

import json
import os
import re
import subprocess
import time
from typing import Any, Dict, Iterator, List, Optional, Tuple

from ..files.disk_space import age_of_last_line
from ..files.safe_files import list_folder, open_file, status_of
from ..secrets.disclosure import public_text
from .failure_kinds import EXHAUSTED, failure_kind, logs_without_header

FILES = 4
TAIL = 256 * 1024
JOURNAL_S = 5.0
MOST = 240
ENTRY = re.compile(
    r"(?:\[?(?:\d{4}-\d\d-\d\d[ T])?\d\d:\d\d:\d\d[.,\d]*\]?\s+)?(?:\[myid:[^]]*\]\s*)?(?:-\s*)?(?:\[.*?\]\s+)?"
    r"(TRACE|DEBUG|INFO|WARN|ERROR|FATAL)\b\s*(?:\[.*?@\d+\]\s*-\s*|\[.*?\]\s+-\s+|[\w.$]+ -- )?(.*)"
)
"""The first line of an entry, as log4j and logback write it for ZooKeeper and Kafka. Groups: level, message."""
EXCEPTION = re.compile(
    r"(?:Caused by: |Exception in thread \".*?\" )?(?:[\w$]+\.)+(?:\w+\$)*(\w*(?:Exception|Error))(?:: (.*))?"
)
NO_START = re.compile(
    r"Error\b|Unrecognized |Invalid |Conflicting |Exception in thread|.*\bFailed (?:at step|to locate|to execute)"
    r"|(?:Terminating due to|Aborting due to|Exception:) java\.lang\.OutOfMemoryError"
    r"|# There is insufficient memory|.*killed by the OOM killer"
)
"""What Java and systemd say if a server cannot be started, or is ended."""
ENDS = re.compile(r".*(?:exiting abnormally|Unable to (?:load|run|start))")
FOLLOWS = re.compile(r"Exception when (?:following|observing) the leader")
GENERAL = re.compile(
    r"Unexpected exception|Exception when|Unexpected error|Severe unrecoverable error|Unable to load database"
)
"""Messages that say no more than the exception after them."""
USUAL = re.compile(
    r"Exiting JVM|Error: (?:Could not create the Java|A fatal exception)|.*changes proposed in reconfig"
    r"|(?:Connection broken|Interrupted while|Send worker|Interrupting SendWorker)"
    r"|Missing AuthenticationProvider for super|Problem starting AdminServer"
)
BAD_SNAPSHOT = re.compile(r"problem reading snap file (\S+)")
"""ZooKeeper then tries an older snapshot, so this is a cause only if it finds no valid one."""
CLIENT_THREAD = re.compile(
    r"NIOWorkerThread|nioEventLoopGroup|epollEventLoopGroup|ProcessThread|ServerCnxn\b"
    r"|LearnerHandler|LearnerCnxAcceptor|ListenerHandler|QuorumCnxManager"
)
"""These log what any program sends to the client, quorum or election port, such as an HTTP probe."""
LOADS = re.compile(r"\.loadDataBase\(")
MOST_ENTRY_LINES = 200


class LoggedError:
    """An entry of a log that may say why the server fails.

    `rank`: how much it explains; `kind`: see `failure_kinds`; `is_dated`: whether the entry has its time
    """

    def __init__(self, rank: int, said: str, entry: str, is_dated: bool) -> None:
        self.rank = rank
        self.said = said
        self.is_dated = is_dated
        self.kind = failure_kind(entry)
        self.while_loading = bool(LOADS.search(entry))
        self.files = []  # type: List[str]
        self.times = 1


def first_cause(folder: str, unit: str, within_s: float, transactions: str = "") -> Dict[str, Any]:
    """The fields of a `ServerFailure`; empty if no error was found.

    `unit`: may be empty. `within_s`: how long ago it may have been logged. `transactions`: the folder of transaction logs
    """
    texts = [(journal(unit, within_s), True), *log_tails(folder, within_s)]
    found = [(cause_in(text, within_s), is_new) for text, is_new in texts]
    causes = [(cause, is_new) for cause, is_new in found if cause is not None]
    if not causes:
        return {}
    cause, is_new = max(causes, key=lambda one: one[0].rank)
    if cause.kind == "log-header":
        cause.files, are_blank = logs_without_header(transactions)
        cause.kind = "empty-log" if are_blank else "log"
    return {
        "said": public_line(cause.said),
        "kind": cause.kind,
        "files": [path for path in cause.files if path.isprintable()][:FILES],
        "times": cause.times,
        "is_recent": is_new or cause.is_dated,
        "while_loading": cause.while_loading,
    }


def public_line(text: str) -> str:
    """The text without secrets and control characters, and not too long."""
    public = public_text("".join(c if c.isprintable() else " " for c in text))
    return public if len(public) <= MOST else public[: MOST - 1] + "…"


def journal(unit: str, within_s: float) -> str:
    if not unit:
        return ""
    words = ["journalctl", "--unit=" + unit + ".service", "--since=-%ds" % (within_s + 1), "--output=cat", "--no-pager"]
    try:
        done = subprocess.run(
            [*words, "--lines=2000"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, timeout=JOURNAL_S, check=False
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout[-TAIL:].decode("utf-8", "replace")


def log_tails(folder: str, within_s: float) -> Iterator[Tuple[str, bool]]:
    """The end of each log file that was written last, and whether zkprov makes that file again for each start."""
    found = []  # type: List[Tuple[float, str]]
    try:
        for name in list_folder(folder):
            if name.endswith((".log", ".out")):
                path = os.path.join(folder, name)
                found.append((status_of(path, follow=False).st_mtime, path))
    except OSError:
        return
    for written, path in sorted(found, reverse=True)[:FILES]:
        if written < time.time() - within_s:
            continue
        try:
            with open_file(path) as file:
                file.seek(max(0, file.seek(0, os.SEEK_END) - TAIL))
                yield file.read(TAIL).decode("utf-8", "replace"), os.path.basename(path) == "out.log"
        except OSError:
            continue


def cause_in(text: str, within_s: float) -> Optional[LoggedError]:
    """The error that explains most. Of several known ones it is the first, because the others follow from it."""
    best = None  # type: Optional[LoggedError]
    bad_snapshot = None  # type: Optional[Tuple[str, LoggedError]]
    now = time.time()
    for lines in entries_in(text):
        age_s = age_of_last_line(lines[0].lstrip("[").encode(), now)
        if age_s > within_s:
            best = bad_snapshot = None  # lines without a time before this one are old too
            continue
        error = error_of(lines, age_s >= 0)
        if error is None:
            continue
        snapshot = BAD_SNAPSHOT.search(lines[0])
        if snapshot and error.kind not in EXHAUSTED:
            bad_snapshot = bad_snapshot or (snapshot[1], error)
        elif best is not None and error.kind and error.kind == best.kind:
            best.times, best.rank = best.times + 1, max(best.rank, error.rank)
        elif best is None or error.rank > best.rank or (error.rank == best.rank and not best.kind):
            best = error
    if best is not None and best.kind == "snapshot" and bad_snapshot is not None:
        path, first = bad_snapshot
        best.said, best.kind, best.files = first.said, first.kind or best.kind, [path]
    return best


def error_of(lines: List[str], is_dated: bool) -> Optional[LoggedError]:
    """The error in the lines of an entry; None if it has none, or one that healthy servers log too."""
    first = ENTRY.match(lines[0])
    entry = "\n".join(lines)
    thrown = [line for line in lines[1:] if EXCEPTION.fullmatch(line)]
    rank, said = judged(first[1], first[2], thrown) if first else judged("", "", [lines[0], *thrown])
    error = LoggedError(rank, said, entry, is_dated)
    if error.kind in EXHAUSTED and (not first or first[1] in ("WARN", "ERROR", "FATAL")):
        # the message around it only says what the server was doing then
        line = next(line for line in lines if failure_kind(line) == error.kind)
        cause = EXCEPTION.fullmatch(line)
        error.rank = 9
        error.said = ": ".join(filter(None, cause.groups())) if cause else said or line
    elif error.kind == "too-large" and CLIENT_THREAD.search(lines[0]):
        return None
    elif error.kind and rank:
        error.rank = max(rank, 5)
    return error if error.rank else None


def entries_in(text: str) -> Iterator[List[str]]:
    """The lines of each entry, with its stack trace. A line that belongs to no entry is one of its own."""
    entry = []  # type: List[str]
    for line in (whole[:4096] for whole in text.splitlines()):
        if ENTRY.match(line) or NO_START.match(line):
            if entry:
                yield entry
            entry = [line]
        elif entry and (EXCEPTION.fullmatch(line) or (line.startswith("\t") and len(entry) < MOST_ENTRY_LINES)):
            entry.append(line)
    if entry:
        yield entry


def judged(level: str, message: str, more: List[str]) -> Tuple[int, str]:
    """`more`: the exceptions of an entry, the cause last."""
    thrown = EXCEPTION.fullmatch(more[-1]) if more else None
    why = ": ".join(filter(None, thrown.groups())) if thrown else ""
    if USUAL.match(message or (more[0] if more else "")) or USUAL.match(why):
        return 0, ""
    if not level:
        return 6, why or more[0]
    what = why if why and GENERAL.match(message) else ": ".join(filter(None, (message, why)))
    if level in ("ERROR", "FATAL"):
        return 6 if ENDS.match(message) else 4 if why else 3, what
    if level == "WARN" and why:
        return 5 if FOLLOWS.match(message) else 2, what
    return 0, ""


def answer(a: Dict[str, Any]) -> Dict[str, Any]:
    return first_cause(a["folder"], a["unit"], a["within_s"], a["transactions"])


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
