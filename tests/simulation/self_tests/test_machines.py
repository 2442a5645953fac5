"""Simulated hosts with running servers, which the contract with `LocalHost` leaves out."""

from __future__ import annotations

import copy
import inspect

import pytest

from tests.simulation.edges import host_software
from tests.simulation.edges.disk import read_disk
from tests.simulation.edges.host import SimulatedHost
from tests.simulation.edges.machines import SimulatedMachines
from tests.simulation.support.process import Killed, Process
from tests.simulation.world import faults
from tests.simulation.world.build import add_spare, healthy
from tests.simulation.world.unit import unit_path
from tests.simulation.world.world import REBOOT_S, World
from zkprov.ensemble.machines.protocol import Machines
from zkprov.hosts import backups, data_copy
from zkprov.hosts.backup_copies import BackupCopy
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.hosts.transport import FenceHolder
from zkprov.model.config.secrets import Seal
from zkprov.model.errors import InterruptedRun, NotHealthyError, NotSwitchable, UnreachableError
from zkprov.model.host.backup import BackupInfo
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.start_facts import StartChange
from zkprov.model.survey.facts import FactOutcome

RUN = "aaaaaa"


@pytest.fixture
def world() -> World:
    return healthy(3)


def fenced(world: World, name: str = "zk1", attempt: int = 0) -> SimulatedHost:
    host = SimulatedHost(Process(world), world.machines[name].host)
    host.fence.take(FenceHolder(RUN, attempt))
    return host


def disk_of(world: World, name: str = "zk1") -> Disk:
    disk = read_disk(world, world.machines[name].host).value
    assert disk is not None
    return disk


@pytest.mark.parametrize(("protocol", "simulated"), [(Host, SimulatedHost), (Machines, SimulatedMachines)])
def test_each_method_has_the_parameters_of_its_protocol(protocol: type, simulated: type) -> None:
    for name, method in inspect.getmembers(protocol, inspect.isfunction):
        if not name.startswith("_"):
            assert inspect.signature(getattr(simulated, name)).parameters == inspect.signature(method).parameters


@pytest.mark.parametrize(("point", "runs"), [("before stop zk1", True), ("after stop zk1", False)])
def test_a_killed_process_does_nothing_more(world: World, point: str, runs: bool) -> None:
    process = Process(world)
    process.watchers.append(lambda name: name == point and process.kill())
    host = SimulatedHost(process, world.machines["zk1"].host)
    for call in (lambda: host.service.stop(STOP_S), host.service.start, host.service.is_active):
        with pytest.raises(Killed):
            call()
    assert disk_of(world).active is runs


def test_an_unreachable_host_costs_time_and_is_not_changed(world: World) -> None:
    host = fenced(world)
    began = world.now
    faults.cut_off(world, world.machines["zk1"])
    with pytest.raises(UnreachableError):
        host.service.stop(STOP_S)
    assert world.now > began + 1
    assert world.machines["zk1"].server is not None
    assert read_disk(world, host.host).outcome is FactOutcome.TIMEOUT


def test_an_attempt_that_lost_the_fence_neither_stops_nor_starts(world: World) -> None:
    earlier = fenced(world)
    fenced(world, attempt=1)
    for call in (lambda: earlier.service.stop(STOP_S), earlier.service.start, lambda: earlier.service.restart(STOP_S)):
        with pytest.raises(InterruptedRun):
            call()


def test_the_files_of_a_running_server_are_not_replaced(world: World) -> None:
    host = fenced(world)
    calls = (
        lambda: host.files.replace({}, FenceHolder(RUN)),
        lambda: host.data.set_aside("x"),
        lambda: host.releases.switch("3.9.5", FenceHolder(RUN)),
    )
    for call in calls:
        with pytest.raises(NotHealthyError, match="a server is running here"):
            call()


def test_the_disk_follows_edits_stops_and_wipes(world: World) -> None:
    host = fenced(world)
    disk = disk_of(world)
    assert (disk.my_id, disk.active, disk.written_by_server, disk.problems) == (1, True, True, ())
    assert [peer.address for peer in disk.peers] == ["192.0.2.3"]
    assert disk.history.last is None

    mark = host.data.mark_disk()
    host.files.edit_zoo_cfg({"syncLimit": "7"}, FenceHolder(RUN))
    disk = disk_of(world)
    assert (disk.settings["syncLimit"], disk.written_since, disk.written_by_server) == ("7", True, False)
    assert (disk.disk_id, disk.data_marked) == (mark, True)

    host.service.stop(STOP_S)
    last = host.data.logged_transaction()
    assert (disk_of(world).active, disk_of(world).history.last) == (False, last[0])
    assert fenced(world, "zk2").data.logged_transaction(last[0]) == last
    assert fenced(healthy(3, seed=1)).data.logged_transaction(last[0] - 1000)[1] != last[1]

    faults.wipe(world, world.machines["zk1"])
    assert (disk_of(world).has_data, disk_of(world).disk_id) == (False, "")


