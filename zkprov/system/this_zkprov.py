"""The command line that starts another process of this installation of zkprov."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path

import zkprov

_CODE = "import sys; p = sys.argv.pop(1); p in sys.path or sys.path.insert(0, p); from {module} import main; main()"


def this_zkprov(arguments: Sequence[str], module: str = "zkprov.__main__") -> list[str]:
    """The command line that calls the function `main` of `module`."""
    installed_in = Path(zkprov.__file__).parents[1]
    # -P keeps modules in the current folder from being imported.
    return [sys.executable, "-P", "-c", _CODE.format(module=module), str(installed_in), *arguments]
