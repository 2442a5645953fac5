"""Ten minutes of `make soak` with a fixed seed."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest


@pytest.mark.real
@pytest.mark.timeout(3600)
def test_ten_minutes_of_random_changes_and_faults_pass(software: None, tmp_path: Path) -> None:
    command = (sys.executable, "-m", "tests.soak", "--seed", "1", "--minutes", "10", "--folder", str(tmp_path))
    assert subprocess.run(command, check=False).returncode == 0
