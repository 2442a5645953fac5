"""Measures the processor time and the peak memory of one command, whichever zkprov runs it."""

from __future__ import annotations

import os
import re
import subprocess
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

LOOK_S = 0.01


class Usage(NamedTuple):
    """`all_s`: with the programs that it has waited for, such as Ansible and a trial. `largest_mb`: of any of these processes."""

    own_s: float
    all_s: float
    own_mb: float
    largest_mb: float
    code: int
    output: str


def usage_of(command: Sequence[str], folder: Path, variables: Mapping[str, str]) -> Usage:
    """Runs the command in `folder` with an empty cache.

    Linux counts the memory of this process as a child's until it starts its program, so this process must stay small.
    """
    with tempfile.TemporaryDirectory() as cache, tempfile.TemporaryFile("w+") as output:
        environment = {**os.environ, **variables, "XDG_CACHE_HOME": cache}
        child = subprocess.Popen(
            command, cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
        own_kb = 0
        # until it is reaped, /proc has its own times
        while os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None:
            peak = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{child.pid}/status").read_text())
            own_kb = int(peak[1]) if peak else own_kb
            time.sleep(LOOK_S)
        user_ticks, system_ticks = Path(f"/proc/{child.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        _, status, used = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        output.seek(0)
        return Usage(
            own_s=(int(user_ticks) + int(system_ticks)) / os.sysconf("SC_CLK_TCK"),
            all_s=used.ru_utime + used.ru_stime,
            own_mb=own_kb / 1024,
            largest_mb=used.ru_maxrss / 1024,
            code=child.returncode,
            output=output.read(4000),
        )
