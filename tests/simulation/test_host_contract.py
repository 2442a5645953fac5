"""The same calls on a simulated host and on a `LocalHost` give the same results, errors, files and facts of the disk."""

from __future__ import annotations

import re
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.simulation.edges.disk import read_disk
from tests.simulation.edges.host import SimulatedHost
from tests.simulation.process import Process
from tests.simulation.world.machine import Data, Machine
from tests.simulation.world.unit import control_dir
from tests.simulation.world.world import World
from zkprov.hosts import backups
from zkprov.hosts.host import Host
from zkprov.hosts.local.host import LocalHost
from zkprov.model.config.dynamic_config import parse_members
from zkprov.model.errors import BadInput, BusyError, InterruptedRun, NotHealthyError, ZkprovError
from zkprov.model.host import disk_mark
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.repair.backup import BackupInfo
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
        self.files = {"zoo.cfg": self.zoo_cfg, "zoo.cfg.dynamic": LINE, "myid": "1\n", "initialize": ""}

    def __getattr__(self, method: str) -> Callable[..., Any]:
        return lambda *arguments, **named: self.call(lambda host: getattr(host, method)(*arguments, **named))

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


def _result_of(act: Callable[[Host], Any], host: Host) -> tuple[Any, Any]:
    try:
        return act(host), None
    except ZkprovError as error:
        return None, (type(error), error.problem, error.remedy)


def _essence(fact: Any) -> tuple[Any, ...]:
    """What does not depend on a process, a file system or the content of the data."""
    fields = ("my_id", "settings", "acting", "next", "has_data", "initialize", "disk_id", "data_marked", "wiped")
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
    empty.fence(RUN)
    empty.configure(empty.files, RUN)
    return empty


def test_a_fence_belongs_to_the_latest_attempt_of_one_run(empty: Twins) -> None:
    assert empty.fenced_by() is None
    assert empty.fence(RUN, 1) is False
    assert empty.fence(RUN, 1) is True
    assert empty.fence(OTHER) is BusyError
    assert empty.unfence(OTHER) is BusyError
    assert empty.fence(RUN, 0) is InterruptedRun
    assert empty.fence(RUN, 2) is True
    assert empty.unfence(RUN, 1) is None
    assert empty.fenced_by() == RUN
    assert empty.unfence(RUN, 2) is None
    assert empty.fenced_by() is None
    assert empty.unfence(OTHER) is None


@pytest.mark.parametrize(("run", "attempt", "error"), [(OTHER, 1, BusyError), (RUN, 0, InterruptedRun)])
def test_each_change_needs_the_fence(member: Twins, run: str, attempt: int, error: type) -> None:
    member.fence(RUN, 1)
    assert member.configure(member.files, run, attempt) is error
    assert member.replace_files({"jvm_flags": ""}, run, attempt) is error
    assert member.check_files({"jvm_flags": ""}, run, attempt) is error
    assert member.edit_zoo_cfg({"tickTime": "1"}, run, attempt) is error
    assert member.write_list(member.dynamic_file, "", run, attempt) is error
    assert member.write_dynamic_file(CONFIG, run, attempt) is error
    assert member.put_back(run, attempt) is error
    assert member.drop_replaced_files(run, attempt) is error
    assert member.switch("3.9.5", run, attempt) is error


def test_a_new_server_gets_files_only_without_data(empty: Twins) -> None:
    assert empty.exists() is False
    assert empty.configure(empty.files, RUN) is InterruptedRun
    empty.fence(RUN)
    assert empty.configure({"../zoo.cfg": ""}, RUN) is BadInput
    assert empty.configure(empty.files, RUN) is None
    assert empty.configure({**empty.files, "jvm_flags": b"-Da=b\n"}, RUN) is None
    assert (empty.exists(), empty.has_data()) == (True, False)
    empty.give_data()
    assert empty.has_data() is True
    assert empty.configure(empty.files, RUN) is NotHealthyError


def test_put_back_restores_the_first_files_but_keeps_the_member_list(member: Twins) -> None:
    assert member.replace_files({"myid": "2\n"}, RUN) is BadInput
    assert member.has_replaced_files(RUN) is False
    for tick in ("1000", "3000"):
        member.replace_files({"zoo.cfg": member.zoo_cfg.replace("Time=2000", f"Time={tick}"), "jvm_flags": tick}, RUN)
    assert (member.has_replaced_files(RUN), member.has_replaced_files(OTHER)) == (True, False)
    newer = member.write_dynamic_file(CONFIG, RUN)
    member.write(member.entry.zoo_cfg, member.read_zoo_cfg().replace(member.dynamic_file, newer))

    assert member.put_back(RUN) is True
    assert member.read_zoo_cfg() == member.zoo_cfg.replace(member.dynamic_file, newer)
    assert member.put_back(RUN) is False


