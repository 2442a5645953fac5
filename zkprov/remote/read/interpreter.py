"""Finds a Python on this host that is new enough for Ansible's modules.

Prints `python`, null if there is none, and `own`, the version of the Python that runs this.
"""

import os
import shutil
import subprocess
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..requests.reads import Interpreter

PLACES = os.pathsep.join([os.environ.get("PATH", os.defpath), "/usr/local/bin", "/usr/bin"])


def suitable(request: "Interpreter") -> "str | None":
    major, minor = request["minimum"]
    if sys.version_info >= (major, minor):
        return "python3" if shutil.which("python3", path=PLACES) else sys.executable
    for number in range(request["newest"][1], minor - 1, -1):
        path = shutil.which("python%d.%d" % (major, number), path=PLACES)
        if path and subprocess.call([path, "-I", "-S", "-c", ""], stdin=subprocess.DEVNULL) == 0:
            return path
    return None


def answer(request: "Interpreter") -> "dict[str, str | None]":
    return {"python": suitable(request), "own": "%d.%d" % sys.version_info[:2]}
