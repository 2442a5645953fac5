"""Metrics and reports keep the permissions that the operator has given them."""

from __future__ import annotations

import os
import stat
from pathlib import Path

import pytest

from tests.support.umask import umask
from zkprov.cli.common.output import replace_file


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
