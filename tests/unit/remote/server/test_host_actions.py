"""The program that acts on a host reached over SSH: the same fences, marks and folders as on a local one.

The program is run as it is on a host, by an interpreter that reads it from its standard input; only the way there is left out.
"""

from __future__ import annotations

import os
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import msgspec
import pytest

from tests.support.acted_on_host import Here, either, host, plays_of, put, remote
from tests.support.local_hosts import FAKE_JAVA
from zkprov.hosts.acts.server import IsDisabled, ObserverWatch
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import MAIN_CLASS, end, running_servers
from zkprov.hosts.ssh.host import AnsibleHost
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError
from zkprov.model.host.disk_mark import COPY, DISK, NOTE
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.matrix(keep=20, of="actions on hosts"), pytest.mark.programs]

__all__ = ["either", "host", "remote"]


def test_a_fence_belongs_to_one_run(either: Host) -> None:
    assert either.fence.held_by() is None
    assert either.fence.take(FenceHolder("r1")) is False
    assert either.fence.take(FenceHolder("r1")) is True
    assert either.fence.held_by() == "r1"
    with pytest.raises(BusyError, match="run r1 is unfinished") as busy:
        either.fence.take(FenceHolder("r2"))
    assert busy.value.place == "zk1" and "zkprov resume" in busy.value.remedy
    with pytest.raises(BusyError):
        either.fence.release(FenceHolder("r2"))
    assert either.fence.held_by() == "r1"
    either.fence.release(FenceHolder("r1"))
    either.fence.release(FenceHolder("r1"))
    assert either.fence.held_by() is None


def test_a_later_attempt_takes_the_host_over(either: Host) -> None:
    either.fence.take(FenceHolder("r1", 1))
    assert either.fence.take(FenceHolder("r1", 2)) is True
    with pytest.raises(InterruptedRun, match="taken over"):
        either.fence.take(FenceHolder("r1", 1))
    either.fence.release(FenceHolder("r1", 1))
    assert either.fence.held_by() == "r1", "an earlier attempt gives nothing back"
    either.fence.release(FenceHolder("r1", 3))
    assert either.fence.held_by() is None


