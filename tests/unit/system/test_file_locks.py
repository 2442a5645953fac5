"""File locks. Two open files of one process exclude each other as those of two processes do."""

import os

import pytest

from zkprov.system.file_locks import locked_folder, try_lock, wait_for_lock


def test_a_lock_is_refused_until_its_holder_closes_the_file(tmp_path):
    with (tmp_path / "lock").open("a") as second:
        with (tmp_path / "lock").open("a") as first:
            wait_for_lock(first)
            assert not try_lock(second)
            assert not try_lock(second, shared=True)
        assert try_lock(second)


def test_shared_locks_do_not_exclude_each_other(tmp_path):
    with (tmp_path / "lock").open("a") as first, (tmp_path / "lock").open("a") as second:
        assert try_lock(first, shared=True)
        assert try_lock(second, shared=True)


def test_a_file_that_cannot_be_locked_raises_an_error(tmp_path):
    closed = os.open(tmp_path, os.O_RDONLY)
    os.close(closed)
    with pytest.raises(OSError, match="Bad file descriptor"):
        try_lock(closed)


def test_a_folder_is_locked_only_during_the_block(tmp_path):
    other = os.open(tmp_path, os.O_RDONLY)
    with locked_folder(tmp_path):
        assert not try_lock(other)
    assert try_lock(other)
    os.close(other)
