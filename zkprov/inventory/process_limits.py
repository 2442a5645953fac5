"""Limits the time, the output and the memory of Ansible's process while it reads an inventory."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import resource
import signal
import subprocess
import threading

from zkprov import limited_read
from zkprov.model.limits import INVENTORY_ANSWER, INVENTORY_MEMORY, SYSTEM_FILE, TooLarge
from zkprov.system.waiting import Deadline

_ADDRESS_SPACE = 2 * INVENTORY_MEMORY.most
"""A process reserves more than it uses."""
_CHECK_EVERY_S = 0.1


def limit_memory(pid: int) -> int:
    """Limit the address space of the process, and return the limit. A lower limit of the operator stays."""
    inherited, _ = resource.getrlimit(resource.RLIMIT_AS)
    most = _ADDRESS_SPACE if inherited == resource.RLIM_INFINITY else min(_ADDRESS_SPACE, inherited)
    resource.prlimit(pid, resource.RLIMIT_AS, (most, most))
    return most


def wait_within_limits(process: subprocess.Popen[bytes], limit_s: float, place: str) -> tuple[bytes, bool]:
    """The output of the process, and whether it was killed for being late. Raises `TooLarge`."""
    most_memory = limit_memory(process.pid) // 2
    watchdog = _Watchdog(process.pid, limit_s, most_memory)
    watchdog.start()
    try:
        answer = process.stdout.read(INVENTORY_ANSWER.most + 1) if process.stdout else b""
        if len(answer) > INVENTORY_ANSWER.most:
            watchdog.kill()
            raise TooLarge(INVENTORY_ANSWER, place)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    finally:
        watchdog.ended.set()
    # The peak may lie between two checks, and Ansible does not report a lack of memory: it reads a program that
    # has printed too much as INI instead. The peak of a child starts at that of its parent. Both are in KiB.
    has_grown = usage.ru_maxrss > resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    if watchdog.is_too_large or (has_grown and usage.ru_maxrss * 1024 > most_memory):
        raise TooLarge(dataclasses.replace(INVENTORY_MEMORY, most=most_memory), place)
    return answer, watchdog.is_late


class _Watchdog(threading.Thread):
    """Kills a process that takes too long, or uses more than `most_memory` bytes."""

    def __init__(self, pid: int, limit_s: float, most_memory: int) -> None:
        super().__init__(daemon=True)
        self._pid = pid
        self._deadline = Deadline(limit_s)
        self._most_memory = most_memory
        self.ended = threading.Event()
        self.is_late = False
        self.is_too_large = False

    def run(self) -> None:
        while not self.ended.wait(_CHECK_EVERY_S):
            self.is_late = self._deadline.is_over
            self.is_too_large = self._resident_bytes() > self._most_memory
            if self.is_late or self.is_too_large:
                self.kill()
                return

    def kill(self) -> None:
        # `Popen.kill` may reap the process, and its use of memory would be lost
        with contextlib.suppress(ProcessLookupError):
            os.kill(self._pid, signal.SIGKILL)

    def _resident_bytes(self) -> int:
        try:
            pages = limited_read.read_text(f"/proc/{self._pid}/statm", SYSTEM_FILE).split()[1]
        except OSError:
            return 0
        return int(pages) * resource.getpagesize()