def test_one_of_many_gets_the_host(either: Host) -> None:
    won: list[str] = []

    def reach(run: str) -> None:
        try:
            either.fence.take(FenceHolder(run))
        except BusyError:
            return
        won.append(run)

    threads = [threading.Thread(target=reach, args=(f"r{n}",)) for n in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(won) == 1
    assert either.fence.held_by() == won[0]


def test_the_fence_is_the_file_that_a_local_host_writes(remote: AnsibleHost, tmp_path: Path) -> None:
    remote.fence.take(FenceHolder("r1", 2))
    fence = tmp_path / "control" / "zk1" / "run"
    assert fence.read_text() == "r1 2"
    assert fence.stat().st_mode & 0o777 == 0o600
    assert fence.parent.stat().st_mode & 0o777 == 0o700


def test_a_control_folder_that_cannot_be_created_is_reported(remote: AnsibleHost, tmp_path: Path) -> None:
    (tmp_path / "control").write_text("a file")
    with pytest.raises(NotHealthyError, match=r"cannot write .*control/zk1: Not a directory"):
        remote.fence.take(FenceHolder("r1"))
    assert remote.fence.held_by() is None


def test_an_attempt_that_lost_the_fence_neither_stops_nor_starts(host: InventoryHost) -> None:
    """(Over SSH the play looks for itself.) Also when the run that took it is over, and the host free."""
    slept = LocalHost(host)
    later = LocalHost(host)
    slept.fence.take(FenceHolder("r1"))
    later.fence.take(FenceHolder("r1", 1))
    for act in (slept.service.start, lambda: slept.service.stop(1)):
        with pytest.raises(InterruptedRun, match="taken over"):
            act()
    later.fence.release(FenceHolder("r1", 1))
    for act in (slept.service.start, lambda: slept.service.stop(1)):
        with pytest.raises(InterruptedRun, match="taken over"):
            act()
    later.service.stop(1)


@pytest.mark.parametrize("mutate", [None, "wipe", "wipe of the data"])
def test_the_mark_tells_a_wiped_disk(either: Host, host: InventoryHost, mutate: str | None) -> None:
    Path(host.data_dir).mkdir(parents=True)
    before = either.data.mark_disk()
    assert either.data.mark_disk() == before and len(before) == 16
    data = {"version-2/snapshot.0": "s", "myid": "1"}
    logs = {"version-2/log.1": "l"}
    put(host.data_dir, data)
    put(host.data_log_dir, logs)
    assert either.data.mark_disk() == before
    for folder in (host.data_dir, host.data_log_dir):
        assert (Path(folder) / "version-2" / COPY).read_text().strip() == before
    assert (Path(host.data_dir) / NOTE).read_text().strip() == before
    for folder in (host.data_dir, host.data_log_dir):
        for path in (Path(folder) / "version-2").iterdir() if mutate else ():
            path.unlink()
    if mutate == "wipe":
        (Path(host.data_dir) / DISK).unlink()
    assert (either.data.mark_disk() == before) is (mutate is None)


def test_local_and_ssh_hosts_read_each_other_s_marks(remote: AnsibleHost, host: InventoryHost) -> None:
    put(host.data_dir, {"version-2/snapshot.0": "s"})
    put(host.data_log_dir, {"version-2/log.1": "l"})
    assert remote.data.mark_disk() == LocalHost(host).data.mark_disk()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")
def test_a_mark_belongs_to_the_owner_of_its_folder(remote: AnsibleHost, host: InventoryHost) -> None:
    Path(host.data_dir).mkdir(parents=True)
    os.chown(host.data_dir, 12345, 12346)
    remote.data.mark_disk()
    found = (Path(host.data_dir) / DISK).stat()
    assert (found.st_uid, found.st_gid) == (12345, 12346)


@pytest.fixture
def server(host: InventoryHost, tmp_path: Path) -> Iterator[Callable[[], None]]:
    java = tmp_path / "java"
    java.write_text(FAKE_JAVA)
    java.chmod(0o755)
    put(host.config_dir, {"zoo.cfg": "x"})
    zoo_cfg = f"{host.config_dir}/zoo.cfg"
    started: list[subprocess.Popen[bytes]] = []

    def start() -> None:
        started.append(subprocess.Popen([str(java), MAIN_CLASS, zoo_cfg]))
        while not Path(f"{zoo_cfg}.ready").exists():
            assert started[-1].poll() is None

    yield start
    end([p for p in running_servers() if p.zoo_cfg == zoo_cfg], 0)
    for process in started:
        process.wait()


def test_a_server_is_a_process_on_this_zoo_cfg(
    remote: AnsibleHost, host: InventoryHost, server: Callable[[], None]
) -> None:
    assert not remote.service.is_active()
    server()
    assert remote.service.is_active()
    with pytest.raises(NotHealthyError, match="a server is running here"):
        remote.data.set_aside("gone")
    assert Path(host.config_dir).exists()


def test_a_file_keeps_a_removed_server_from_starting(remote: AnsibleHost, tmp_path: Path) -> None:
    marker = tmp_path / "control" / "zk1" / "disabled"
    remote.service.disable()
    remote.service.disable()
    assert marker.exists()
    remote.service.enable()
    remote.service.enable()
    assert not marker.exists()


def test_commands_are_run_as_given_and_by_no_shell(remote: AnsibleHost, host: InventoryHost, tmp_path: Path) -> None:
    def with_command(command: str) -> AnsibleHost:
        own = msgspec.structs.replace(host, start_command="true", stop_command="true", is_active_command=command)
        return AnsibleHost(own, Here(), plays_of(remote))

    assert with_command("true").service.is_active()
    assert not with_command("false").service.is_active()
    assert not with_command(f"test -e '{tmp_path}/a b; touch {tmp_path}/c'").service.is_active()
    assert not (tmp_path / "c").exists()
    with pytest.raises(NotHealthyError, match=r"`/no/such` cannot be run: No such file"):
        with_command("/no/such").service.is_active()
    with pytest.raises(NotHealthyError, match="a server is running here"):
        with_command("true").data.set_aside("gone")


@pytest.mark.parametrize("answer", [None, 7, {"ok": 1, "problem": 3}])
def test_an_odd_answer_is_a_problem(remote: AnsibleHost, answer: object, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Here, "run", lambda *_, **__: answer)
    with pytest.raises(NotHealthyError, match="unexpected answer"):
        remote.fence.held_by()


SYSTEMCTL = """#!/bin/sh
cd {folder}
echo $1 >>asked
case $1 in
enable | disable) sed -i /UnitFileState/d state; echo UnitFileState=$1d >>state ;;
cat) echo 'ConditionPathExists=!{folder.parent}/control/zk1/disabled' ;;
show) cat state ;;
stop) printf 'LoadState=loaded\\nActiveState={after_stop}\\n' >state ;;
start) printf 'LoadState=loaded\\nActiveState=active\\n' >state ;;
kill) {ends}; echo "Failed to kill unit zk.service: Unit zk.service not loaded." >&2; exit 1 ;;
esac
"""


class Systemd:
    """Answers in place of systemctl: a unit that runs."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder = folder / "bin"
        self.folder.mkdir()
        (self.folder / "asked").touch()
        (self.folder / "state").write_text("LoadState=loaded\nActiveState=active\n")
        monkeypatch.setenv("PATH", f"{self.folder}:{os.environ['PATH']}")

    def acts(self, after_stop: str, ends: str = "true") -> None:
        """`after_stop`: the state of the unit once it was told to stop. `ends`: what happens when it is killed."""
        program = self.folder / "systemctl"
        program.write_text(SYSTEMCTL.format(folder=self.folder, after_stop=after_stop, ends=ends))
        program.chmod(0o755)

    @property
    def asked(self) -> list[str]:
        return [word for word in (self.folder / "asked").read_text().split() if word != "show"]


@pytest.fixture
def systemd(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Systemd:
    return Systemd(tmp_path, monkeypatch)


@pytest.mark.parametrize("ended", [True, False])
def test_a_unit_that_ends_just_before_the_kill_counts_as_stopped(
    remote: AnsibleHost, systemd: Systemd, ended: bool
) -> None:
    """Disabled before, as one that is fenced or retired: systemd has forgotten it by then, and that is its end and no failure."""
    systemd.acts("deactivating", "echo ActiveState=inactive >state" if ended else "true")
    if ended:
        remote.service.stop(0.1)
        assert not remote.service.is_active()
    else:
        with pytest.raises(NotHealthyError, match="not loaded"):
            remote.service.stop(0.1)


@pytest.mark.parametrize(("tasks", "is_active"), [("[not set]", False), (2**64 - 1, False), (0, False), (2, True)])
def test_the_unit_of_an_init_script_runs_only_while_it_has_a_process(
    remote: AnsibleHost, systemd: Systemd, tasks: object, is_active: bool
) -> None:
    systemd.acts("inactive")
    (systemd.folder / "state").write_text(f"ActiveState=active\nSubState=exited\nTasksCurrent={tasks}\n")
    assert remote.service.is_active() is is_active


def test_a_server_that_was_started_by_hand_is_no_process_of_the_unit(
    remote: AnsibleHost, systemd: Systemd, server: Callable[[], None]
) -> None:
    """Systemd cannot end it, so the unit's end is not waited for."""
    systemd.acts("inactive")
    server()
    remote.service.stop(0.1)
    assert systemd.asked == ["stop"]
    assert not remote.service.is_active()


@pytest.mark.parametrize(
    "committed", ["its own", "a former one", "another server's", "none"], ids=lambda committed: committed
)
def test_a_leader_ends_once_it_has_handed_over(
    remote: AnsibleHost, host: InventoryHost, systemd: Systemd, server: Callable[[], None], committed: str
) -> None:
    systemd.acts("inactive")
    server()
    remote.fence.take(FenceHolder("r1"))
    ready = threading.Event()
    with ThreadPoolExecutor(1) as beside:
        watch = ObserverWatch(server=1, version=0x100000005, wait_s=10 if committed == "its own" else 0.5)
        stopped = beside.submit(remote.service.stop_observer, watch, 0.02, ready)
        assert ready.wait(60)
        assert remote.service.is_active()
        version = {"its own": "10000000a", "a former one": "100000005", "another server's": "10000000a"}.get(committed)
        roles = ("participant", "observer") if committed == "another server's" else ("observer", "participant")
        text = "".join(f"server.{n}=10.0.0.{n}:2888:3888:{role};2181\n" for n, role in enumerate(roles, 1))
        if version:
            place = f"{host.config_dir}/zoo.cfg.dynamic.{version}"
            put(host.config_dir, {Path(place).name: text})
            Path(host.config_dir, "new").write_text(f"tickTime=2000\ndynamicConfigFile={place}\n")
            Path(host.config_dir, "new").rename(f"{host.config_dir}/zoo.cfg")
        assert stopped.result() is (committed == "its own")
    assert remote.service.is_active() is (committed != "its own")
    assert ("stop" in systemd.asked) is (committed == "its own")


def test_a_leader_that_has_ended_is_not_waited_for(remote: AnsibleHost, host: InventoryHost, systemd: Systemd) -> None:
    put(host.config_dir, {"zoo.cfg": "x"})
    systemd.acts("inactive")
    assert remote.service.stop_observer(ObserverWatch(1, 0x100000005, 600), 0.02, threading.Event()) is False


def test_a_restart_is_one_program(
    remote: AnsibleHost, host: InventoryHost, systemd: Systemd, monkeypatch: pytest.MonkeyPatch
) -> None:
    put(host.config_dir, {"zoo.cfg": "x"})
    systemd.acts("inactive")
    remote.fence.take(FenceHolder("r1"))
    programs = Programs(monkeypatch)
    remote.service.restart(0.1)
    assert systemd.asked == ["stop", "reset-failed", "start"] and programs.count == 1
    assert remote.service.is_active()


def test_a_restart_runs_the_operator_s_hooks(
    remote: AnsibleHost, host: InventoryHost, systemd: Systemd, monkeypatch: pytest.MonkeyPatch
) -> None:
    put(host.config_dir, {"zoo.cfg": "x"})
    systemd.acts("inactive")
    ran: list[str] = []
    monkeypatch.setattr(plays_of(remote), "has_hook", lambda name: name == "after-stop")
    monkeypatch.setattr(plays_of(remote), "hooks", lambda when, part, *_: ran.append(f"{when}-{part}"))
    remote.service.restart(0.1)
    assert systemd.asked == ["stop", "reset-failed", "start"]
    assert "after-stop" in ran and ran.index("after-stop") < ran.index("before-start")


@pytest.mark.parametrize("why", ["disabled", "taken over"])
def test_a_restart_does_not_stop_a_server_that_may_not_start(
    remote: AnsibleHost, host: InventoryHost, systemd: Systemd, why: str
) -> None:
    put(host.config_dir, {"zoo.cfg": "x"})
    systemd.acts("inactive")
    remote.fence.take(FenceHolder("r1", 1))
    if why == "disabled":
        remote.service.disable()
    else:
        AnsibleHost(host, Here(), plays_of(remote)).fence.take(FenceHolder("r1", 2))
    with pytest.raises((NotHealthyError, InterruptedRun), match=why):
        remote.service.restart(0.1)
    assert "stop" not in systemd.asked


@pytest.fixture
def marker(tmp_path: Path) -> Path:
    return tmp_path / "control" / "zk1" / "disabled"


def give_unit(systemd: Systemd, file_state: str) -> None:
    """A unit that is stopped."""
    systemd.acts("inactive")
    (systemd.folder / "state").write_text(f"LoadState=loaded\nActiveState=inactive\nUnitFileState={file_state}\n")


@pytest.mark.parametrize("act", ["start", "restart"])
def test_a_run_enables_and_starts_a_unit_that_a_repair_has_disabled(
    remote: AnsibleHost, host: InventoryHost, systemd: Systemd, marker: Path, act: str
) -> None:
    put(host.config_dir, {"zoo.cfg": "x"})
    give_unit(systemd, "enabled")
    remote.service.disable(for_repair=True)
    remote.service.disable(for_repair=True)
    with pytest.raises(NotHealthyError, match="disabled by a repair"):
        remote.service.start()

    remote.fence.take(FenceHolder("r2"))
    if act == "start":
        remote.service.start()
    else:
        remote.service.restart(0.1)
    assert [word for word in systemd.asked if word in ("disable", "enable", "start")] == ["disable", "enable", "start"]
    assert not marker.exists()


@pytest.mark.parametrize("file_state", ["enabled", "disabled"])
def test_the_unit_is_as_before_the_repair_when_the_operator_s_command_starts_the_server(
    remote: AnsibleHost, systemd: Systemd, marker: Path, monkeypatch: pytest.MonkeyPatch, file_state: str
) -> None:
    own = msgspec.structs.replace(remote.host, start_command="true", stop_command="true", is_active_command="false")
    with_commands = AnsibleHost(own, Here(), plays_of(remote))
    disabled_at_start: list[bool] = []
    monkeypatch.setattr(
        with_commands.transport.plays, "run", lambda *_, **__: disabled_at_start.append(marker.exists())
    )
    give_unit(systemd, file_state)
    with_commands.service.disable(for_repair=True)

    with_commands.fence.take(FenceHolder("r2"))
    with_commands.service.start()
    assert disabled_at_start == [False]
    assert ("enable" in systemd.asked) is (file_state == "enabled")


@pytest.mark.parametrize("for_repair", [(False,), (False, True), (True, False)], ids=str)
def test_a_removed_server_stays_disabled_before_and_after_a_repair(either: Host, for_repair: tuple[bool, ...]) -> None:
    for reason in for_repair:
        either.service.disable(for_repair=reason)
    either.fence.take(FenceHolder("r2"))
    either.service.enable_after_repair()
    with pytest.raises(NotHealthyError, match="disabled when it was removed"):
        either.service.start()


def test_an_empty_marker_counts_as_a_removal(remote: AnsibleHost, marker: Path) -> None:
    remote.fence.take(FenceHolder("r2"))
    marker.touch()
    with pytest.raises(NotHealthyError, match="disabled when it was removed"):
        remote.service.start()
    assert marker.exists()


class Programs:
    """Counts the programs that run on the host."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.count = 0
        run = Here.run

        def counted(here: Here, *arguments: object, **more: object) -> object:
            self.count += 1
            return run(here, *arguments, **more)  # type: ignore[arg-type]

        monkeypatch.setattr(Here, "run", counted)


def test_the_host_reports_whether_its_server_is_disabled(remote: AnsibleHost) -> None:
    assert remote.transport.perform(IsDisabled()) is False
    remote.service.disable()
    assert remote.transport.perform(IsDisabled()) is True
    remote.service.enable()
    assert remote.transport.perform(IsDisabled()) is False
