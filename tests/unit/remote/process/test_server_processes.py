"""When Java began in a process that was a start script at first."""

from __future__ import annotations

import subprocess
import sys
import time

import pytest

from zkprov.remote.process.proc import ProcessStatus
from zkprov.remote.process.server_processes import java_started_at, started_at

pytestmark = pytest.mark.programs

THREAD_FOR_EACH_LINE = """
import sys, threading, time
for _ in sys.stdin:
    threading.Thread(target=time.sleep, args=(3600,), daemon=True).start()
    print(flush=True)
"""
TOLERANCE_S = 0.25


def test_java_begins_with_the_second_thread_of_its_process() -> None:
    command = [sys.executable, "-S", "-c", THREAD_FOR_EACH_LINE]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:

        def start_thread() -> tuple[float, float]:
            time.sleep(2 * TOLERANCE_S)
            before = time.time()
            process.stdin.write(b"\n")
            process.stdout.readline()
            return before - TOLERANCE_S, time.time() + TOLERANCE_S

        ticks = ProcessStatus(process.pid).started
        assert java_started_at(process.pid, ticks) == pytest.approx(started_at(ticks), abs=TOLERANCE_S)
        earliest, latest = start_thread()
        start_thread()
        assert earliest < java_started_at(process.pid, ticks) < latest

    assert java_started_at(process.pid, ticks) == pytest.approx(started_at(ticks), abs=TOLERANCE_S)
