"""Lets a command run to its end, with its own exit code, when the reader of its output has gone: `head`, or a terminal.

What is printed afterwards is dropped. Only a change continues its output on stderr, because its result must be seen.
"""

from __future__ import annotations

import contextlib
import errno
import io
import os
import stat
import sys
from typing import TYPE_CHECKING, TextIO

from zkprov.terminal.area import AREA

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

_STDOUT = 1
_STDERR = 2
_WARNING = "warning: the output was closed; the change continues, and reports here"


class _Pipe(io.FileIO):
    """A descriptor that takes all data, also without a reader."""

    is_stdout_closed = False
    is_changing = False

    def write(self, data: ReadableBuffer) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if self.fileno() != _STDOUT:  # its failure could be reported nowhere
                return memoryview(data).nbytes
            # from a file, EIO means a broken disk
            is_closed_terminal = error.errno == errno.EIO and stat.S_ISCHR(os.fstat(self.fileno()).st_mode)
            if not is_closed_terminal and not isinstance(error, ConnectionError):
                raise
        was_closed = _Pipe.is_stdout_closed
        _Pipe.is_stdout_closed = True
        if _Pipe.is_changing and not was_closed:
            _continue_on_stderr()
            return self.write(data)
        return memoryview(data).nbytes


def survive_closed_pipes() -> None:
    """From now on, no write to stdout or stderr fails because its reader has gone."""
    sys.stdout = _surviving(sys.stdout)
    sys.stderr = _surviving(sys.stderr) if sys.stderr else io.StringIO()


def _surviving(stream: TextIO) -> TextIO:
    # a stream is None if it was closed at the start
    is_own = stream in (sys.__stdout__, sys.__stderr__)
    if not is_own or not isinstance(stream, io.TextIOWrapper):
        return stream
    buffer = io.BufferedWriter(_Pipe(stream.fileno(), "w", closefd=False))
    flushes_lines = stream.line_buffering or stream.write_through
    return io.TextIOWrapper(buffer, stream.encoding, stream.errors, line_buffering=flushes_lines)


def is_output_closed() -> bool:
    """Whether a write to stdout has found no reader."""
    return _Pipe.is_stdout_closed


def begin_change() -> None:
    """From now on, output that has no reader goes to stderr."""
    if _Pipe.is_stdout_closed and not _Pipe.is_changing:
        _continue_on_stderr()
    _Pipe.is_changing = True


def _continue_on_stderr() -> None:
    with AREA.suspended(), contextlib.suppress(OSError):
        os.dup2(_STDERR, _STDOUT)
        os.write(_STDERR, f"{_WARNING}\n".encode())
