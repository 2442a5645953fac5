"""The base system and the ZooKeeper archive of the test machines."""

from __future__ import annotations

import os
import tarfile
from pathlib import Path

import pytest

from tests.hosts import base as made_of
from tests.hosts.archive import archive
from tests.hosts.base import Missing


def test_sources_are_this_machines_own_and_the_distributions(tmp_path: Path) -> None:
    (tmp_path / "sources.list.d").mkdir()
    (tmp_path / "sources.list").write_text(
        "# deb http://old.example/debian bookworm main\n"
        "deb [signed-by=/k.gpg] http://mirror.example/debian bookworm main contrib\n"
        "deb-src http://mirror.example/debian bookworm main\n"
        "deb http://mirror.example/debian bullseye main\n"
        "deb http://docker.example/linux bookworm stable\n"
    )
    kept = "Types: deb\nURIs: http://two.example/debian\nSuites: bookworm\n bookworm-updates\nComponents: main"
    others = [
        kept + "\nEnabled: no",
        kept.replace("deb\n", "deb-src\n"),
        kept.replace("bookworm", "trixie"),
        kept.replace("main", "stable"),
    ]
    (tmp_path / "sources.list.d/debian.sources").write_text("\n\n".join(["# A comment.\n" + kept, *others]) + "\n")
    (tmp_path / "sources.list.d/off.list.disabled").write_text("deb http://mirror.example/debian bookworm main\n")
    assert made_of._sources(tmp_path, "bookworm") == {
        ".list": "deb [signed-by=/k.gpg] http://mirror.example/debian bookworm main contrib\n",
        ".sources": f"# A comment.\n{kept}\n",
    }


def test_missing_requirements_are_named(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(os, "geteuid", lambda: 1000)
        with pytest.raises(Missing, match="need root"):
            made_of.base()
    with monkeypatch.context() as patch:
        patch.setenv("PATH", str(tmp_path))
        with pytest.raises(Missing, match="systemd-container"):
            made_of.base()


def test_the_archive_has_the_layout_of_apaches(
    zookeeper_archive: tuple[Path, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    path, sha512 = zookeeper_archive
    assert path.name == "apache-zookeeper-3.9.7-bin.tar.gz"
    with tarfile.open(path) as tar:
        names = tar.getnames()
        assert all((entry.uid, entry.mtime) == (0, 0) for entry in tar)
    assert {name.partition("/")[0] for name in names} == {"apache-zookeeper-3.9.7-bin"}
    assert {"apache-zookeeper-3.9.7-bin/lib/zookeeper-3.9.7.jar", "apache-zookeeper-3.9.7-bin/conf"} <= set(names)
    assert not {"apache-zookeeper-3.9.7-bin", "apache-zookeeper-3.9.7-bin/lib"} & set(names)
    kept = path.rename(path.with_suffix(".kept"))
    try:
        assert archive() == (path, sha512), "made anew it is the same"
    finally:
        kept.replace(path)
