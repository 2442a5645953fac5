"""On macOS, Python lacks calls that zkprov needs for files of servers."""

from __future__ import annotations

import subprocess
import sys

import pytest

pytestmark = pytest.mark.programs
AS_ON_MACOS = "import os, platform; del os.O_PATH; platform.system = lambda: 'Darwin'"


def test_a_command_that_needs_linux_says_so() -> None:
    program = f"{AS_ON_MACOS}; from zkprov.__main__ import main; main()"
    done = subprocess.run([sys.executable, "-c", program, "lab", "list"], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "inventories and labs need Linux" in done.stderr
