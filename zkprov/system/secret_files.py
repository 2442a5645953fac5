"""Which permissions a key or a password file on this machine may have."""

from __future__ import annotations

import stat
from pathlib import Path

from zkprov.model.errors import BadInput
from zkprov.model.text.shell import shell_command


def check_private(path: str, name: str) -> None:
    """Raises `BadInput` if others can read the file, and `OSError`. `name`: for the message.

    A file of root may be readable for its group. That is the only private way in which a mounted Secret reaches another user.
    """
    file = Path(path)
    status = file.stat()
    allowed = stat.S_IRGRP if status.st_uid == 0 else 0
    if not status.st_mode & 0o077 & ~allowed:
        return
    is_mounted_by_kubelet = (file.parent / "..data").is_symlink()
    if is_mounted_by_kubelet:
        remedy = "give its volume defaultMode: 0440, and the pod an fsGroup"
    else:
        remedy = shell_command("chmod 600 {}", str(path))
    raise BadInput(f"others can read {name} (mode {status.st_mode & 0o777:04o})", place=path, remedy=remedy)
