"""Keeps the logs of the servers of a failed test, because their labs and machines are removed with it."""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from zkprov.system.user_folders import cache_home

FAILED = cache_home().parent / "zkprov-tests" / "failed"
"""Found once, because a test may fail while it hides the home folder."""
_running: dict[Path, str] = {}
"""The folder with a server's logs → the name of its host."""


@contextmanager
def servers_logging_to(folders: Iterable[tuple[str, Path]]) -> Iterator[None]:
    """Within this block, a failure keeps these folders. `folders`: (host, folder)."""
    names = {folder: name for name, folder in folders}
    _running.update(names)
    try:
        yield
    finally:
        for folder in names:
            _running.pop(folder, None)


def keep_logs(test: str) -> Path | None:
    """Copies the logs in place of those of the test's last failure. Returns their folder; None without any."""
    kept = FAILED / re.sub(r"[^\w.-]+", "_", test)[-200:]
    shutil.rmtree(kept, ignore_errors=True)
    for number, (folder, name) in enumerate(_running.items(), 1):
        with suppress(OSError):  # a host may have no server, and a server may rotate its log meanwhile
            shutil.copytree(folder, kept / f"{number}-{name}", symlinks=True)
    return kept if kept.exists() else None
