"""The same calls on a simulated host and on a `LocalHost` give the same results, errors, files and facts of the disk."""

from __future__ import annotations

import re
import shutil
from collections.abc import Callable
from operator import attrgetter
from pathlib import Path
from typing import Any

import pytest

from tests.simulation.edges.disk import read_disk
from tests.simulation.edges.host import SimulatedHost
from tests.simulation.support.process import Process
from tests.simulation.world.machine import Data, Machine
from tests.simulation.world.unit import control_dir
from tests.simulation.world.world import World
from zkprov.hosts import backups
from zkprov.hosts.backup_copies import BackupCopy
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.transport import FenceHolder
from zkprov.model.config.dynamic_config import parse_members
from zkprov.model.errors import BadInput, BusyError, InterruptedRun, NotHealthyError, UnusableDataError, ZkprovError
from zkprov.model.host import disk_mark
from zkprov.model.host.backup import BackupInfo
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.disk import read_host

RUN = "aaaaaa"
OTHER = "bbbbbb"
LINE = "server.1=127.0.0.1:2888:3888:participant;2181\n"
CONFIG = parse_members(LINE, "the test", 0x100000002)
EPOCH_FILE = "version-2/currentEpoch"


class Twins:
    """A real and a simulated host with the same paths."""

    def __init__(self, folder: Path) -> None:
        self.entry = InventoryHost(
            "zk1",
            "127.0.0.1",
            connection="local",
            config_dir=f"{folder}/conf",
            data_dir=f"{folder}/data",
            data_log_dir=f"{folder}/data",
            log_dir=f"{folder}/log",
            backup_keep=2,
        )
        self._folder = folder
        self._world = World()
        self._machine = self._world.machines["zk1"] = Machine(self.entry)
        self._hosts: tuple[Host, Host] = LocalHost(self.entry), SimulatedHost(Process(self._world), self.entry)
        self._marks: tuple[list[str], list[str]] = [], []
        self.dynamic_file = f"{self.entry.zoo_cfg}.dynamic"
        self.zoo_cfg = f"tickTime=2000\ndataDir={folder}/data\ndynamicConfigFile={self.dynamic_file}\n"
        self.new_files = {"zoo.cfg": self.zoo_cfg, "zoo.cfg.dynamic": LINE, "myid": "1\n", "initialize": ""}

    def __getattr__(self, name: str) -> OnBothHosts:
        return OnBothHosts(self, name)

    def call(self, act: Callable[[Host], Any]) -> Any:
        """The result on both hosts, or the class of their error. Fails if they differ in anything."""
        results = [_result_of(act, host) for host in self._hosts]
        seen = [
            (results[0], self._real_files(), _essence(read_host(self.entry))),
            (results[1], self._simulated_files(), _essence(read_disk(self._world, self.entry))),
        ]
        real, simulated = (_numbered(repr(one), marks) for one, marks in zip(seen, self._marks, strict=True))
        assert simulated == real
        result, error = results[0]
        return error[0] if error else result

    def write(self, path: str, text: str) -> None:
        """Another program writes a file."""
        Path(path).write_text(text)
        self._machine.files[path] = text

    def give_data(self) -> None:
        path = Path(self.entry.data_dir, EPOCH_FILE)
        path.parent.mkdir()
        path.write_text("1")
        self._machine.data = Data()

    def wipe_data(self) -> None:
        shutil.rmtree(f"{self.entry.data_dir}/version-2")
        self._machine.data = None
        del self._machine.files[f"{self.entry.data_dir}/version-2/{disk_mark.COPY}"]

    def _real_files(self) -> list[tuple[str, str]]:
        own = (f"{self.entry.config_dir}.zkprov/", f"{self.entry.backups}/")
        paths = (path for path in self._folder.rglob("*") if path.is_file() and not str(path).startswith(own))
        return sorted((str(path), path.read_text()) for path in paths)

    def _simulated_files(self) -> list[tuple[str, str]]:
        machine = self._machine
        files = [entry for entry in machine.files.items() if not entry[0].startswith(control_dir(self.entry))]
        with_data = [*machine.data_aside, *([self.entry.data_dir] if machine.data else [])]
        return sorted([*files, *((f"{folder}/{EPOCH_FILE}", "1") for folder in with_data)])


class OnBothHosts:
    """A part or a method of both hosts. `path`: such as `fence` or `fence.take`."""

    def __init__(self, twins: Twins, path: str) -> None:
        self._twins = twins
        self._path = path

    def __getattr__(self, name: str) -> OnBothHosts:
        return OnBothHosts(self._twins, f"{self._path}.{name}")

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        method_of = attrgetter(self._path)
        return self._twins.call(lambda host: method_of(host)(*arguments, **named))


def _result_of(act: Callable[[Host], Any], host: Host) -> tuple[Any, Any]:
    try:
        return act(host), None
    except ZkprovError as error:
        return None, (type(error), error.problem, error.remedy)


