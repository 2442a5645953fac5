"""Runs other programs without a shell."""

from __future__ import annotations

import codecs
import contextlib
import os
import re
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Mapping, Sequence

import msgspec

from zkprov import debug_log
from zkprov.debug_log import Exchange, Shown
from zkprov.live.area import AREA
from zkprov.model.limits import PROGRAM_OUTPUT
from zkprov.model.text.printable import harmless
from zkprov.system.environment import for_others

STOPPED_WITHIN_S = 8.0
"""How long after SIGTERM a program is killed. zkprov itself ends within 5 s."""
POLL_S = 0.05
MOST_SAID = 2000
"""How many characters of a program's messages are kept."""
LONG = 100_000
"""A longer line is printed before it is complete."""


class ProgramResult(msgspec.Struct, frozen=True):
    """`output`: its standard output. `said`: the end of its standard error. `late`: it was stopped because its time was over."""

    exit_code: int
    output: str = ""
    said: str = ""
    late: bool = False


def run(
    words: Sequence[str],
    *,
    stop: threading.Event,
    timeout_s: float | None = None,
    given: str = "",
    environment: Mapping[str, str] | None = None,
    keep_open: Sequence[int] = (),
    show: bool = True,
    whole: bool = False,
    raw: bool = False,
    meanwhile: Callable[[], None] = lambda: None,
    zkprov_command: str = "",
) -> ProgramResult:
    """Runs a program until it ends. It gets SIGTERM after `stop` or `timeout_s`. The exit code is 127 if it cannot be started.

    `given`: its standard input
    `environment`: by default, that for other programs (`model.environment`)
    `keep_open`: file descriptors that it inherits, with their locks
    `show`: also print its messages to stderr
    `raw`: print them unchanged, because the program is a zkprov; otherwise control characters are removed
    `whole`: also stop the processes that it has started; zkprov does that itself
    `meanwhile`: is called repeatedly while it runs
    `zkprov_command`: its command, if it is a zkprov; its debug log is then added to ours
    """
    # only the name is logged, because an argument may be a secret
    name = f"zkprov {zkprov_command}" if zkprov_command else "".join(words[:1])
    logged = Exchange("this machine", f"run {name}", Shown.TWICE)
    variables = for_others(os.environ) if environment is None else environment
    its_log = debug_log.child_log(zkprov_command) if zkprov_command else contextlib.nullcontext(debug_log.ChildLog())
    try:
        with its_log as log:
            process = subprocess.Popen(
                list(words),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                env={**variables, **log.environment},
                pass_fds=(*keep_open, *log.descriptors),
                start_new_session=True,  # Ctrl-C at the terminal must reach it only once, through `stop`
            )
    except (OSError, ValueError) as error:
        logged.end(error)
        return ProgramResult(127, said=f"cannot be started: {getattr(error, 'strerror', None) or error}")
    output = bytearray()
    said = bytearray()
    readers = [
        threading.Thread(target=_read, args=(process.stdout, output, None), daemon=True),
        threading.Thread(
            target=_read,
            args=(process.stderr, said, (_pass_on if raw else LinePrinter()) if show else None),
            daemon=True,
        ),
    ]
    # in a thread, because a program that does not read its input would block this one
    writer = threading.Thread(target=_give, args=(process, given), daemon=True)
    for thread in (*readers, writer):
        thread.start()
    with logged:
        late = _await(process, stop, timeout_s, whole, meanwhile)
        log.wait_for_last_lines()
        logged.answer("stopped at its time limit" if late else debug_log.exit_text(process.returncode))
    for reader in readers:
        reader.join(1)
    last = [line for line in said.decode("utf-8", "replace").splitlines() if line.strip()]
    return ProgramResult(process.returncode, output.decode("utf-8", "replace"), "\n".join(last)[-MOST_SAID:], late)


def _give(process: subprocess.Popen[bytes], given: str) -> None:
    if process.stdin is not None:
        with contextlib.suppress(OSError):
            process.stdin.write(given.encode())
        with contextlib.suppress(OSError):
            process.stdin.close()


def _await(
    process: subprocess.Popen[bytes],
    stop: threading.Event,
    timeout_s: float | None,
    whole: bool,
    meanwhile: Callable[[], None],
) -> bool:
    began = time.monotonic()
    asked = None
    late = False
    while True:
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(POLL_S)
            return late
        meanwhile()
        now = time.monotonic()
        late = late or (timeout_s is not None and now - began > timeout_s)
        if (late or stop.is_set()) and asked is None:
            asked = now
            if whole:
                with contextlib.suppress(ProcessLookupError, PermissionError):
                    os.killpg(process.pid, signal.SIGTERM)
            else:
                process.terminate()
        if asked is not None and now - asked > STOPPED_WITHIN_S:
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, signal.SIGKILL)


def _pass_on(part: bytes) -> None:
    with AREA.suspended(), contextlib.suppress(OSError):
        os.write(2, part)


class LinePrinter:
    """Prints another program's lines to stderr, without what controls a terminal or a CI runner. An empty part ends the output."""

    def __init__(self) -> None:
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")
        self._rest = ""

    def __call__(self, part: bytes) -> None:
        # a progress bar overwrites itself with \r; each state becomes a line
        text = re.sub("\r+\n?", "\n", self._rest + self._decoder.decode(part, final=not part))
        at = text.rfind("\n") + 1 if part and len(text) < LONG else len(text)
        self._rest = text[at:]
        if at:
            _pass_on(harmless(text[:at]).encode("utf-8", "replace"))


def _read(stream: object, into: bytearray, show: Callable[[bytes], None] | None) -> None:
    read = getattr(stream, "read1", None)
    while read is not None and (part := read(65536)):
        # a program may print without end
        if len(into) < PROGRAM_OUTPUT.most:
            into += part
        if show is not None:
            show(part)
    if show is not None:
        show(b"")
