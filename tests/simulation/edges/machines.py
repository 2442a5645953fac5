"""The protocol `Machines` in a simulated world.

All hosts are reached over SSH. The operator has no files of their own, and their archives are never read.
"""

from __future__ import annotations

import socket
from collections.abc import Callable, Sequence, Set
from ipaddress import ip_address
from pathlib import Path
from typing import NoReturn, TypeVar

from msgspec.structs import replace

from tests.simulation.edges import host_software, pods
from tests.simulation.edges.container_host import container_host
from tests.simulation.edges.disk import MemoryFiles, read_disk
from tests.simulation.edges.host import SimulatedHost
from tests.simulation.edges.host_connection import CONNECT_S, NO_ANSWER, PROGRAM_S, HostConnection, answering_machine
from tests.simulation.edges.host_state import open_ports
from tests.simulation.edges.withheld import in_survey, program_error
from tests.simulation.support.process import Process
from tests.simulation.world.machine import Machine
from tests.simulation.world.withholding import Way
from zkprov.ensemble.machines.protocol import DiskReader, PlaySettings, PortsToTry
from zkprov.hosts.host import Host
from zkprov.hosts.own_files import own_files_digest
from zkprov.hosts.ssh.events import HookPlay
from zkprov.model.cluster.server import HostPort
from zkprov.model.config.secrets import Seal
from zkprov.model.host.boot import Boot
from zkprov.model.host.capacity import HostCapacity
from zkprov.model.host.certificates import Stores
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.installed import Installed
from zkprov.model.host.jvm import Jvm
from zkprov.model.host.links import Attempt, LinkOutcome, LinkReport, LinkTest, ListenerReport, ListenerState, PortKind
from zkprov.model.host.logins import LoginFiles
from zkprov.model.host.server_failure import ServerFailure
from zkprov.model.host.server_state import ProcessState, ServerState, ServiceState
from zkprov.model.host.start_facts import StartChange, StartFacts
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.login_names import jaas_path
from zkprov.model.survey.facts import Fact, FactOutcome, Reach
from zkprov.observe.host.key_stores import inventory_stores, unread_stores
from zkprov.observe.host.reader import NEXT_START
from zkprov.observe.host.server_setup import Wanted

T = TypeVar("T")


