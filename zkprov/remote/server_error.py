"""The last error that a server has logged, when it does not serve: from its log files, and from the journal of its unit."""

import json
import os
import re
import subprocess
import time
from typing import Any, Dict, Iterator, List, Tuple

if "." in __name__:
    from .disk_space import age
    from .safe_files import list_folder, open_file, status_of

FILES, TAIL = 4, 256 * 1024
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
NO_START = re.compile(r"Error\b|Unrecognized |Invalid |Conflicting |.*\bFailed (?:at step|to locate|to execute)")
"""What Java and systemd say if a server cannot be started."""
ENDS = re.compile(r".*(?:exiting abnormally|Unable to (?:load|run|start))")
FOLLOWS = re.compile(r"Exception when (?:following|observing) the leader")
GENERAL = re.compile(r"Unexpected exception|Exception when|Unexpected error|Severe unrecoverable error")
"""Messages that say no more than the exception after them."""
USUAL = re.compile(
    r"Exiting JVM|Error: (?:Could not create the Java|A fatal exception)|.*changes proposed in reconfig"
    r"|(?:Connection broken|Interrupted while|Send worker|Interrupting SendWorker)"
    r"|Missing AuthenticationProvider for super"
)
SECRET = re.compile(r"(?i)([\w.-]*(?:passw|secret|digest|credential)[\w.-]*\s*[=:]\s*)\S+")


def last_error(folder: str, unit: str, within_s: float) -> str:
    """The error in one line; empty if none was found. `unit`: may be empty. `within_s`: how long ago it may have been logged."""
    found = [worst_in(text, within_s) for text in (journal(unit, within_s), *log_tails(folder, within_s))]
    worst = max(found, key=lambda one: one[0])[1]
    public = SECRET.sub(r"\1(hidden)", "".join(c if c.isprintable() else " " for c in worst))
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


def log_tails(folder: str, within_s: float) -> Iterator[str]:
    """The ends of the log files that were written last."""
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
                yield file.read().decode("utf-8", "replace")
        except OSError:
            continue


def worst_in(text: str, within_s: float) -> Tuple[int, str]:
    """How much an error explains (0: there is none), and the error. Of several equal ones, it is the last."""
    worst, now = (0, ""), time.time()
    for lines in entries_in(text):
        first = ENTRY.match(lines[0])
        if first and age(lines[0].encode(), now) > within_s:
            continue
        rank, what = judged(first[1] if first else "", first[2] if first else "", lines if not first else lines[1:])
        if rank and rank >= worst[0]:
            worst = rank, what
    return worst


def entries_in(text: str) -> Iterator[List[str]]:
    """The lines of each entry, without those of stack traces. A line that belongs to no entry is one of its own."""
    entry = []  # type: List[str]
    for line in (whole[:4096] for whole in text.splitlines()):
        if ENTRY.match(line) or NO_START.match(line) or line.startswith("Exception in thread"):
            if entry:
                yield entry
            entry = [line]
        elif entry and EXCEPTION.fullmatch(line):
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


def answer(a: Dict[str, Any]) -> str:
    return last_error(a["folder"], a["unit"], a["within_s"])


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
