"""One running ensemble, as commands and runs use it."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from zkprov.connect.tls import Tls, admin_context, context_of, tls_of
from zkprov.connect.tunnels import Listener, Tunnels
from zkprov.ensemble.machines.compose_hosts import ComposeHosts
from zkprov.ensemble.machines.ensemble_hosts import EnsembleHosts
from zkprov.ensemble.machines.protocol import Machines, PlaySettings
from zkprov.ensemble.machines.real_machines import RealMachines
from zkprov.ensemble.servers.change_clients import ChangeClients
from zkprov.ensemble.servers.credentials import OwnCredentials
from zkprov.ensemble.servers.network_servers import NetworkServers
from zkprov.ensemble.servers.probes import ServerProbes
from zkprov.ensemble.servers.protocol import Servers
from zkprov.ensemble.surveyor import Surveys
from zkprov.ensemble.targets import SurveyTargets
from zkprov.hosts.host import Host
from zkprov.inventory.sasl_users import kerberos_of, sasl_of
from zkprov.model.cluster.server import HostPort
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.security.sasl import Sasl
from zkprov.model.security.tls_mode import ClientFiles
from zkprov.model.survey.facts import Survey
from zkprov.observe.sessions import Loop, Sessions
from zkprov.system.clock import SYSTEM_CLOCK, Clock
from zkprov.system.ids import SYSTEM_IDS, Ids
from zkprov.system.tasks import THREADS, Tasks

if TYPE_CHECKING:
    from zkprov.connect.kerberos import Kerberos


def inventory_of_addresses(endpoints: Sequence[HostPort]) -> Inventory:
    """What stands for the inventory with `--connect`."""
    name = ",".join(str(endpoint) for endpoint in endpoints[:3])
    return Inventory(ensemble=name, path="--connect", hosts=(), digest="")


class Ensemble:
    """One ensemble and its hosts. Use it with `with`, which ends its sessions.

    Its parts do the work:

    `hosts`: the hosts of the inventory, their disks and their hooks
    `surveys`: the state of all servers, on which every decision rests
    `probes`: quick questions to single servers, for waiting
    `clients`: the ZooKeeper clients that make changes
    `credentials`: zkprov's identities in the ensemble

    The parts reach servers and hosts only through `servers` and `machines`, which the simulation replaces.
    """

    def __init__(  # noqa: PLR0913 - optional keywords, five of which are the seam for the simulation
        self,
        inventory: Inventory,
        *,
        timeout_s: float = 3.0,
        templates: Path | None = None,
        playbooks: Path | None = None,
        tls: Tls | None = None,
        sasl: Sasl | Kerberos | None = None,
        loop: Loop | None = None,
        machines: Machines | None = None,
        servers: Servers | None = None,
        clock: Clock | None = None,
        ids: Ids | None = None,
        tasks: Tasks | None = None,
    ) -> None:
        """`loop`: an event loop for its sessions, which it may share with other ensembles.

        `machines`, `servers`, `clock`, `ids` and `tasks` are the real ones, unless a simulation passes in its own.
        """
        self.timeout_s = timeout_s
        self.templates = templates
        self.playbooks = playbooks
        self.stop = threading.Event()
        """Ends a playbook that is running. A run replaces this by its own event."""
        self.on_play: Callable[[dict[str, Any]], None] | None = None
        """Is called for each task of a playbook. A run sets its own function."""
        self.connect_string = ""
        """What hooks get. A run sets it to the members that it will leave."""
        self.is_patch_run = False
        """Whether the run has `--reboot`. A lab then guards against each of its hooks."""
        self.is_rebuilt = False
        """Whether this command has started its first server. An addition then restores its tolerance of failures."""
        self.serving_jvms: tuple[Survey | None, dict[str, Jvm]] = None, {}
        """The survey for which `read_jvms` was last called, and the processes that it has read for it."""
        tls = tls or tls_of(inventory)
        sasl = sasl or sasl_of(inventory) or kerberos_of(inventory)

        self.clock: Clock = clock or SYSTEM_CLOCK
        self.ids = ids or SYSTEM_IDS
        self.tasks: Tasks = tasks or THREADS
        self.machines: Machines = machines or RealMachines(inventory)
        self.tunnels: Tunnels = self._new_tunnels(inventory)
        self.hosts: EnsembleHosts = self._new_hosts(inventory)

        self.surveys: Surveys = self._new_surveys()
        self.credentials: OwnCredentials = OwnCredentials(self.hosts, tls, sasl, self.surveys.saw_running)
        self.servers: Servers = servers or self._network_servers(loop)
        self.clients: ChangeClients = ChangeClients(self.servers, self.credentials)
        self.probes = ServerProbes(self.hosts, self.servers, self.tasks, timeout_s)

    def _new_tunnels(self, inventory: Inventory) -> Tunnels:
        def read_listener(host: InventoryHost, at: HostPort) -> Listener:
            from zkprov.observe.host import listener  # imported late, because most ensembles do not need it

            return listener.read_listener(self.machines.connections, host, at)

        tunnels = Tunnels(inventory.hosts, lambda: self.machines.connections, read_listener)
        for host in filter(inventory.may_tunnel, inventory.hosts):
            tunnels.allow(host)
        return tunnels

    def _new_hosts(self, inventory: Inventory) -> EnsembleHosts:
        return EnsembleHosts(inventory, self.machines, self.play_settings)

    def _network_servers(self, loop: Loop | None) -> NetworkServers:
        sessions = Sessions(
            timeout_s=10.0,
            tls=self.credentials.tls,
            keyring=self.credentials.for_surveys(),
            tunnels=self.tunnels,
            loop=loop,
            admin_tls=cache(partial(admin_context, self.inventory)),
            demanded_keyring=self.credentials.demanded_by,
            reading_keyring=self.credentials.for_closed_znodes,
            opened=lambda: self.machines.last_opened,
        )
        return NetworkServers(sessions, self.credentials.tls, self.tunnels)

    def _new_surveys(self) -> Surveys:
        surveys = Surveys(
            targets=SurveyTargets(self.hosts, self.machines, self.tunnels),
            compose=ComposeHosts(self.hosts),
            ask=lambda questions: self.servers.survey(questions, self.timeout_s),
        )
        surveys.dependents = self.inventory.dependents
        return surveys

    @classmethod
    def connected(
        cls,
        endpoints: Sequence[HostPort],
        *,
        timeout_s: float = 3.0,
        files: ClientFiles | None = None,
        sasl: Sasl | Kerberos | None = None,
    ) -> Ensemble:
        """An ensemble without an inventory, for reading only: these servers, and those that they name.

        `files`: certificates for TLS. Raises `BadInput` if they cannot be used.
        `sasl`: zkprov's credentials in the ensemble.
        """
        tls = Tls(context_of(files, "--{}-file"), frozenset(endpoints)) if files else None
        ensemble = cls(inventory_of_addresses(endpoints), timeout_s=timeout_s, tls=tls, sasl=sasl)
        ensemble.hosts.endpoints = tuple(endpoints)
        return ensemble

    def __enter__(self) -> Ensemble:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close all sessions and connections. A second call does nothing."""
        self.clients.close()
        self.servers.close()
        self.machines.close()

    @property
    def inventory(self) -> Inventory:
        return self.hosts.inventory

    @inventory.setter
    def inventory(self, inventory: Inventory) -> None:
        self.hosts.inventory = inventory

    @property
    def sessions(self) -> Sessions:
        """The lasting sessions, for code that works only with real servers."""
        if not isinstance(self.servers, NetworkServers):
            raise TypeError("only servers on the network have sessions")
        return self.servers.sessions

    def survey(self, names: Sequence[str] | None = None, *, clients: bool = True) -> Survey:
        """Short for `surveys.take`."""
        return self.surveys.take(names, clients=clients)

    def host(self, name: str) -> Host:
        """Short for `hosts.for_changes`."""
        return self.hosts.for_changes(name)

    def inventory_host(self, name: str) -> InventoryHost:
        """Short for `hosts.named`."""
        return self.hosts.named(name)

    def play_settings(self) -> PlaySettings:
        found = tuple(host for host in self.inventory.hosts if host.found_beside)
        return PlaySettings(self.playbooks, self.stop, self.on_play, found, self.connect_string, self.is_patch_run)

    def templates_digest(self) -> str:
        """The digest of the operator's templates and playbooks."""
        return self.machines.own_files_digest(self.templates, self.playbooks)
