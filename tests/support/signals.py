"""Reads from the kernel which signals a process catches."""

from __future__ import annotations

import signal
from pathlib import Path


def hears(pid: int, number: signal.Signals) -> bool:
    """Whether the process catches the signal."""
    status = Path(f"/proc/{pid}/status").read_text()
    caught_line = next(line for line in status.splitlines() if line.startswith("SigCgt:"))
    caught_mask = int(caught_line.split()[1], 16)
    signal_bit = 1 << (number - 1)
    return bool(caught_mask & signal_bit)
