"""The umasks that hosts have, and the modes that result."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

UMASKS = (0o000, 0o022, 0o027, 0o077)


@contextmanager
def umask(mask: int) -> Iterator[None]:
    before = os.umask(mask)
    try:
        yield
    finally:
        os.umask(before)


def modes_below(top: Path) -> dict[str, int]:
    """Relative path → mode, for `top` and all files and folders in it."""
    paths = [path for path in (top, *top.rglob("*")) if not path.is_symlink()]
    return {str(path.relative_to(top)): stat.S_IMODE(path.stat().st_mode) for path in paths}
