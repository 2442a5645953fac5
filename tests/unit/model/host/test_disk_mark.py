"""The mark on a disk and its copy beside the data show whether the disk was wiped, moved or swapped."""

from __future__ import annotations

import contextlib
import shutil
from pathlib import Path

import pytest

from tests.support.local_hosts import FILES, configure, host, local
from zkprov.hosts.local import transport as local_module
from zkprov.hosts.local.host import LocalHost
from zkprov.model.host.disk_mark import COPY, NOTE
from zkprov.observe.host.disk import read_host

__all__ = ["host", "local"]


class TestMark:
    """What tells a wiped disk from the one that a voter was seasoned on (R2)."""

    @pytest.fixture
    def folders(self, local: LocalHost) -> set[Path]:
        """`version-2` of a server that has data."""
        configure(local, FILES, "r1")
        found = {Path(f, "version-2") for f in (local.host.data_dir, local.host.data_log_dir)}
        for folder in found:
            folder.mkdir(parents=True)
            (folder / "currentEpoch").write_text("1")
        return found

    def seen(self, local: LocalHost) -> tuple[str, bool]:
        disk = read_host(local.host).value
        assert disk is not None
        return disk.disk_id, disk.data_marked

    def test_without_data_the_mark_has_no_copy(self, local: LocalHost) -> None:
        configure(local, FILES, "r1")
        mark = local.data.mark_disk()
        assert self.seen(local) == (mark, False)
        assert not local.data.has_content(), "a mark would make the joiner's disk look used"

    def test_the_mark_is_copied_to_the_data_and_stays(self, local: LocalHost) -> None:
        configure(local, FILES, "r1")
        mark = local.data.mark_disk()
        for folder in {local.host.data_dir, local.host.data_log_dir}:
            Path(folder, "version-2").mkdir()
            Path(folder, "version-2", "currentEpoch").write_text("1")
        assert self.seen(local) == (mark, False), "an older zkprov's mark, or a joiner's, is no wiped one"
        assert local.data.mark_disk() == mark == local.data.mark_disk()
        assert self.seen(local) == (mark, True)

    def test_deleted_data_files_count_as_another_disk(self, local: LocalHost, folders: set[Path]) -> None:
        mark = local.data.mark_disk()
        for folder in folders:
            for file in [f for f in folder.iterdir() if f.name != COPY]:
                file.unlink()
        assert self.seen(local) == ("", False)
        assert local.data.mark_disk() != mark

    @pytest.mark.parametrize("how", ["the folders", "what they hold", "the last of it"])
    def test_a_wipe_of_the_data_alone_is_another_disk(self, local: LocalHost, folders: set[Path], how: str) -> None:
        mark = local.data.mark_disk()
        assert self.seen(local) == (mark, True)
        wiped = folders if how != "the last of it" else {max(folders)}
        for folder in wiped:
            shutil.rmtree(folder)
            if how == "what they hold":
                folder.mkdir()
        assert self.seen(local) == ("", False)
        # it came back and took a snapshot from the leader
        for folder in wiped:
            folder.mkdir(exist_ok=True)
            (folder / "snapshot.700000000").write_text("x")
        assert self.seen(local) == ("", False)
        again = local.data.mark_disk()
        assert again != mark
        assert self.seen(local) == (again, True)
        assert local.data.mark_disk() == again

    def test_after_a_wipe_a_new_mark_waits_for_data(self, local: LocalHost, folders: set[Path]) -> None:
        mark = local.data.mark_disk()
        for folder in folders:
            shutil.rmtree(folder)
        again = local.data.mark_disk()
        assert again != mark
        assert self.seen(local) == (again, False)

    @pytest.mark.parametrize("writes", range(4))
    def test_a_crash_while_marking_keeps_the_mark(
        self, local: LocalHost, folders: set[Path], monkeypatch: pytest.MonkeyPatch, writes: int
    ) -> None:
        """The mark is the same before and after, whatever was written of it."""
        mark = local.data.mark_disk()
        for folder in (*folders, Path(local.host.data_dir)):
            for name in (COPY, NOTE):
                (folder / name).unlink(missing_ok=True)
        whole = local_module.write_file
        left = [writes]

        def write(path: str, content: bytes) -> None:
            if not left[0]:
                raise KeyboardInterrupt
            left[0] -= 1
            whole(path, content)

        monkeypatch.setattr(local_module, "write_file", write)
        with contextlib.suppress(KeyboardInterrupt):
            local.data.mark_disk()
        assert self.seen(local)[0] == mark
        monkeypatch.setattr(local_module, "write_file", whole)
        assert local.data.mark_disk() == mark
        assert self.seen(local) == (mark, True)

    def test_the_copy_alone_is_no_data(self, local: LocalHost, folders: set[Path]) -> None:
        local.data.mark_disk()
        for folder in folders:
            (folder / "currentEpoch").unlink()
        assert not local.data.has_content()
        disk = read_host(local.host).value
        assert disk is not None and not disk.has_data