def test_put_back_keeps_a_file_whose_list_has_become_dynamic(member: Twins) -> None:
    member.write(member.entry.zoo_cfg, f"tickTime=2000\n{LINE}")
    assert member.edit_zoo_cfg({"dynamicConfigFile": member.dynamic_file}, RUN) is True
    assert member.put_back(RUN, running=True) is True
    assert "server.1" not in member.read_zoo_cfg()


def test_an_edit_is_made_once_and_stays_after_the_former_file_is_dropped(member: Twins) -> None:
    assert member.edit_zoo_cfg({"tickTime": "2000"}, RUN) is False
    assert member.has_replaced_files(RUN) is False
    assert member.edit_zoo_cfg({"tickTime": "500", "syncLimit": "7"}, RUN) is True
    assert member.edit_zoo_cfg({"syncLimit": "7"}, RUN) is False
    member.drop_replaced_files(RUN)
    assert member.put_back(RUN) is False
    assert "syncLimit=7" in member.read_zoo_cfg()


def test_files_of_a_host_without_a_server_cannot_be_changed(empty: Twins) -> None:
    empty.fence(RUN)
    assert empty.read_zoo_cfg() is NotHealthyError
    assert empty.check_files({"zoo.cfg": ""}, RUN) is NotHealthyError
    assert empty.replace_files({"zoo.cfg": ""}, RUN) is NotHealthyError
    assert empty.write_dynamic_file(CONFIG, RUN) is NotHealthyError
    assert empty.newest_dynamic_file() is None
    assert empty.logged_transaction() is None


def test_dynamic_files_are_beside_zoo_cfg(member: Twins) -> None:
    assert member.write_list("zoo.cfg.dynamic", LINE, RUN) is BadInput
    assert member.write_list(f"{member.entry.data_dir}/myid", LINE, RUN) is NotHealthyError
    assert member.write_list(f"{member.dynamic_file}.5", LINE, RUN) is NotHealthyError
    assert member.write_list(member.dynamic_file, LINE.replace("2181", "2182"), RUN) is None
    assert member.newest_dynamic_file() is None
    path = member.write_dynamic_file(CONFIG, RUN)
    member.write(f"{member.dynamic_file}.ff", "")
    member.write(f"{member.dynamic_file}.next", f"{LINE}version=200000000\n")
    assert member.newest_dynamic_file()[0] == path


def test_set_aside_can_be_repeated_and_overwrites_nothing(member: Twins) -> None:
    member.give_data()
    assert member.set_aside("../up") is BadInput
    for _ in range(2):
        assert member.set_aside("retired-1") == f"{member.entry.data_dir}.retired-1"
    assert (member.exists(), member.has_data()) == (False, False)
    member.configure(member.files, RUN)
    assert member.set_aside("retired-1") is NotHealthyError
    assert member.set_aside("retired-2") == f"{member.entry.data_dir}.retired-2"


def test_a_mark_changes_only_when_the_data_is_wiped(member: Twins) -> None:
    first = member.mark_disk()
    member.give_data()
    assert [member.mark_disk(), member.mark_disk()] == [first, first]
    member.wipe_data()
    assert member.has_data() is False
    assert member.mark_disk() != first


def test_a_disabled_server_does_not_start(member: Twins) -> None:
    member.disable()
    assert member.start() is NotHealthyError
    assert member.is_active() is False


def test_only_the_newest_complete_backups_are_kept(member: Twins) -> None:
    names = [f"20260101T00000{number}Z-run{number}" for number in range(4)]
    about = BackupInfo("main", "zk1", 1, "3.9.5", 0.0, "the test", RUN, "1.0")

    def states() -> Any:
        return member.call(lambda host: [(one.name, one.state) for one in backups.list_backups(host)])

    assert member.call(lambda host: backups.seal(host, names[0], about)) is NotHealthyError
    assert member.call(lambda host: backups.copy(host, names[0], RUN, data=True)) is NotHealthyError
    for name in names:
        assert member.call(lambda host, name=name: backups.copy(host, name, RUN, data=False).zxid) == 0
    for name in names[:3]:
        member.call(lambda host, name=name: backups.seal(host, name, about).number)
    assert states() == [(names[3], "partial"), (names[2], "whole"), (names[1], "whole")]
    for name in names[2:]:
        member.call(lambda host, name=name: backups.drop(host, name))
    assert states() == [(names[2], "whole"), (names[1], "whole")]
    assert member.call(lambda host: backups.file_of(host, names[2], "config/zoo.cfg")) == member.zoo_cfg.encode()
    assert member.call(lambda host: backups.restore(host, names[2])) is NotHealthyError
