"""A host on this machine: files laid whole, servers told apart from all other processes, folders set aside and never deleted.

The "server" is a process with a server's command line: what is tested is how it is found, ended and guarded.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from tests.support.local_hosts import FILES, configure, host, local, started
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import MAIN_CLASS, ServerProcess, send, server_process
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import BadInput, BusyError, InterruptedRun, NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.programs

__all__ = ["host", "local"]


def test_a_local_host_has_the_name_of_its_inventory_host(local: LocalHost) -> None:
    as_host: Host = local
    assert as_host.name == "zk1"


class TestFence:
    def test_one_run_has_the_fence_and_may_take_it_again(self, local: LocalHost) -> None:
        assert local.fence.held_by() is None
        local.fence.take(FenceHolder("r1"))
        local.fence.take(FenceHolder("r1"))
        assert local.fence.held_by() == "r1"
        with pytest.raises(BusyError, match="run r1 is unfinished"):
            local.fence.take(FenceHolder("r2"))
        assert local.fence.held_by() == "r1"

    def test_only_its_run_releases_the_fence(self, local: LocalHost) -> None:
        local.fence.release(FenceHolder("r1"))
        local.fence.take(FenceHolder("r1"))
        with pytest.raises(BusyError, match="r1"):
            local.fence.release(FenceHolder("r2"))
        local.fence.release(FenceHolder("r1"))
        local.fence.release(FenceHolder("r1"))
        local.fence.take(FenceHolder("r2"))
        assert local.fence.held_by() == "r2"

    def test_the_fence_keeps_other_runs_from_configuring(self, local: LocalHost) -> None:
        local.fence.take(FenceHolder("r1"))
        with pytest.raises(BusyError):
            local.new_server.configure(FILES, FenceHolder("r2"))
        assert not local.data.has_folders()

    def test_a_later_attempt_takes_the_fence_over_and_keeps_it(self, local: LocalHost) -> None:
        assert not local.fence.take(FenceHolder("r1"))
        assert local.fence.take(FenceHolder("r1", 1)), "an attempt at this run had it before"
        with pytest.raises(InterruptedRun, match="taken over"):
            local.fence.take(FenceHolder("r1", 0))
        with pytest.raises(InterruptedRun, match="taken over"):
            local.new_server.configure(FILES, FenceHolder("r1", 0))
        local.fence.release(FenceHolder("r1", 0))
        assert local.fence.held_by() == "r1", "it is the later attempt's to give back"
        local.fence.release(FenceHolder("r1", 1))
        assert local.fence.held_by() is None and not local.data.has_folders()

    def test_an_attempt_that_lost_the_fence_cannot_configure(self, local: LocalHost) -> None:
        """A process that was frozen before it wrote, and wakes when the run that took over has ended."""
        local.fence.take(FenceHolder("r1"))
        local.fence.release(FenceHolder("r1", 1))
        with pytest.raises(InterruptedRun, match="zk1: run r1 was taken over"):
            local.new_server.configure(FILES, FenceHolder("r1"))
        assert local.fence.held_by() is None and not local.data.has_folders()

    def test_one_of_many_concurrent_runs_gets_the_fence(self, local: LocalHost) -> None:
        from concurrent.futures import ThreadPoolExecutor

        def take(run: str) -> bool:
            try:
                LocalHost(local.host).fence.take(FenceHolder(run))
            except BusyError:
                return False
            return True

        with ThreadPoolExecutor(8) as pool:
            assert sum(pool.map(take, [f"r{i}" for i in range(16)])) == 1


class TestConfigure:
    def test_each_file_is_written_where_zookeeper_reads_it(self, local: LocalHost) -> None:
        for _ in range(2):
            configure(local, FILES, "r1")
            assert Path(local.host.config_dir, "zoo.cfg").read_text() == FILES["zoo.cfg"]
            assert Path(local.host.data_dir, "myid").read_text() == "1\n"
            assert Path(local.host.data_log_dir, "initialize").read_bytes() == b""
        assert Path(local.host.config_dir, "zoo.cfg").stat().st_mode & 0o777 == 0o600
        names = {p.name for p in Path(local.host.config_dir).iterdir()}
        assert names == {"zoo.cfg", "zoo.cfg.dynamic.0"}, "nothing unfinished is left"

    @pytest.mark.parametrize("folder", ["data_dir", "data_log_dir"])
    def test_a_disk_with_data_is_refused(self, local: LocalHost, folder: str) -> None:
        version_2 = Path(getattr(local.host, folder), "version-2")
        version_2.mkdir(parents=True)
        configure(local, FILES, "r1")
        (version_2 / "log.1").touch()
        assert local.data.has_content()
        with pytest.raises(NotHealthyError, match=r"version-2 is not empty.*R5"):
            configure(local, {"zoo.cfg": "other"}, "r1")
        assert Path(local.host.config_dir, "zoo.cfg").read_text() == FILES["zoo.cfg"]

    def test_a_running_server_is_refused(self, local: LocalHost) -> None:
        started(local)
        with pytest.raises(NotHealthyError, match="server is running"):
            configure(local, FILES, "r1")

    @pytest.mark.parametrize("name", ["../zoo.cfg", "/etc/passwd", "a/b", "", ".", "..", "a\nb", "-x", "x" * 200])
    def test_names_that_could_leave_the_folder_are_refused(self, local: LocalHost, name: str) -> None:
        with pytest.raises(BadInput, match="not a plain file name"):
            configure(local, {name: "x"}, "r1")
        assert not local.data.has_folders()

    def test_a_disk_that_cannot_be_written_is_named(self, local: LocalHost, tmp_path: Path) -> None:
        (tmp_path / "zk1").write_text("a file in the way")
        with pytest.raises(NotHealthyError, match=rf"zk1: cannot write {tmp_path}/zk1.*Not a directory"):
            configure(local, FILES, "r1")

    @pytest.mark.parametrize("option, word", [("ro", "Read-only file system"), ("size=4k", "No space left")])
    def test_a_read_only_or_full_disk_is_reported(
        self, local: LocalHost, tmp_path: Path, option: str, word: str
    ) -> None:
        disk = tmp_path / "zk1"
        disk.mkdir()
        mounting = ["mount", "-t", "tmpfs", "-o", option, "none", str(disk)]
        mounted = subprocess.run(mounting, capture_output=True, check=False).returncode == 0
        if not mounted:  # only root can; a folder that may not be written is the nearest that others have
            disk.chmod(0o500)
            word = "Permission denied"
        try:
            with pytest.raises(NotHealthyError, match=word) as caught:
                configure(local, {**FILES, "zoo.cfg": "x" * 100_000}, "r1")
            assert str(disk) in str(caught.value) and caught.value.remedy
        finally:
            if mounted:
                subprocess.run(["umount", str(disk)], check=True)


class TestServer:
    def test_a_server_is_started_once_found_and_ended(self, local: LocalHost) -> None:
        assert not local.service.is_active()
        process = started(local)
        local.service.start()
        assert local.processes() == [process] and local.service.is_active()
        assert os.getsid(process.pid) == process.pid, "it is in a session of its own"
        local.service.stop(5)
        local.service.stop(5)
        assert not local.service.is_active() and server_process(process.pid) is None

    def test_a_server_is_found_without_its_record(self, local: LocalHost) -> None:
        process = started(local)
        Path(f"{local.host.config_dir}.zkprov", "server").unlink()
        assert LocalHost(local.host).processes() == [process]
        local.service.start()
        assert LocalHost(local.host).processes() == [process]
        LocalHost(local.host).service.stop(5)
        assert not local.service.is_active()

    @pytest.mark.parametrize("record", [b"", b"{", b'{"pid":1}', b"[]"])
    def test_a_server_is_found_with_a_damaged_record(self, local: LocalHost, record: bytes) -> None:
        process = started(local)
        Path(f"{local.host.config_dir}.zkprov", "server").write_bytes(record)
        assert local.processes() == [process]

    def test_a_recycled_pid_is_neither_taken_for_it_nor_ended(self, local: LocalHost) -> None:
        configure(local, FILES, "r1")
        stranger = subprocess.Popen(["sleep", "60"])
        try:
            record = ServerProcess(stranger.pid, 1, f"{local.host.config_dir}/zoo.cfg")
            Path(f"{local.host.config_dir}.zkprov", "server").write_bytes(msgspec.json.encode(record))
            assert not local.service.is_active()
            local.service.stop(0)
            assert not send(record, signal.SIGKILL)
            assert stranger.poll() is None
        finally:
            stranger.kill()
            stranger.wait()

    def test_another_hosts_server_is_not_ours(self, local: LocalHost, tmp_path: Path) -> None:
        started(local)
        for folder in ("config2", "confi"):
            other = msgspec.structs.replace(local.host, config_dir=str(tmp_path / "zk1" / folder))
            assert not LocalHost(other).service.is_active()

    def test_a_server_that_ignores_sigterm_is_killed(self, local: LocalHost) -> None:
        deaf = LocalHost(msgspec.structs.replace(local.host, jvm_flags=("-Dstubborn",)))
        process = started(deaf)
        deaf.service.stop(0.2)
        assert server_process(process.pid) is None

    def test_a_frozen_server_is_active_and_can_be_stopped(self, local: LocalHost) -> None:
        process = started(local)
        send(process, signal.SIGSTOP)
        assert local.service.is_active()
        local.service.stop(5)
        assert server_process(process.pid) is None

    def test_a_zombie_is_not_running(self) -> None:
        command = [sys.executable, "-c", "pass", MAIN_CLASS, "/nowhere/zoo.cfg"]
        child = subprocess.Popen(command)
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        assert server_process(child.pid) is None
        child.wait()

    def test_flags_come_from_the_file_that_was_rendered(self, local: LocalHost) -> None:
        other = LocalHost(msgspec.structs.replace(local.host, jvm_flags=("-Dfrom=inventory",)))
        configure(other, {**FILES, "jvm_flags": "-Dfrom=file\n# a remark\n\n-Xmx80m\n"}, "r1")
        arguments = Path(f"/proc/{started(other).pid}/cmdline").read_bytes().split(b"\0")
        assert b"-Dfrom=file" in arguments and b"-Xmx80m" in arguments and b"" not in arguments[:-1]
        assert b"-Dfrom=inventory" not in arguments

    def test_a_server_does_not_inherit_zkprov_s_environment(
        self, local: LocalHost, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setenv("SOME_TOKEN", "hidden")
        process = started(local)
        assert b"hidden" not in Path(f"/proc/{process.pid}/environ").read_bytes()

    def test_only_a_run_starts_a_server_that_a_repair_has_disabled(self, local: LocalHost) -> None:
        configure(local, FILES, "r1")
        local.service.disable(for_repair=True)
        with pytest.raises(NotHealthyError, match="disabled by a repair"):
            LocalHost(local.host).service.start()
        local.fence.take(FenceHolder("r1"))
        local.service.start()
        assert local.service.is_active()

    def test_without_files_or_when_disabled_it_does_not_start(self, local: LocalHost) -> None:
        with pytest.raises(NotHealthyError, match=r"no .*zoo\.cfg"):
            local.service.start()
        configure(local, FILES, "r1")
        local.service.disable()
        local.service.disable()
        with pytest.raises(NotHealthyError, match="disabled"):
            local.service.start()
        local.service.enable()
        local.service.enable()
        local.service.start()
        assert local.service.is_active()

    def test_java_that_cannot_be_run_is_reported(self, local: LocalHost) -> None:
        Path(local.host.java).write_bytes(b"\x7fELF no program")
        configure(local, FILES, "r1")
        with pytest.raises(NotHealthyError, match=r"java cannot be run: Exec format error"):
            local.service.start()
        assert not local.service.is_active()

    def test_a_server_that_exits_at_once_is_reported_with_its_last_line(self, local: LocalHost) -> None:
        Path(local.host.java).write_text("#!/bin/sh\necho 'Unrecognized option: -Xnonsense'\nexit 1\n")
        configure(local, FILES, "r1")
        # It may end before or after `start` has seen it run.
        with contextlib.suppress(NotHealthyError):
            local.service.start()
        while local.service.is_active():
            pass
        assert "Unrecognized option" in Path(local.host.log_dir, "out.log").read_text()


class TestSetAside:
    def test_all_is_moved_and_nothing_deleted(self, local: LocalHost) -> None:
        configure(local, FILES, "r1")
        Path(local.host.data_dir, "version-2").mkdir()
        Path(local.host.data_dir, "version-2", "snapshot.0").write_text("data")
        moved = local.data.set_aside("retired-1")
        assert moved == f"{local.host.data_dir}.retired-1"
        assert not local.data.has_folders()
        assert Path(moved, "version-2", "snapshot.0").read_text() == "data"
        assert Path(f"{local.host.config_dir}.retired-1", "zoo.cfg").exists()
        assert local.data.set_aside("retired-1") == moved

    def test_the_move_continues_after_a_crash(self, local: LocalHost) -> None:
        configure(local, FILES, "r1")
        Path(local.host.config_dir).rename(f"{local.host.config_dir}.x1")
        with pytest.raises(NotHealthyError, match=r"no .*zoo\.cfg"):
            local.service.start()
        assert local.data.set_aside("x1") == f"{local.host.data_dir}.x1"
        assert not local.data.has_folders()

    def test_a_running_server_is_refused(self, local: LocalHost) -> None:
        started(local)
        with pytest.raises(NotHealthyError, match="running"):
            local.data.set_aside("x1")
        assert Path(local.host.config_dir, "zoo.cfg").exists()

    def test_a_label_used_before_is_refused_and_nothing_moved(self, local: LocalHost) -> None:
        configure(local, FILES, "r1")
        local.data.set_aside("x1")
        configure(local, FILES, "r1")
        with pytest.raises(NotHealthyError, match="both"):
            local.data.set_aside("x1")
        assert Path(local.host.config_dir).exists() and Path(local.host.data_dir).exists()

    @pytest.mark.parametrize("label", ["", "../x", "a/b", "a b", "x" * 80, "a\n"])
    def test_invalid_labels_are_refused(self, local: LocalHost, label: str) -> None:
        with pytest.raises(BadInput, match="label"):
            local.data.set_aside(label)

    def test_one_folder_within_another_is_moved_with_it(self, host: InventoryHost) -> None:
        local = LocalHost(msgspec.structs.replace(host, data_log_dir=f"{host.data_dir}/log"))
        configure(local, FILES, "r1")
        assert local.data.set_aside("x1") == f"{host.data_dir}.x1"
        assert Path(f"{host.data_dir}.x1/log/initialize").exists()
        same = LocalHost(msgspec.structs.replace(host, data_log_dir=host.data_dir))
        configure(same, FILES, "r1")
        assert same.data.set_aside("x2") == f"{host.data_dir}.x2"


class TestCommands:
    @pytest.fixture
    def commanded(self, host: InventoryHost, tmp_path: Path) -> LocalHost:
        flag = tmp_path / "is up"
        return LocalHost(
            msgspec.structs.replace(
                host,
                start_command=f"touch '{flag}'",
                stop_command=f"rm '{flag}'",
                is_active_command=f"test -e '{flag}'",
            )
        )

    def test_the_operators_commands_are_run_without_a_shell(self, commanded: LocalHost) -> None:
        assert not commanded.service.is_active()
        commanded.service.stop(1)
        commanded.service.start()
        commanded.service.start()
        assert commanded.service.is_active()
        commanded.service.stop(1)
        assert not commanded.service.is_active()

    def test_shell_characters_have_no_special_meaning(self, commanded: LocalHost, tmp_path: Path) -> None:
        hostile = LocalHost(msgspec.structs.replace(commanded.host, start_command=f"true ; touch {tmp_path}/pwned"))
        hostile.service.start()
        assert not (tmp_path / "pwned").exists()

    @pytest.mark.parametrize("command, word", [("false", "exit code 1"), ("/nowhere/x", "cannot be run: No such file")])
    def test_a_failed_command_is_reported(self, commanded: LocalHost, command: str, word: str) -> None:
        with pytest.raises(NotHealthyError, match=word):
            LocalHost(msgspec.structs.replace(commanded.host, start_command=command)).service.start()
