"""Why a server does not serve: the first cause in its log files, or in the journal of its unit."""

import os
import re
import subprocess
import time
from enum import IntEnum
from typing import TYPE_CHECKING, Any, Dict, Iterator, List, Optional, Tuple

from ..files.disk_space import age_of_last_line, newest_logs
from ..files.safe_files import follow_no_links_in, open_file
from ..secrets.disclosure import public_text
from .failure_kinds import EXHAUSTED, failure_kind, logs_without_header

if TYPE_CHECKING:
    from ..requests.parts import Container
    from ..requests.reads import Failure

MOST_FILES = 4
TAIL = 256 * 1024
JOURNAL_S = 5.0
JOURNAL_LINES = 2000
MOST = 240
KEPT_END = 60
"""Of a text that is too long. Java names the file and the first cause last."""
ENTRY = re.compile(
    r"(?:\[?(?:\d{4}-\d\d-\d\d[ T])?\d\d:\d\d:\d\d[.,\d]*\]?\s+)?(?:\[myid:[^]]*\]\s*)?(?:-\s*)?(?:\[.*?\]\s+)?"
    r"(TRACE|DEBUG|INFO|WARN|ERROR|FATAL)\b\s*(?:\[.*?@\d+\]\s*-\s*|\[.*?\]\s+-\s+|[\w.$]+ -- )?(.*)"
)
"""The first line of an entry, as log4j and logback write it for ZooKeeper and Kafka. Groups: level, message."""
EXCEPTION = re.compile(
    r"(?:\t|Caused by: |Exception in thread \".*?\" )?(?:[\w$]+\.)+(?:\w+\$)*(\w*(?:Exception|Error))(?:: (.*))?"
)
NO_START = re.compile(
    r"Error\b|Unrecognized |Invalid |Conflicting |Exception in thread|.*\bFailed (?:at step|to locate|to execute)"
    r"|(?:Terminating due to|Aborting due to|Exception:) java\.lang\.OutOfMemoryError"
    r"|# There is insufficient memory|.*killed by the OOM killer"
)
"""What Java and systemd say if a server cannot be started, or is ended."""
BESIDE_CAUSE = re.compile(
    r"^(.+)\n(?=Error: Could not create the Java)|^Error occurred during initialization of .*\n(.+)", re.MULTILINE
)
"""Java prints why it does not start in any words, but next to a line that is always the same."""
BEFORE_SCRIPT_ENDS = re.compile(r"\n\S+(?=: Control process exited, code=)")
"""A start script says why it gives up in any words, but just before this line of systemd. The two become one line."""
LAST_WORDS = re.compile(r".*: (?:(?:Main|Control) process exited, code=|(?:command )?not found$|Permission denied$)")
"""What systemd or a start script says about a program that has ended, or could not be run."""
STOPPED = re.compile(r"status=(?:9/KILL|15/TERM|137|143)\b")
ENDS = re.compile(r".*(?:exiting abnormally|Severe unrecoverable error|Unable to (?:load|run|start))")
BEGINS = re.compile(r"Reading configuration from")
SERVES = re.compile(r"Peer state changed: \w+ - broadcast|Learner received UPTODATE|Have quorum of supporters")
OUT_OF_SERVICE = re.compile(
    r"Reading configuration from|(?:- |INFO )LOOKING\b|Notification time out|Exception when (?:following|observing)"
    r"|Exiting JVM|exiting abnormally|Severe unrecoverable error|Unable to (?:load|run|start) (?:database|quorum)"
)
"""At the level INFO, a server that starts, lacks a leader or ends logs one of these."""
FOLLOWS = re.compile(r"Exception when (?:following|observing) the leader")
GENERAL = re.compile(
    r"Unexpected exception|Exception when|Unexpected error|Severe unrecoverable error|Unable to load database"
)
"""Messages that say no more than the exception after them."""
# Healthy servers log these too, or they only follow from another error.
HARMLESS = re.compile(
    r"Exiting JVM|Error: (?:Could not create the Java|A fatal exception)|.*changes proposed in reconfig"
    r"|(?:Connection broken|Interrupted while|Send worker|Interrupting SendWorker)"
    r"|Exception while submitting quorum connection request"  # a reconfig has ended the former election
    r"|Missing AuthenticationProvider for super|Problem starting AdminServer|.*ZooKeeperServer not running"
    r"|(?:invalid snapshot .*/|Unable to open file )snapshot\.0\b"  # the vote barrier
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
ANY_AGE_S = float("inf")
FUTURE_S = 60.0
"""An entry whose time is further ahead has that of another time zone."""


class Rank(IntEnum):
    """How much an entry of a log explains."""

    NOTHING = 0
    LAST_WORDS = 1
    WARNING_WITH_EXCEPTION = 2
    ERROR = 3
    ERROR_WITH_EXCEPTION = 4
    KNOWN_CAUSE = 5
    ENDS_SERVER = 6
    EXHAUSTED_RESOURCE = 9


class LoggedError:
    """An entry of a log that may say why the server fails.

    `kind`: see `failure_kinds`; `is_dated`: whether the entry has its time
    """

    def __init__(self, rank: Rank, message: str, entry: str, is_dated: bool) -> None:
        self.rank = rank
        self.message = message
        self.is_dated = is_dated
        self.kind = failure_kind(entry)
        self.while_loading = bool(LOADS.search(entry))
        self.has_exited = "exiting abnormally" in entry
        header = ENTRY.match(entry)
        self.level = header[1] if header else ""
        self.while_serving = False
        self.files = []  # type: List[str]
        self.times = 1


def first_cause(  # noqa: PLR0913 - three places of a log, and two limits
    folder: str, unit: str, within_s: float, transactions: str = "", output: str = "", *, starts: int = 0
) -> Dict[str, Any]:
    """The fields of a `ServerFailure`; empty if no error was found.

    `unit`: may be empty. `within_s`: how long ago it may have been logged. `transactions`: the folder of transaction logs
    `output`: what the server's container has printed in that time
    `starts`: how many of the last starts count, see `since_last_start`; 0 for all of that time
    """
    # these two have only lines of that time, whatever the time zone of the server is
    texts = [(text, ANY_AGE_S, True) for text in (output, read_journal(unit, within_s))]
    texts += [(text, within_s, is_new) for text, is_new in log_tails(folder, within_s)]
    cause = None  # type: Optional[LoggedError]
    is_new = False
    for text, most_age_s, is_new_text in texts:
        candidate = cause_in(since_last_start(text, starts) if starts else text, most_age_s)
        if candidate is not None and (cause is None or candidate.rank > cause.rank):
            cause = candidate
            is_new = is_new_text
    if cause is None:
        return {}

    if cause.kind == "log-header":
        cause.files, are_blank = logs_without_header(transactions)
        cause.kind = "empty-log" if are_blank else "log"
    return {
        "said": public_line(cause.message),
        "kind": cause.kind,
        "files": [path for path in cause.files if path.isprintable()][:MOST_FILES],
        "times": cause.times,
        "is_recent": is_new or cause.is_dated,
        "while_loading": cause.while_loading,
        "has_exited": cause.has_exited,
        "is_fatal": cause.rank >= Rank.ENDS_SERVER,
        "is_warning": cause.level == "WARN",
        "while_serving": cause.while_serving,
    }


def since_last_start(text: str, starts: int) -> str:
    """The end of a log, without the errors of earlier processes, and without those after which the server has served."""
    begins = [0, *(match.start() for match in BEGINS.finditer(text))]
    served = [match.start() for match in SERVES.finditer(text)]
    at = max([begins[-starts:][0], *served])
    return text[text.rfind("\n", 0, at) + 1 :]


def public_line(text: str) -> str:
    """The text without secrets and control characters, and not too long."""
    public = public_text("".join(char if char.isprintable() else " " for char in text))
    # a shell takes the rest of a password for a command, if it has a blank and no quotes
    public = re.sub(r"(?<=[0-9]: )(?!(?:\S*/)?java: )\S+(?=: (?:command )?not found)", "…", public)
    return public if len(public) <= MOST else public[: MOST - KEPT_END - 1] + "…" + public[-KEPT_END:]


def read_journal(unit: str, within_s: float) -> str:
    if not unit:
        return ""
    of_unit = ["--unit=" + unit + ".service", "--lines=%d" % JOURNAL_LINES]
    lines = journalctl(*of_unit, "--since=-%ds" % (within_s + 1))
    if lines.count(b"\n") >= JOURNAL_LINES:
        # With --since, these are the oldest lines. In systemd 239, --reverse skips the newest ones.
        lines = journalctl(*of_unit)
    return lines[-TAIL:].decode("utf-8", "replace")


def journalctl(*options: str) -> bytes:
    """The messages, one a line; empty if they cannot be read."""
    words = ["journalctl", "--output=cat", "--no-pager", *options]
    try:
        done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, timeout=JOURNAL_S, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return b""
    return done.stdout


def read_container_output(container: "Container", within_s: float) -> str:
    words = [container["runtime"], "logs", "--since=%ds" % (within_s + 1), "--tail=2000", container["name"]]
    try:
        done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=JOURNAL_S, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return "" if done.returncode else done.stdout[-TAIL:].decode("utf-8", "replace")


def log_tails(folder: str, within_s: float) -> Iterator[Tuple[str, bool]]:
    """The end of each log file that was written last, and whether zkprov makes that file again for each start."""
    for written, path in newest_logs(folder):
        if written < time.time() - within_s:
            continue
        try:
            with open_file(path) as file:
                file.seek(max(0, file.seek(0, os.SEEK_END) - TAIL))
                yield file.read(TAIL).decode("utf-8", "replace"), os.path.basename(path) == "out.log"
        except OSError:
            continue


def cause_in(text: str, within_s: float = ANY_AGE_S) -> Optional[LoggedError]:
    """The error that explains most. Of several known ones it is the first, because the others follow from it."""
    best = None  # type: Optional[LoggedError]
    bad_snapshot = None  # type: Optional[Tuple[str, LoggedError]]
    soon = time.time() + FUTURE_S
    text = BEFORE_SCRIPT_ENDS.sub("", text)
    for lines in entries_in(BESIDE_CAUSE.sub(_as_error, text)):
        before_soon_s = age_of_last_line(lines[0].lstrip("[").encode(), soon)
        if before_soon_s - FUTURE_S > within_s:
            best = bad_snapshot = None  # lines without a time before this one are old too
            continue
        error = error_of(lines, is_dated=before_soon_s > 0)
        if error is None:
            continue
        snapshot = BAD_SNAPSHOT.search(lines[0])
        if snapshot and error.kind not in EXHAUSTED:
            bad_snapshot = bad_snapshot or (snapshot[1], error)
        elif best is not None and error.kind and error.kind == best.kind:
            best.times += 1
            best.rank = max(best.rank, error.rank)
            best.has_exited = best.has_exited or error.has_exited
        elif best is None or error.rank > best.rank or (error.rank == best.rank > Rank.LAST_WORDS and not best.kind):
            best = error
    if best is not None and best.kind == "snapshot" and bad_snapshot is not None:
        path, first = bad_snapshot
        best.message = first.message
        best.kind = first.kind or best.kind
        best.files = [path]
    if best is not None and best.level:
        best.while_serving = " INFO " in text and not OUT_OF_SERVICE.search(text)
    return best


def _as_error(match: Any) -> str:
    """A match of `BESIDE_CAUSE`, as a line that `NO_START` recognises."""
    cause = str(match[1] or match[2])
    return cause + "\n" if NO_START.match(cause) else "Error: " + cause + "\n"


def error_of(lines: List[str], is_dated: bool) -> Optional[LoggedError]:
    """The error in the lines of an entry; None if it has none, or one that healthy servers log too."""
    header = ENTRY.match(lines[0])
    exceptions = [line for line in lines[1:] if EXCEPTION.fullmatch(line)]
    if header:
        level, logged_message = header.groups()
        rank, message = rank_entry(level, logged_message, exceptions)
        is_problem = level in ("WARN", "ERROR", "FATAL")
    else:
        rank, message = rank_plain_output([lines[0], *exceptions])
        is_problem = True

    error = LoggedError(rank=rank, message=message, entry="\n".join(lines), is_dated=is_dated)
    if error.kind in EXHAUSTED and is_problem:
        # the message around it only says what the server was doing then
        line = next(line for line in lines if failure_kind(line) == error.kind)
        error.rank = Rank.EXHAUSTED_RESOURCE
        error.message = short_exception(line) or message or line
    elif error.kind == "too-large" and CLIENT_THREAD.search(lines[0]):
        return None
    elif error.kind and rank != Rank.NOTHING:
        error.rank = max(rank, Rank.KNOWN_CAUSE)
    return None if error.rank == Rank.NOTHING else error


def entries_in(text: str) -> Iterator[List[str]]:
    """The lines of each entry, with its stack trace. A line that belongs to no entry is one of its own."""
    entry = []  # type: List[str]
    for line in (whole[:4096] for whole in text.splitlines()):
        if ENTRY.match(line) or NO_START.match(line) or is_last_words(line):
            if entry:
                yield entry
            entry = [line]
        elif entry and (EXCEPTION.fullmatch(line) or (line.startswith("\t") and len(entry) < MOST_ENTRY_LINES)):
            entry.append(line)
    if entry:
        yield entry


def is_last_words(line: str) -> bool:
    """zkprov's own stop of the former process, by a signal, is no cause."""
    return bool(LAST_WORDS.match(line)) and not EXCEPTION.fullmatch(line) and not STOPPED.search(line)


def short_exception(line: str) -> str:
    """The class of an exception without its package, and its message; empty if the line is no exception."""
    exception = EXCEPTION.fullmatch(line)
    return ": ".join(filter(None, exception.groups())) if exception else ""


def rank_plain_output(lines: List[str]) -> Tuple[Rank, str]:
    """The rank and the message of what Java or systemd has printed. `lines`: its first line, then its exceptions."""
    cause = short_exception(lines[-1])
    if HARMLESS.match(lines[0]) or HARMLESS.match(cause):
        return Rank.NOTHING, ""
    return Rank.ENDS_SERVER if NO_START.match(lines[0]) else Rank.LAST_WORDS, cause or lines[0]


def rank_entry(level: str, message: str, exceptions: List[str]) -> Tuple[Rank, str]:
    """The rank of an entry, and its message with the cause. The cause is the last of its `exceptions`."""
    first_exception = exceptions[0] if exceptions else ""
    cause = short_exception(exceptions[-1]) if exceptions else ""
    if HARMLESS.match(message or first_exception) or HARMLESS.match(cause):
        return Rank.NOTHING, ""

    if level in ("ERROR", "FATAL") and ENDS.match(message):
        rank = Rank.ENDS_SERVER
    elif level in ("ERROR", "FATAL"):
        rank = Rank.ERROR_WITH_EXCEPTION if cause else Rank.ERROR
    elif level == "WARN" and cause:
        rank = Rank.KNOWN_CAUSE if FOLLOWS.match(message) else Rank.WARNING_WITH_EXCEPTION
    else:
        return Rank.NOTHING, ""

    if cause and GENERAL.match(message):
        return rank, cause
    return rank, ": ".join(filter(None, (message, cause)))


def answer(request: "Failure") -> Dict[str, Any]:
    output = ""
    container = request.get("container")
    if container:
        follow_no_links_in([request["folder"], os.path.dirname(request["transactions"])])
        output = read_container_output(container, request["within_s"])
    return first_cause(
        request["folder"],
        request["unit"],
        request["within_s"],
        request["transactions"],
        output,
        starts=request["starts"],
    )