class SimulatedMachines:
    last_opened = (0.0, 0.0)

    def __init__(self, process: Process) -> None:
        self._process = process
        self._world = process.world

    @property
    def connections(self) -> NoReturn:
        raise NotImplementedError("`ClientPorts` simulates the tunnels")

    def was_tried_in_vain(self, host: InventoryHost) -> bool:
        return answering_machine(self._world, host.name) is None

    def expect_changes(self) -> None:
        """There are no workers."""

    def close(self) -> None:
        """There are no connections."""

    def _answering(self, question: str, name: str) -> Machine | None:
        """None if the machine does not answer, or if its answer to this question is withheld."""
        machine = answering_machine(self._world, name)
        return None if machine is None or program_error(self._process, question, name) else machine

    def _read_all(
        self, question: str, hosts: Sequence[InventoryHost], read: Callable[[Machine], T]
    ) -> dict[str, T | None]:
        """Reads these hosts at once. A host that does not answer gives None, and delays the result."""
        self._process.check_alive()
        machines = {host.name: self._answering(question, host.name) for host in hosts}
        found = {name: read(machine) if machine else None for name, machine in machines.items()}
        self._process.spend(PROGRAM_S if all(machines.values()) else CONNECT_S)
        return found

    def _read(self, question: str, host: InventoryHost, read: Callable[[Machine], T]) -> T | None:
        return self._read_all(question, [host], read)[host.name]

    # -- changes

    def host(self, host: InventoryHost, settings: PlaySettings) -> Host:
        if (statefulset := self._world.statefulset) and statefulset.evicts:
            return pods.pod_host(self._process, statefulset, host)
        if host.container:
            return container_host(self._process, host)
        return SimulatedHost(self._process, host)

    def has_hook(self, playbooks: Path | None, name: str) -> bool:
        return name in self._world.hooks

    def list_plays(self, settings: PlaySettings, hook: Path, host: str) -> Sequence[HookPlay]:
        """The simulation has no Ansible."""
        return ()

    def run_hooks(self, settings: PlaySettings, when: str, phase: str, host: str, run: str, limit_s: float) -> bool:
        return HostConnection(self._process, host).run_hook(f"{when}-{phase}")

    def check_pythons(self, hosts: Sequence[InventoryHost], settings: PlaySettings) -> dict[str, Fact[bool]]:
        """Each machine has a Python that is new enough."""
        self._process.check_alive()
        return {host.name: _fact(f"python@{host.name}", value=True) for host in hosts}

    # -- files and processes of hosts

    def disk_reader(self) -> DiskReader:
        return self._read_disk

    def _read_disk(self, host: InventoryHost) -> Fact[Disk]:
        self._process.check_alive()
        statefulset = self._world.statefulset
        fact = pods.read_pod(statefulset, host) if statefulset else read_disk(self._world, host)
        if answering_machine(self._world, host.name) is None:
            return fact
        return in_survey(fact, self._world.answers.ask("disk", host.name))

    def next_start(self, host: InventoryHost, playbooks: Path | None, change: StartChange) -> Fact[StartFacts]:
        """It takes no time, because it may be part of a survey."""
        self._process.check_alive()
        if self._world.statefulset:
            return Fact(NEXT_START, FactOutcome.OK, StartFacts(has_own_network=True))
        machine = answering_machine(self._world, host.name)
        if machine is None:
            return Fact(NEXT_START, FactOutcome.JUNK, detail=NO_ANSWER)
        if error := program_error(self._process, "next-start", host.name):
            return Fact(NEXT_START, FactOutcome(error.outcome), detail=error.problem)
        return Fact(NEXT_START, FactOutcome.OK, host_software.next_start(machine, change))

    def login_files(self, host: InventoryHost) -> LoginFiles:
        """No KDC is simulated, so only the JAAS file is needed."""
        path = jaas_path(host.flags)
        exists = self._read("logins", host, lambda machine: path in machine.files)
        if exists is None:
            return LoginFiles(unanswered=(f"the trial of its logins gave no result: {NO_ANSWER}",))
        return LoginFiles(files=(path,), unreadable=() if exists else (f"{path} does not exist",))

    def stores(self, host: InventoryHost) -> Stores:
        found = self._read("stores", host, lambda machine: inventory_stores(host, MemoryFiles(machine.files)))
        return unread_stores(host, NO_ANSWER) if found is None else found

    def installed(self, hosts: Sequence[InventoryHost], seal: Seal) -> dict[str, Fact[Installed]]:
        found = self._read_all("installed", hosts, lambda machine: host_software.installed(machine, seal))
        return {name: _fact(f"installed@{name}", value) for name, value in found.items()}

    def jvms(self, hosts: Sequence[InventoryHost]) -> dict[str, Fact[Jvm]]:
        found = self._read_all("jvm", hosts, host_software.jvm)
        return {name: _fact(f"jvm@{name}", value) for name, value in found.items()}

    def capacities(self, hosts: Sequence[InventoryHost]) -> dict[str, Fact[HostCapacity]]:
        found = self._read_all("capacity", hosts, host_software.capacity)
        return {name: _fact(f"capacity@{name}", value) for name, value in found.items()}

    def first_failure(self, host: InventoryHost, within_s: float) -> ServerFailure | None:
        said = self._read("log", host, lambda machine: machine.last_failure)
        return ServerFailure(said, is_recent=True) if said else None

    def server_state(self, host: InventoryHost) -> Fact[ServerState]:
        """It takes no time, because it may be part of a survey."""
        self._process.check_alive()
        machine = self._answering("log", host.name)
        return _fact(f"state@{host.name}", _state_of(machine) if machine else None)

    def setup(self, host: InventoryHost, wanted: Wanted) -> NoReturn:
        raise NotImplementedError("discover is not simulated")

    def reachability(self, asked: Sequence[PortsToTry], names: Sequence[str]) -> tuple[Reach, ...]:
        ports = {host.name: wanted for host, wanted in asked}
        hosts = [host for host, _ in asked]
        found = self._read_all("reachability", hosts, lambda machine: self._reach(machine, ports[machine.name], names))
        return tuple(reach or Reach(name, problem=f"{name}: {NO_ANSWER}") for name, reach in found.items())

    def _reach(self, machine: Machine, ports: Sequence[tuple[str, int]], names: Sequence[str]) -> Reach:
        addresses = self.addresses(names)
        return Reach(
            machine.name,
            names={name: tuple(found) for name, found in addresses.items() if found},
            unresolved={name: "Name or service not known" for name, found in addresses.items() if not found},
            ports={(address, port): self._try_port(machine, address, port) for address, port in ports},
            ahead_s=self._world.clocks_ahead_s.get(machine.name, 0.0),
        )

    def _try_port(self, machine: Machine, address: str, port: int) -> str:
        other = self._world.machine_at(address)
        if other is None or not self._world.are_connected(machine, other):
            return "no answer"
        return "open" if port in open_ports(other) else "refused"

    def try_links(self, tests: Sequence[LinkTest]) -> dict[str, LinkReport]:
        """It takes no time. The hosts that answer listen where their servers do not."""
        self._process.check_alive()
        machines = {test.host.name: answering_machine(self._world, test.host.name) for test in tests}
        listeners = {test.host.name: self._listener(test) for test in tests if machines[test.host.name]}
        in_time = {name for name, listener in listeners.items() if listener.state is ListenerState.LISTENED}
        listening = {test.host.name: test.listens for test in tests if test.host.name in in_time}

        def outcome(machine: Machine, attempt: Attempt) -> str:
            target = self._world.machine_at(attempt.at.host)
            if target is not None and target.quorum_port_closed and attempt.port is PortKind.QUORUM:
                return LinkOutcome.REFUSED if target.firewall_rejects else LinkOutcome.NO_ANSWER
            found = self._try_port(machine, attempt.at.host, attempt.at.port)
            return (
                LinkOutcome.OPEN
                if found == LinkOutcome.REFUSED and attempt.port in listening.get(attempt.target, ())
                else found
            )

        def report(test: LinkTest) -> LinkReport:
            machine = machines[test.host.name]
            if machine is None:
                return LinkReport(problem=NO_ANSWER)
            listener = listeners[machine.name]
            if error := program_error(self._process, "links", machine.name):
                return LinkReport(problem=error.problem, listener=listener)
            return LinkReport(tuple(outcome(machine, attempt) for attempt in test.attempts), listener=listener)

        return {test.host.name: report(test) for test in tests}

    def _listener(self, test: LinkTest) -> ListenerReport:
        """A late listener has ended before the attempts of the other hosts arrive."""
        way = self._world.answers.ask("listener", test.host.name) if test.listens else None
        if way in (Way.LOST, Way.FAILING):
            return ListenerReport(detail=NO_ANSWER)
        return ListenerReport(ListenerState.GIVEN_UP if way else ListenerState.LISTENED, test.host.address)

    # -- the machine on which zkprov runs

    def listening_here(self, places: Set[HostPort]) -> set[HostPort]:
        machines = {place: self._world.machine_at(place.host) for place in places}
        return {place for place, at in machines.items() if at and at.answers and place.port in open_ports(at)}

    def resolve(self, name: str) -> frozenset[str]:
        found = self.addresses([name])[name]
        if not found:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return found

    def addresses(self, names: Sequence[str]) -> dict[str, frozenset[str]]:
        """The world has no DNS, so only addresses resolve."""
        return {name: frozenset([name] if _is_address(name) else []) for name in names}

    def boot_here(self) -> Boot:
        return Boot("the operator's machine")

    def has_folder_here(self, path: str) -> bool:
        return False

    def has_file_here(self, path: str) -> bool:
        return True

    def archive_sha512(self, path: str) -> str | None:
        return None

    def archive_folder(self, path: str) -> str:
        return ""

    def own_files_digest(self, templates: Path | None, playbooks: Path | None) -> str:
        return own_files_digest(None, None)


def _state_of(machine: Machine) -> ServerState:
    server = machine.server
    logged = ServerFailure(machine.last_failure, is_fatal=server is None) if machine.last_failure else None
    process = ProcessState(pid=100 + machine.starts, age_s=60.0, is_suspended=server.frozen) if server else None
    if machine.client_port_closed and server and server.serves and not server.frozen:
        process = replace(process, serves_at=f"port {server.client_port}")
    return ServerState(process, ServiceState(is_stopped=server is None), logged=logged)


def _fact(source: str, value: T | None) -> Fact[T]:
    return Fact(source, FactOutcome.TIMEOUT, detail=NO_ANSWER) if value is None else Fact(source, FactOutcome.OK, value)


def _is_address(name: str) -> bool:
    try:
        ip_address(name)
    except ValueError:
        return False
    return True
