"""How slow this machine is. It is measured once, and every time limit in the tests grows with it.

A limit only ends a test that hangs. A test fails because something did not happen, never because it was slow.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time

VARIABLE = "ZKPROV_TEST_SLOWNESS"
"""In the environment of a run, so that all its processes use the same measurement."""
REFERENCE_S = 0.9
"""What `measure` takes on two idle cores, where the limits in the tests were chosen."""
MARGIN = 2.0
"""The load may double after the measurement."""
_WORK = "import hashlib, json\nfor n in range(900): hashlib.sha256(json.dumps([*range(3000)]).encode()).digest()"


def measure() -> float:
    """How many times longer than `REFERENCE_S` the same work takes now, on all cores at once; at least 1."""
    began = time.monotonic()
    processes = [subprocess.Popen([sys.executable, "-c", _WORK]) for _ in range(os.cpu_count() or 1)]
    for process in processes:
        process.wait()
    return max(1.0, (time.monotonic() - began) / REFERENCE_S)


def set_pace() -> float:
    """Measures the machine, unless this run has done so. Returns the slowness."""
    if VARIABLE not in os.environ:
        os.environ[VARIABLE] = f"{measure():.2f}"
    return float(os.environ[VARIABLE])


def patient(limit_s: float) -> float:
    """A time limit in seconds for this machine, from one that is ample on two idle cores."""
    return limit_s * MARGIN * float(os.environ.get(VARIABLE, "1"))


def in_time(took_s: float, limit_s: float) -> bool:
    """Whether something took at most `limit_s`, a time that is ample on two idle cores.

    If it took longer, the machine is measured again: other programs may have slowed it down meanwhile.
    """
    return took_s <= patient(limit_s) or took_s <= limit_s * 2 * MARGIN * measure()


def paced(wait_s: float) -> float:
    """Scales a time that a test waits in full, such as a timeout that must expire. Unlike `patient`, it adds no margin."""
    return wait_s * float(os.environ.get(VARIABLE, "1"))