def _essence(fact: Any) -> tuple[Any, ...]:
    """What does not depend on a process, a file system or the content of the data."""
    fields = ("my_id", "settings", "start_config", "next", "has_data", "initialize", "disk_id", "data_marked", "wiped")
    return fact.outcome, *(getattr(fact.value, name, None) for name in (*fields, "problems", "start_problems"))


def _numbered(text: str, marks: list[str]) -> str:
    """Marks are random, so each is replaced by its number in the order of appearance."""
    for mark in re.findall(rf"\b{disk_mark.SHAPE}\b", text):
        if mark not in marks:
            marks.append(mark)
        text = text.replace(mark, f"mark {marks.index(mark)}")
    return text


@pytest.fixture
def empty(tmp_path: Path) -> Twins:
    return Twins(tmp_path)


@pytest.fixture
def member(empty: Twins) -> Twins:
    """Has files, and `RUN` has its fence."""
    empty.fence.take(FenceHolder(RUN))
    empty.new_server.configure(empty.new_files, FenceHolder(RUN))
    return empty


def test_a_fence_belongs_to_the_latest_attempt_of_one_run(empty: Twins) -> None:
    assert empty.fence.held_by() is None
    assert empty.fence.take(FenceHolder(RUN, 1)) is False
    assert empty.fence.take(FenceHolder(RUN, 1)) is True
    assert empty.fence.take(FenceHolder(OTHER)) is BusyError
    assert empty.fence.release(FenceHolder(OTHER)) is BusyError
    assert empty.fence.take(FenceHolder(RUN, 0)) is InterruptedRun
    assert empty.fence.take(FenceHolder(RUN, 2)) is True
    assert empty.fence.release(FenceHolder(RUN, 1)) is None
    assert empty.fence.held_by() == RUN
    assert empty.fence.release(FenceHolder(RUN, 2)) is None
    assert empty.fence.held_by() is None
    assert empty.fence.release(FenceHolder(OTHER)) is None


@pytest.mark.parametrize(("run", "attempt", "error"), [(OTHER, 1, BusyError), (RUN, 0, InterruptedRun)])
def test_each_change_needs_the_fence(member: Twins, run: str, attempt: int, error: type) -> None:
    member.fence.take(FenceHolder(RUN, 1))
    assert member.new_server.configure(member.new_files, FenceHolder(run, attempt)) is error
    assert member.files.replace({"jvm_flags": ""}, FenceHolder(run, attempt)) is error
    assert member.files.check_replaceable({"jvm_flags": ""}, FenceHolder(run, attempt)) is error
    assert member.files.edit_zoo_cfg({"tickTime": "1"}, FenceHolder(run, attempt)) is error
    assert member.files.rewrite_dynamic_file(member.dynamic_file, "", FenceHolder(run, attempt)) is error
    assert member.files.add_dynamic_file(CONFIG, FenceHolder(run, attempt)) is error
    assert member.files.put_back(FenceHolder(run, attempt)) is error
    assert member.files.drop_replaced(FenceHolder(run, attempt)) is error
    assert member.releases.switch("3.9.5", FenceHolder(run, attempt)) is error


def test_a_new_server_gets_files_only_without_data(empty: Twins) -> None:
    assert empty.data.has_folders() is False
    assert empty.new_server.configure(empty.new_files, FenceHolder(RUN)) is InterruptedRun
    empty.fence.take(FenceHolder(RUN))
    assert empty.new_server.configure({"../zoo.cfg": ""}, FenceHolder(RUN)) is BadInput
    assert empty.new_server.configure(empty.new_files, FenceHolder(RUN)) is None
    assert empty.new_server.configure({**empty.new_files, "jvm_flags": b"-Da=b\n"}, FenceHolder(RUN)) is None
    assert (empty.data.has_folders(), empty.data.has_content()) == (True, False)
    empty.give_data()
    assert empty.data.has_content() is True
    assert empty.new_server.configure(empty.new_files, FenceHolder(RUN)) is NotHealthyError


def test_put_back_restores_the_first_files_but_keeps_the_member_list(member: Twins) -> None:
    assert member.files.replace({"myid": "2\n"}, FenceHolder(RUN)) is BadInput
    assert member.files.has_replaced(RUN) is False
    for tick in ("1000", "3000"):
        member.files.replace(
            {"zoo.cfg": member.zoo_cfg.replace("Time=2000", f"Time={tick}"), "jvm_flags": tick}, FenceHolder(RUN)
        )
    assert (member.files.has_replaced(RUN), member.files.has_replaced(OTHER)) == (True, False)
    newer = member.files.add_dynamic_file(CONFIG, FenceHolder(RUN))
    member.write(member.entry.zoo_cfg, member.files.read_zoo_cfg().replace(member.dynamic_file, newer))

    assert member.files.put_back(FenceHolder(RUN)) is True
    assert member.files.read_zoo_cfg() == member.zoo_cfg.replace(member.dynamic_file, newer)
    assert member.files.put_back(FenceHolder(RUN)) is False


