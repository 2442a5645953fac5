"""Programs from conda-forge that Debian lacks. They are installed once, into the cache of the tests."""

from __future__ import annotations

import hashlib
import os
import shutil
from collections.abc import Sequence
from pathlib import Path

from tests.hosts.base import locked
from tests.support.debian import Missing, run
from zkprov.system.user_folders import cache_home


def installed(suite: str, packages: Sequence[str]) -> Path:
    """The folder whose `bin` has the programs of these packages. Raises `Missing`."""
    name = hashlib.sha256(" ".join(packages).encode()).hexdigest()[:16]
    folder = cache_home().with_name("zkprov-tests") / suite / name
    finished = folder / "finished"
    folder.parent.mkdir(parents=True, exist_ok=True)
    with locked(folder.with_suffix(".lock")):
        if not finished.exists():
            shutil.rmtree(folder, ignore_errors=True)
            _install(folder, packages)
            finished.touch()
    return folder


def _install(folder: Path, packages: Sequence[str]) -> None:
    if not shutil.which("micromamba"):
        raise Missing(f"this needs micromamba on the PATH, to install {', '.join(packages)} from conda-forge")
    command = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(folder), "--channel", "conda-forge"]
    run([*command, *packages], dict(os.environ))
