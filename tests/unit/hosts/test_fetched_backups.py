"""A backup is fetched exactly as it was saved, or not at all."""

from __future__ import annotations

import json
import stat
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.backups import NAME, Server, contents, either, host, made, place, server
from zkprov.hosts import backups
from zkprov.hosts.acts.backup import ReadPiece
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.backup import manage

__all__ = ["either", "host", "server"]


def test_size_of_the_data_is_known_before_the_copy(either: Host, host: InventoryHost) -> None:
    expected = backups.data_size(either)
    made(LocalHost(host), data=True)
    data = [p for p in place(host).rglob("*") if p.name.startswith(("snapshot.", "log."))]
    assert 0 < expected == sum(p.stat().st_size for p in data)


def test_a_backup_is_fetched_with_its_files(
    either: Host, host: InventoryHost, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(backups, "PIECE", 50)
    made(either, data=False)
    into = tmp_path / "here"
    into.mkdir(mode=0o700)
    size = backups.fetch(either, NAME, into)
    assert contents(into) == contents(place(host))
    assert all(stat.S_IMODE(p.stat().st_mode) == 0o600 for p in into.rglob("*") if p.is_file())
    assert all((into / p).read_bytes() == (place(host) / p).read_bytes() for p in contents(into))
    assert size == sum(p.stat().st_size for p in into.rglob("*") if p.is_file() and p.name != "manifest.json")


def test_a_backup_that_has_changed_is_not_fetched(either: Host, host: InventoryHost, tmp_path: Path) -> None:
    made(either, data=False)
    (place(host) / "data/myid").write_text("2\n")
    (tmp_path / "here").mkdir()
    with pytest.raises(NotHealthyError, match=r"data/myid of .* has changed since the backup"):
        backups.fetch(either, NAME, tmp_path / "here")


def test_a_manifest_with_a_path_outside_the_backup_is_refused(tmp_path: Path) -> None:
    """A manifest is what a host says it is."""

    text = json.dumps({"files": [{"path": "../../out", "size": 1, "sha256": "00"}], "format": 1}).encode()
    hostile = SimpleNamespace(name="zk1", transport=SimpleNamespace(perform=lambda act: text[act.offset :]))

    with pytest.raises(NotHealthyError, match="invalid path in the backup"):
        backups.fetch(hostile, NAME, tmp_path)  # type: ignore[arg-type]
    assert not list(tmp_path.iterdir())


def test_the_program_reads_no_file_outside_the_backup(host: InventoryHost, server: Server) -> None:
    made(LocalHost(host), data=False)
    for path in ("../../../zk1/config/jaas.conf", "/etc/passwd", "config/../manifest.json", "unsealed.json"):
        with pytest.raises(NotHealthyError, match="invalid path in the backup"):
            LocalHost(host).transport.perform(ReadPiece(path, 0, 10, name=NAME))


def test_an_earlier_copy_counts_as_fetched_only_if_it_is_undamaged(
    host: InventoryHost, server: Server, tmp_path: Path
) -> None:
    local = LocalHost(host)
    made(local)
    ensemble = SimpleNamespace(host=lambda _: local)
    said = []

    def fetch() -> Path:
        ((_, copy),) = manage.fetch(ensemble, backups.list_backups(local), tmp_path / "here", said.append)
        return copy

    copy = fetch()
    assert fetch() == copy and "exists already" in said[-1]
    (copy / "data/myid").write_text("9")
    with pytest.raises(NotHealthyError, match="data/myid has changed") as refused:
        fetch()
    assert refused.value.place == str(copy)

    copy.rename(tmp_path / "aside")
    assert (fetch() / "data/myid").read_bytes() == (place(host) / "data/myid").read_bytes()
