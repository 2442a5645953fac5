"""Runs zkprov on a lab, and measures its time and its memory."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import tempfile
import time
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from bench._figures import beyond
from zkprov.lab.lab import Lab

_WITH_STATUS = """
import sys
from zkprov.__main__ import main
path = sys.argv.pop(1)
try:
    main()
finally:
    with open("/proc/self/status") as status, open(path, "w") as copy:
        copy.write(status.read())
"""
"""zkprov, which saves its own peak memory at its exit. `getrusage` would mix that with those of its parent and its children."""


class Change(NamedTuple):
    """In seconds: the whole `command`, and its `run` from the first event to the last. Neither has `repeated_checks`."""

    command: float
    run: float
    repeated_checks: float
    memory_mb: float
    has_stopped: bool


def command_for(lab: Lab, *arguments: str) -> list[str]:
    return [sys.executable, "-m", "zkprov", "-i", str(lab.inventory_path), *arguments]


def change(lab: Lab, *arguments: str) -> Change:
    """Runs a change with zkprov's default checks, but without `--settle`. Its output is printed only if it stops."""
    with tempfile.TemporaryDirectory() as folder:
        events, output, status = (Path(folder) / name for name in ("events", "output", "status"))
        command = [sys.executable, "-c", _WITH_STATUS, str(status), "-i", str(lab.inventory_path), *arguments]
        command += ["--yes", "--settle", "0", "--events", str(events)]
        with output.open("w") as printed:
            began = time.monotonic()
            done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=printed, stderr=printed, check=False)
            whole = time.monotonic() - began
        if done.returncode:
            print(f"FALSE STOP: zkprov {' '.join(arguments)} ended with {done.returncode}:", flush=True)
            print(output.read_text(), flush=True)
        told = [json.loads(line) for line in events.read_text().splitlines()] if events.exists() else []
        memory_mb = _peak_mb(status.read_text()) if status.exists() else 0  # a run that stops exits at once

    times = [datetime.fromisoformat(event["time"]).timestamp() for event in told]
    run = times[-1] - times[0] if times else 0.0
    repeated = beyond(told)
    return Change(whole - repeated, run - repeated, repeated, memory_mb, has_stopped=done.returncode != 0)


def _peak_mb(status: str) -> float:
    peak = re.search(r"^VmHWM:\s+(\d+) kB", status, re.MULTILINE)
    return int(peak[1]) / 1024 if peak else 0.0
