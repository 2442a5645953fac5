"""A new backup on all its hosts."""

from __future__ import annotations

import msgspec

from zkprov.model.host.backup import Backup


class MadeBackup(msgspec.Struct, frozen=True):
    """`missing`: (member, why it has no backup)."""

    name: str
    backups: tuple[Backup, ...]
    missing: tuple[tuple[str, str], ...] = ()

    @property
    def data(self) -> Backup | None:
        return next((part for part in self.backups if part.data), None)

    @property
    def size(self) -> int:
        return sum(part.size for part in self.backups)

    def __str__(self) -> str:
        hosts = ", ".join(part.host for part in self.backups)
        data = f", data of {self.data.host} up to {self.data.zxid:#x}" if self.data else ""
        missing = "".join(f"; no backup of {member}: {why}" for member, why in self.missing)
        return f"{self.name}: configs and epochs of {hosts}{data} ({size_text(self.size)}){missing}"


def size_text(size: int) -> str:
    return f"{size / 1_000_000:.1f} MB" if size >= 100_000 else f"{size / 1000:.1f} kB"
