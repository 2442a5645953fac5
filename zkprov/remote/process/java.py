"""Finds Java on this host, and the size of the heap that a server gets."""

import os
import re
import shutil
import subprocess

from .server_owner import become_writer

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, Optional


def find_java(name: str) -> "Optional[str]":
    """The path of the Java called `name`. The PATH of a session over SSH may lack the usual folders."""
    return shutil.which(name, path=os.environ.get("PATH", "") + ":/usr/local/bin:/usr/bin:/bin")


def java_of(name: str) -> "Dict[str, Any]":
    """`path` and `major` version of the Java called `name`; the path is empty if there is none."""
    path = find_java(name)
    if not path:
        return {"path": "", "major": 0, "said": ""}
    try:
        done = subprocess.run(
            [path, "-version"],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=20,
            check=False,
            preexec_fn=lambda: become_writer(path),
        )
        output = done.stdout.decode(errors="replace")
    except (OSError, subprocess.TimeoutExpired) as error:
        output = str(error)
    match = re.search(r'version "(?:1\.)?(\d+)', output)
    major = int(match.group(1)) if match else 0
    return {"path": path, "major": major, "said": output.strip().splitlines()[:1]}


def memory_kb() -> int:
    """The memory of this host; 0 if unknown."""
    try:
        with open("/proc/meminfo") as file:
            match = re.search(r"MemTotal:\s+(\d+)", file.read())
    except OSError:
        return 0
    return int(match.group(1)) if match else 0


def heap_of(memory_kb: int) -> str:
    """A third of the memory in steps of 64 MB, at most 4 GB, so that a few pages less after a reboot change nothing."""
    third_mb = memory_kb // 1024 // 3
    rounded_mb = third_mb // 64 * 64
    heap_mb = max(64, min(4096, rounded_mb))
    return f"{heap_mb}m"