def test_a_spare_is_empty_and_starts_only_after_its_installation(world: World) -> None:
    entry = add_spare(world, 4).host
    assert read_disk(world, entry).outcome is FactOutcome.ABSENT
    host = fenced(world, "zk4")
    machines = SimulatedMachines(Process(world))
    with pytest.raises(NotHealthyError, match="no unit"):
        host.service.start()
    host.new_server.install()
    there = machines.installed([entry], Seal(b"0" * 32))["zk4"].value
    assert (there.current, there.unit.path) == (entry.release, unit_path(entry))
    host.new_server.configure_and_start({"zoo.cfg": "dynamicConfigFile=/missing\n"}, FenceHolder(RUN))
    assert not host.service.is_active()
    assert "/missing" in machines.first_failure(entry, 10).said


def test_a_switched_release_runs_after_the_next_start(world: World) -> None:
    host = fenced(world)
    machine = world.machines["zk1"]
    host.releases.install("3.8.6", FenceHolder(RUN))
    assert (host.releases.installed(), host.releases.current()) == (("3.8.6", "3.9.5"), "3.9.5")
    assert not host_software.next_start(machine, StartChange("3.8.6")).same_jar
    host.service.stop(STOP_S)
    host.releases.switch("3.8.6", FenceHolder(RUN))
    host.service.start()
    assert machine.server.release == "3.8.6"


def test_a_foreign_unit_switches_releases_only_with_the_drop_in(world: World) -> None:
    host = fenced(world)
    machine = world.machines["zk1"]
    machine.files[unit_path(machine.host)] = "[Service]\nExecStart=/usr/share/zookeeper/bin/zkServer.sh\n"
    with pytest.raises(NotSwitchable):
        host.releases.current()
    host.releases.install("3.8.6", FenceHolder(RUN), any_unit=True)
    host.layout.note("3.9.5", FenceHolder(RUN))
    host.service.stop(STOP_S)
    host.layout.take("3.8.6", FenceHolder(RUN))
    host.service.start()
    host.layout.confirm(FenceHolder(RUN))
    assert host.layout.read().suits

    live = machine.server.config
    host.service.stop(STOP_S)
    host.layout.leave(live, FenceHolder(RUN))
    assert (host.layout.read().switches, machine.release) == (False, "3.9.5")


def test_a_reboot_happens_once_and_only_in_its_own_world(world: World) -> None:
    host = fenced(world)
    before = host.machine.boot().boot
    assert host.machine.note_reboot(1, FenceHolder(RUN, 0))
    host.machine.reboot(before, 60)
    copy.deepcopy(world).advance(REBOOT_S + 5)
    assert host.machine.boot().boot == before

    world.advance(REBOOT_S + 5)
    assert host.machine.boot().was_rebooted(RUN, 1)
    assert host.service.is_active()
    assert not host.machine.note_reboot(1, FenceHolder(RUN, 0))


def test_a_backup_restores_the_data_of_its_time(world: World) -> None:
    host = fenced(world)
    name = "20260101T000000Z-aaaaaa"
    saved = backups.copy(host, name, RUN, data=True)
    backups.seal(host, name, BackupInfo("main", "zk1", 1, "3.9.5", world.now, "the test", RUN, "1.0"))
    world.advance(10)
    assert backups.history(host).zxid > saved.zxid

    host.service.stop(STOP_S)
    assert data_copy.files_on(host, host.data.set_aside("old"))
    BackupCopy.made_on(host, name).restore(0)
    assert backups.read_data_extent(host).zxid == saved.zxid


def test_a_partition_shows_in_the_reachability(world: World) -> None:
    faults.partition(world, [world.machines["zk2"]])
    ports = [("192.0.2.2", 3888), ("192.0.2.3", 3888), ("192.0.2.3", 1)]
    asked = [(world.machines["zk1"].host, ports)]
    (reach,) = SimulatedMachines(Process(world)).reachability(asked, ["192.0.2.3", "nowhere"])
    assert list(reach.ports.values()) == ["no answer", "open", "refused"]
    assert (list(reach.names), list(reach.unresolved)) == (["192.0.2.3"], ["nowhere"])


def test_the_data_of_running_members_is_older_than_the_last_write_of_a_crashed_one(world: World) -> None:
    """Otherwise zkprov reports that the others have started again without its data."""
    faults.crash(world, world.machines["zk1"])
    world.advance(30)
    crashed = disk_of(world).history
    leader = disk_of(world, "zk3").history
    assert leader.oldest_s < crashed.newest_s < leader.newest_s


def test_each_epoch_has_a_log(world: World) -> None:
    faults.bounce(world, world.machines["zk3"])
    world.advance(30)
    assert disk_of(world).history.logs == (0x100000001, 0x200000001)
