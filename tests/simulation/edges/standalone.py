"""The protocol `Standalone` on a simulated machine, as `remote/server/standalone.py` does it."""

from __future__ import annotations

from tests.simulation.edges.host_connection import HostConnection
from tests.simulation.edges.host_files import read_zoo_cfg
from tests.simulation.edges.host_state import check_fence, open_ports
from tests.simulation.process import Process
from tests.simulation.world.machine import Machine
from tests.simulation.world.server_files import next_path
from zkprov.hosts.transport import FenceHolder
from zkprov.model.config.zoo_cfg import scan_zoo_cfg
from zkprov.model.host.standalone import QuorumPorts
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.server.repair_files import DYNAMIC_FILE
from zkprov.remote.server.server_files import POINTER


class SimulatedStandalone:
    def __init__(self, process: Process, host: InventoryHost) -> None:
        self._host = host
        self._connection = HostConnection(process, host.name)

    def try_ports(self, *, on_all: bool) -> QuorumPorts:
        return self._connection.read(_try_ports, self._host, on_all)

    def write_myid(self, server: int, run: str, attempt: int) -> None:
        self._connection.act("write-myid", _write_myid, FenceHolder(run, attempt), server)

    def restore_myid(self, server: int, run: str, attempt: int) -> None:
        self._connection.act("restore-myid", _restore_myid, FenceHolder(run, attempt), server)

    def forget_dynamic_config(self, run: str, attempt: int) -> None:
        self._connection.act("forget-dynamic-config", _forget_dynamic_config, FenceHolder(run, attempt))


def _try_ports(machine: Machine, host: InventoryHost, on_all: bool) -> QuorumPorts:
    if not on_all and not machine.has_address(host.address):
        return QuorumPorts(problem="no network interface there has it")
    taken = tuple(port for port in (host.quorum_port, host.election_port) if port in open_ports(machine))
    return QuorumPorts(host.address, taken)


def _write_myid(machine: Machine, holder: FenceHolder, server: int) -> None:
    check_fence(machine, holder)
    files = machine.files
    path = f"{machine.host.data_dir}/myid"
    if files.get(path, "").strip() == str(server):
        return
    if path in files:
        files[f"{path}.before-{holder.run}"] = files[path]
    files[path] = f"{server}\n"


def _restore_myid(machine: Machine, holder: FenceHolder, server: int) -> None:
    check_fence(machine, holder)
    files = machine.files
    path = f"{machine.host.data_dir}/myid"
    former = files.pop(f"{path}.before-{holder.run}", None)
    if former is not None:
        files[path] = former
    elif files.get(path, "").strip() == str(server):
        del files[path]


def _forget_dynamic_config(machine: Machine, holder: FenceHolder) -> None:
    check_fence(machine, holder)
    path = machine.host.zoo_cfg
    text = read_zoo_cfg(machine)
    named = scan_zoo_cfg(text, path).dynamic_config_file or ""
    machine.files[path] = POINTER.sub(b"", text.encode()).decode()
    machine.files.pop(next_path(machine), None)
    if DYNAMIC_FILE.fullmatch(named):
        machine.files.pop(named, None)
