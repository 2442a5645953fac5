"""A file is written completely or not at all, and keeps the permissions that the operator has given it."""

from __future__ import annotations

import os
import stat
from pathlib import Path

import pytest

from tests.support.umask import umask
from zkprov.system.whole_files import replace_file, replacing


@pytest.mark.parametrize("mode", [0o644, 0o600], ids=oct)
def test_a_file_keeps_its_mode_and_group(tmp_path: Path, mode: int) -> None:
    file = tmp_path / "zk.prom"
    group = max([os.getgid(), *os.getgroups()]) if os.geteuid() else 1
    with umask(0o027):
        replace_file(file, b"old")
        file.chmod(mode)
        os.chown(file, -1, group)
        replace_file(file, b"new")
    assert (file.read_bytes(), stat.S_IMODE(file.stat().st_mode), file.stat().st_gid) == (b"new", mode, group)


def test_a_private_file_is_never_readable_for_others(tmp_path: Path) -> None:
    file = tmp_path / "auth"
    with umask(0):
        file.write_bytes(b"old")
        with replacing(file, private=True) as unfinished:
            assert stat.S_IMODE(os.fstat(unfinished.fileno()).st_mode) == 0o600
    assert stat.S_IMODE(file.stat().st_mode) == 0o600


def test_an_interrupted_write_leaves_only_the_old_file(tmp_path: Path) -> None:
    file = tmp_path / "plan.json"
    file.write_bytes(b"old")
    with pytest.raises(KeyboardInterrupt), replacing(file) as unfinished:
        unfinished.write(b"half")
        raise KeyboardInterrupt
    assert [(path, path.read_bytes()) for path in tmp_path.iterdir()] == [(file, b"old")]


def test_two_writers_of_one_file_do_not_mix_their_content(tmp_path: Path) -> None:
    file = tmp_path / "zk.prom"
    with replacing(file) as slower:
        slower.write(b"slow")
        replace_file(file, b"the faster one")
    assert file.read_bytes() == b"slow"
