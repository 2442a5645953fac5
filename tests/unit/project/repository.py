"""Reads this repository for the tests of the project: its committed files, its settings and its lock files."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path
from typing import NamedTuple

from packaging.utils import canonicalize_name

ROOT = Path(__file__).resolve().parents[3]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())


def run_python(*arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    """Runs this Python in the project's root, without the variables of CI and of the current test run."""
    of_this_run = ("CI", "ZKPROV_WHOLE", "ZKPROV_SEED")
    inherited = {name: value for name, value in os.environ.items() if name not in of_this_run and "PYTEST" not in name}
    return subprocess.run(
        [sys.executable, *arguments],
        cwd=ROOT,
        env=inherited | environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )


def committed_files() -> list[Path]:
    """The files that git tracks. Fails if there are none, because a check of all files would then pass unnoticed."""
    listed = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, text=True, check=True).stdout
    files = [ROOT / name for name in listed.split("\0") if name and (ROOT / name).is_file()]
    assert files
    return files


class LockEntry(NamedTuple):
    version: str
    text: str


def locked_packages(lock_file: str) -> dict[str, list[LockEntry]]:
    """Package → its entries. A package has several entries if its version depends on the version of Python."""
    packages: dict[str, list[LockEntry]] = {}
    for line in (ROOT / lock_file).read_text().replace("\\\n", " ").splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        pin = re.match(r"(?P<package>[\w.-]+)==(?P<version>\S+)", line)
        assert pin, line
        packages.setdefault(canonicalize_name(pin["package"]), []).append(LockEntry(pin["version"], line))
    return packages
