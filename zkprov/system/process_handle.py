"""A pidfd: a handle that never reaches a later process with the same number.

Builds of Python for old systems, such as conda-forge's, lack the functions for it, although the kernel has the calls.
"""

from __future__ import annotations

import os
import select
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

_PIDFD_SEND_SIGNAL = 424
_PIDFD_OPEN = 434


class ProcessHandle(NamedTuple):
    descriptor: int

    def send(self, number: signal.Signals) -> None:
        """Raises ProcessLookupError if the process has ended."""
        if hasattr(signal, "pidfd_send_signal"):
            signal.pidfd_send_signal(self.descriptor, number)
        else:
            _call_kernel(_PIDFD_SEND_SIGNAL, self.descriptor, number, 0, 0)

    def ends_within(self, timeout_s: float) -> bool:
        poll = select.poll()
        poll.register(self.descriptor, select.POLLIN)
        return bool(poll.poll(int(timeout_s * 1000)))


@contextmanager
def handle_of(pid: int) -> Iterator[ProcessHandle]:
    """Raises ProcessLookupError. Check which process has this number only after this call, because numbers are reused."""
    descriptor = os.pidfd_open(pid) if hasattr(os, "pidfd_open") else _call_kernel(_PIDFD_OPEN, pid, 0)
    try:
        yield ProcessHandle(descriptor)
    finally:
        os.close(descriptor)


def _call_kernel(*arguments: int) -> int:
    import ctypes

    result: int = ctypes.CDLL(None, use_errno=True).syscall(*map(ctypes.c_long, arguments))
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result
