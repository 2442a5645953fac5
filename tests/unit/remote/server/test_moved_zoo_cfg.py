"""zoo.cfg moves to a folder of its own, and back."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pytest

from zkprov.remote.server import moved_zoo_cfg


@pytest.fixture
def moved(tmp_path: Path) -> tuple[Path, Path, dict[str, Any], str]:
    """A static zoo.cfg after its move: the link, the folder, the record, and the control folder."""
    zoo_cfg = tmp_path / "conf/zoo.cfg"
    folder = tmp_path / "own"
    control = tmp_path / "control"
    zoo_cfg.parent.mkdir()
    control.mkdir()
    zoo_cfg.write_text("# ours\nserver.1=zk1:2888:3888\n")
    zoo_cfg.chmod(0o644)
    owner = [os.geteuid(), os.getegid()]
    known = {"folder": str(folder), "owner": owner, "rights": [*owner, 0o644]}
    for _ in range(2):  # it can be repeated after a crash
        moved_zoo_cfg.move_zoo_cfg(str(control), str(zoo_cfg), str(folder), owner)
    assert zoo_cfg.readlink() == folder / "zoo.cfg"
    return zoo_cfg, folder, known, str(control)


def test_a_static_zoo_cfg_returns_as_it_was(moved: tuple[Path, Path, dict[str, Any], str]) -> None:
    zoo_cfg, folder, known, control = moved
    (folder / "zoo.cfg").write_text("server.1=zk1:2888:3888\nreconfigEnabled=true\n")
    for _ in range(2):
        moved_zoo_cfg.return_zoo_cfg(control, str(zoo_cfg), known)
    assert not zoo_cfg.is_symlink() and zoo_cfg.read_text() == "# ours\nserver.1=zk1:2888:3888\n"
    assert zoo_cfg.stat().st_mode & 0o777 == 0o644


def test_a_dynamic_zoo_cfg_returns_with_its_dynamic_file(moved: tuple[Path, Path, dict[str, Any], str]) -> None:
    zoo_cfg, folder, known, control = moved
    (folder / "zoo.cfg").write_text(f"a=b\ndynamicConfigFile={folder}/zoo.cfg.dynamic.200000000\n")
    (folder / "zoo.cfg.dynamic.200000000").write_text("server.1=zk1:2888:3888:participant\n")
    moved_zoo_cfg.return_zoo_cfg(control, str(zoo_cfg), known)
    named = zoo_cfg.with_name("zoo.cfg.dynamic.200000000")
    assert zoo_cfg.read_text() == f"a=b\ndynamicConfigFile={named}\n"
    assert named.read_text() == "server.1=zk1:2888:3888:participant\n"
    assert zoo_cfg.stat().st_mode & 0o007 == 0, "it may have the super user's digest now"


@pytest.mark.parametrize("name", ["environment", "zoo.cfg.dynamic.1/../environment", "java.env"])
def test_the_server_s_user_chooses_no_other_file_of_root(
    moved: tuple[Path, Path, dict[str, Any], str], name: str
) -> None:
    """Debian's start script reads `environment` in the former folder as root."""
    zoo_cfg, folder, known, control = moved
    (folder / "environment").write_text("touch /owned\n")
    (folder / "java.env").write_text("touch /owned\n")
    (folder / "zoo.cfg").write_text(f"dynamicConfigFile={folder}/{name}\n")
    moved_zoo_cfg.return_zoo_cfg(control, str(zoo_cfg), known)
    assert [path.name for path in zoo_cfg.parent.iterdir()] == ["zoo.cfg"]


def test_a_server_that_was_down_gets_the_running_configuration(moved: tuple[Path, Path, dict[str, Any], str]) -> None:
    """The others have a dynamic configuration by now, and it has never joined them."""
    zoo_cfg, _, known, control = moved
    moved_zoo_cfg.return_zoo_cfg(control, str(zoo_cfg), known, "server.1=zk1:2888:3888:participant\n", "200000000")
    named = zoo_cfg.with_name("zoo.cfg.dynamic.200000000")
    assert zoo_cfg.read_text() == f"# ours\nreconfigEnabled=true\ndynamicConfigFile={named}\n"
    assert named.read_text() == "server.1=zk1:2888:3888:participant\n"


def test_a_second_move_is_undone_with_both_files(moved):
    """Another program has replaced the link by its own file."""
    zoo_cfg, folder, known, control = moved
    (folder / "zoo.cfg").write_text("of the server\n")
    zoo_cfg.unlink()
    zoo_cfg.write_text("of the role\n")
    moved_zoo_cfg.move_zoo_cfg(control, str(zoo_cfg), str(folder), known["owner"])
    assert (folder / "zoo.cfg").read_text() == "of the role\n"
    for _ in range(2):
        moved_zoo_cfg.undo_second_move(control, str(zoo_cfg), known)
    assert not zoo_cfg.is_symlink()
    assert (zoo_cfg.read_text(), (folder / "zoo.cfg").read_text()) == ("of the role\n", "of the server\n")
