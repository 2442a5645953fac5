"""Writes a file or a folder on this machine completely, or not at all. A reader sees the old content or the new one."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import BinaryIO


def replace_file(path: Path, data: bytes, *, private: bool = False) -> None:
    """Write `data` as the whole file, by the rules of `replacing`. Raises `OSError`."""
    with replacing(path, private=private) as file:
        file.write(data)


@contextmanager
def replacing(path: Path, *, private: bool = False) -> Iterator[BinaryIO]:
    """Yield a new file, which replaces `path` if the block ends without an exception. Raises `OSError`.

    A private file has mode 0600. Any other keeps its mode, and its group if this user may set that.
    """
    unfinished = temporary_beside(path)
    try:
        with open(unfinished, "xb", opener=partial(os.open, mode=0o600 if private else 0o666)) as file:
            if not private:
                _copy_permissions(path, file.fileno())
            yield file
        unfinished.replace(path)
    finally:
        unfinished.unlink(missing_ok=True)


@contextmanager
def building_folder(path: Path) -> Iterator[Path]:
    """Yield an empty, private folder, which becomes `path` if the block ends without an exception. Raises `OSError`."""
    unfinished = path.with_name(f".{path.name}.part")
    try:
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(mode=0o700)
        yield unfinished
        unfinished.rename(path)
    finally:
        shutil.rmtree(unfinished, ignore_errors=True)


def temporary_beside(path: Path) -> Path:
    """Return a hidden name in the folder of `path` that no other process or thread uses."""
    return path.parent / f".{path.name}.{os.urandom(4).hex()}"


def _copy_permissions(original: Path, descriptor: int) -> None:
    # the original may be missing, and some file systems have no permissions
    with suppress(OSError):
        status = original.stat()
        os.fchmod(descriptor, status.st_mode & 0o777)
        os.fchown(descriptor, -1, status.st_gid)