def test_put_back_keeps_a_file_whose_list_has_become_dynamic(member: Twins) -> None:
    member.write(member.entry.zoo_cfg, f"tickTime=2000\n{LINE}")
    assert member.files.edit_zoo_cfg({"dynamicConfigFile": member.dynamic_file}, FenceHolder(RUN)) is True
    assert member.files.put_back(FenceHolder(RUN), running=True) is True
    assert "server.1" not in member.files.read_zoo_cfg()


def test_an_edit_is_made_once_and_stays_after_the_former_file_is_dropped(member: Twins) -> None:
    assert member.files.edit_zoo_cfg({"tickTime": "2000"}, FenceHolder(RUN)) is False
    assert member.files.has_replaced(RUN) is False
    assert member.files.edit_zoo_cfg({"tickTime": "500", "syncLimit": "7"}, FenceHolder(RUN)) is True
    assert member.files.edit_zoo_cfg({"syncLimit": "7"}, FenceHolder(RUN)) is False
    member.files.drop_replaced(FenceHolder(RUN))
    assert member.files.put_back(FenceHolder(RUN)) is False
    assert "syncLimit=7" in member.files.read_zoo_cfg()


def test_files_of_a_host_without_a_server_cannot_be_changed(empty: Twins) -> None:
    empty.fence.take(FenceHolder(RUN))
    assert empty.files.read_zoo_cfg() is NotHealthyError
    assert empty.files.check_replaceable({"zoo.cfg": ""}, FenceHolder(RUN)) is NotHealthyError
    assert empty.files.replace({"zoo.cfg": ""}, FenceHolder(RUN)) is NotHealthyError
    assert empty.files.add_dynamic_file(CONFIG, FenceHolder(RUN)) is NotHealthyError
    assert empty.files.newest_dynamic_file() is None
    assert empty.data.logged_transaction() is None


def test_dynamic_files_are_beside_zoo_cfg(member: Twins) -> None:
    assert member.files.rewrite_dynamic_file("zoo.cfg.dynamic", LINE, FenceHolder(RUN)) is BadInput
    assert member.files.rewrite_dynamic_file(f"{member.entry.data_dir}/myid", LINE, FenceHolder(RUN)) is NotHealthyError
    assert member.files.rewrite_dynamic_file(f"{member.dynamic_file}.5", LINE, FenceHolder(RUN)) is NotHealthyError
    assert (
        member.files.rewrite_dynamic_file(member.dynamic_file, LINE.replace("2181", "2182"), FenceHolder(RUN)) is None
    )
    assert member.files.newest_dynamic_file() is None
    path = member.files.add_dynamic_file(CONFIG, FenceHolder(RUN))
    member.write(f"{member.dynamic_file}.ff", "")
    member.write(f"{member.dynamic_file}.next", f"{LINE}version=200000000\n")
    assert member.files.newest_dynamic_file()[0] == path


def test_set_aside_can_be_repeated_and_overwrites_nothing(member: Twins) -> None:
    member.give_data()
    assert member.data.set_aside("../up") is BadInput
    for _ in range(2):
        assert member.data.set_aside("retired-1") == f"{member.entry.data_dir}.retired-1"
    assert (member.data.has_folders(), member.data.has_content()) == (False, False)
    member.new_server.configure(member.new_files, FenceHolder(RUN))
    assert member.data.set_aside("retired-1") is NotHealthyError
    assert member.data.set_aside("retired-2") == f"{member.entry.data_dir}.retired-2"


def test_a_mark_changes_only_when_the_data_is_wiped(member: Twins) -> None:
    first = member.data.mark_disk()
    member.give_data()
    assert [member.data.mark_disk(), member.data.mark_disk()] == [first, first]
    member.wipe_data()
    assert member.data.has_content() is False
    assert member.data.mark_disk() != first


def test_a_disabled_server_does_not_start(member: Twins) -> None:
    member.service.disable()
    assert member.service.start() is NotHealthyError
    assert member.service.is_active() is False


def test_only_the_newest_complete_backups_are_kept(member: Twins) -> None:
    names = [f"20260101T00000{number}Z-run{number}" for number in range(4)]
    about = BackupInfo("main", "zk1", 1, "3.9.5", 0.0, "the test", RUN, "1.0")

    def states() -> Any:
        return member.call(lambda host: [(one.name, one.state) for one in backups.list_backups(host)])

    assert member.call(lambda host: backups.seal(host, names[0], about)) is NotHealthyError
    assert member.call(lambda host: backups.copy(host, names[0], RUN, data=True)) is UnusableDataError
    for name in names:
        assert member.call(lambda host, name=name: backups.copy(host, name, RUN, data=False).zxid) == 0
    for name in names[:3]:
        member.call(lambda host, name=name: backups.seal(host, name, about).number)
    assert states() == [(names[3], "partial"), (names[2], "whole"), (names[1], "whole")]
    for name in names[2:]:
        member.call(lambda host, name=name: backups.drop(host, name))
    assert states() == [(names[2], "whole"), (names[1], "whole")]
    assert member.call(lambda host: backups.file_of(host, names[2], "config/zoo.cfg")) == member.zoo_cfg.encode()
    assert member.call(lambda host: BackupCopy.made_on(host, names[2]).restore(0)) is NotHealthyError
