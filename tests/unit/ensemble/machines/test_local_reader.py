"""Surveys read the disks of local hosts, and share the expensive lists of processes and connections."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.support.host_readers import real_machines
from zkprov.ensemble.machines import local_reader
from zkprov.hosts.local import processes
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import ServerProcess
from zkprov.hosts.transport import FenceHolder
from zkprov.model.host.disk_facts import Peer
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.process import tcp_peers


def host(folder: Path, number: int, quorum_port: int) -> InventoryHost:
    config = folder / f"zk{number}"
    config.mkdir()
    (config / "zoo.cfg").write_text(f"dataDir={config}\nclientPort=2181\n")
    return InventoryHost(
        name=f"zk{number}", address="127.0.0.1", id=number, connection="local", config_dir=str(config),
        data_dir=str(config), data_log_dir=str(config), quorum_port=quorum_port, election_port=quorum_port + 1,
    )  # fmt: skip


@pytest.fixture
def machine(monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """What runs and is connected, and how often each was gone through; time stands still but for `now`."""
    here: dict[str, Any] = {"servers": [], "sockets": set(), "walks": 0, "reads": 0, "now": 100.0}

    def running() -> Any:
        here["walks"] += 1
        return iter(here["servers"])

    def established(own: list[int]) -> Any:
        here["reads"] += 1
        return {s for s in here["sockets"] if s[1] in own or s[3] in own}

    monkeypatch.setattr(processes, "running_servers", running)
    monkeypatch.setattr(local_reader, "java_started_at", lambda _pid, _ticks: 0.0)
    monkeypatch.setattr(tcp_peers, "established", established)
    monkeypatch.setattr(local_reader.time, "monotonic", lambda: here["now"])
    return here


def test_processes_are_listed_once_per_survey_and_connections_once_per_second(
    tmp_path: Path, machine: dict[str, Any]
) -> None:
    hosts = [host(tmp_path, n, 3000 + 10 * n) for n in (1, 2, 3)]
    machine["servers"] = [ServerProcess(n, 1, f"{h.config_dir}/zoo.cfg") for n, h in enumerate(hosts[:2], 1)]
    machine["sockets"] = {("10.0.0.1", 3011, "10.0.0.9", 50000), ("10.0.0.1", 41000, "10.0.0.8", 3020)}
    disks = real_machines(*hosts)

    def look() -> list[Any]:
        taken = disks.disk_reader()
        return [taken(h).value for h in hosts]

    first = look()
    assert [d.active for d in first] == [True, True, False]
    assert first[0].peers == (Peer("10.0.0.9", 0),) and first[2].peers == ()
    assert machine["walks"] == 1 and machine["reads"] == 1
    machine["servers"].pop()
    assert [d.active for d in look()] == [True, False, False]  # what runs is as old as the look
    assert machine["walks"] == 2 and machine["reads"] == 1
    machine["sockets"] = set()
    machine["now"] += 1.0
    assert look()[0].peers == () and machine["reads"] == 2


def test_the_peers_of_a_server_with_changed_ports_are_found(tmp_path: Path, machine: dict[str, Any]) -> None:
    one = host(tmp_path, 1, 3010)
    machine["servers"] = [ServerProcess(1, 1, f"{one.config_dir}/zoo.cfg")]
    machine["sockets"] = {("10.0.0.1", 7001, "10.0.0.9", 50000)}
    disks = real_machines(one)
    found = disks.disk_reader()(one).value
    assert found is not None and found.peers == ()
    import msgspec

    moved = msgspec.structs.replace(one, quorum_port=7000, election_port=7001)
    found = disks.disk_reader()(moved).value
    assert found is not None and found.peers == (Peer("10.0.0.9", 0),)


def test_a_server_on_a_file_with_another_name_is_reported_with_that_file(
    tmp_path: Path, machine: dict[str, Any]
) -> None:
    """Kafka's is zookeeper.properties."""
    one = host(tmp_path, 1, 3010)
    kafkas = Path(one.config_dir) / "zookeeper.properties"
    (Path(one.config_dir) / "zoo.cfg").rename(kafkas)
    (Path(one.config_dir) / "myid").write_text("1\n")
    machine["servers"] = [ServerProcess(7, 1, str(kafkas))]
    found = real_machines(one).disk_reader()(one).value
    assert found is not None and str(kafkas) in found.server_elsewhere


def test_reads_the_run_in_the_fence(machine: dict[str, Any], tmp_path: Path) -> None:
    fenced = host(tmp_path, 1, 2888)
    free = host(tmp_path, 2, 2890)
    LocalHost(fenced).fence.take(FenceHolder("4f1c00", 2))
    look = real_machines(fenced, free).disk_reader()
    disks = [look(one).value for one in (fenced, free)]
    assert [disk.fence for disk in disks if disk] == ["4f1c00", ""]
