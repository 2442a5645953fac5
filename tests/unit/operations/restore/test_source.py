"""A restore does not choose a backup, or one of its parts, if the choice is uncertain."""

from __future__ import annotations

from typing import Any
from unittest.mock import MagicMock

import msgspec
import pytest

from tests.unit.operations.restore.test_plan import BACKUP, NAME, OTHER, saved
from zkprov.hosts.backup_copies import BackupCopy
from zkprov.model.backup import BackupContent
from zkprov.model.errors import BadInput
from zkprov.operations.backup.manage import FoundBackups
from zkprov.operations.restore import source


def part(host: str, zxid: int, **changed: Any) -> BackupContent:
    return saved(backup=msgspec.structs.replace(BACKUP, host=host, zxid=zxid), **changed)


def hosts_have(monkeypatch: pytest.MonkeyPatch, *parts: BackupContent, unread: tuple[str, ...] = ()) -> None:
    found = FoundBackups(tuple(one.backup for one in parts), tuple((name, "no route") for name in unread))
    monkeypatch.setattr(source, "find", lambda _: found)
    monkeypatch.setattr(BackupCopy, "content", lambda _, about: next(one for one in parts if one.backup == about))


def chosen(name: str | None, data_of: str = "") -> str:
    return source.read_backup(MagicMock(), name, None, data_of).backup.host


def test_needs_a_name_if_a_host_cannot_be_listed(monkeypatch: pytest.MonkeyPatch) -> None:
    hosts_have(monkeypatch, part("zk1", 5), unread=("zk2",))
    with pytest.raises(BadInput, match="cannot determine the newest backup; zk2"):
        chosen(None)
    assert chosen(NAME) == "zk1"


def test_takes_the_furthest_part_of_one_history(monkeypatch: pytest.MonkeyPatch) -> None:
    hosts_have(monkeypatch, part("zk1", 5), part("zk2", 9))
    assert chosen(None) == "zk2"
    with pytest.raises(BadInput, match="has no data of 'zk3'"):
        chosen(NAME, "zk3")


@pytest.mark.parametrize(
    "other", [part("zk2", 9, identity=OTHER), part("zk2", 9, identity=None), part("zk2", 0x100000001)]
)
def test_the_operator_chooses_between_histories(monkeypatch: pytest.MonkeyPatch, other: BackupContent) -> None:
    hosts_have(monkeypatch, part("zk1", 5), other)
    with pytest.raises(BadInput, match="different histories") as refused:
        chosen(NAME)
    assert "--data-of" in refused.value.remedy
    assert chosen(NAME, "zk1") == "zk1"
