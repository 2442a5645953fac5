"""One ensemble as a run uses it: surveys over lasting sessions, and the hosts of the inventory."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable, Sequence
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any
from weakref import WeakSet

from zkprov.checks.changes.data_size import DataSize, data_size
from zkprov.checks.cluster.time_limits import QUICK_S, cut_short
from zkprov.connect.keyring import Credentials, Keyring
from zkprov.connect.tls import Tls, admin_context, context_of, tls_of
from zkprov.connect.tunnels import Tunnels
from zkprov.ensemble.machines import DiskReader, Machines, PlaySettings, is_accessible, why_inaccessible
from zkprov.ensemble.real.network_servers import NetworkServers
from zkprov.ensemble.real.real_machines import RealMachines
from zkprov.ensemble.recent_starts import RecentStarts
from zkprov.ensemble.servers import Questions, Servers
from zkprov.hosts.host import Host
from zkprov.inventory.identities import digest_of, known_identities
from zkprov.inventory.sasl_users import sasl_of
from zkprov.inventory.super_user import acting_credential, credential_of
from zkprov.model.cluster.server import HostPort, Server
from zkprov.model.errors import BadInput, ZkprovError
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.start_facts import UNCHANGED, StartChange, StartFacts
from zkprov.model.inventory.dependents import unsigned
from zkprov.model.inventory.hosts import SUPER_PASSWORD, Inventory, InventoryHost
from zkprov.model.security.acls import Identity
from zkprov.model.security.admin_access import AdminAccess
from zkprov.model.security.sasl import Sasl
from zkprov.model.security.tls_mode import ClientFiles
from zkprov.model.survey.facts import Fact, ServerFacts, Survey
from zkprov.model.survey.ledger_entries import LedgerEntries, Retired
from zkprov.observe.questions import WORDS
from zkprov.observe.sessions import Loop, Sessions
from zkprov.observe.target import Target
from zkprov.system.clock import SYSTEM_CLOCK, Clock
from zkprov.system.ids import SYSTEM_IDS, Ids
from zkprov.system.tasks import THREADS, Tasks

if TYPE_CHECKING:
    from kazoo.client import KazooClient


SURVEYS = 4
"""How many surveys a plan may take."""


class Ensemble:
    """One ensemble and its hosts. Use it with `with`, which ends its sessions.

    `retired`: removed servers, whose addresses are asked in every survey (R7).
    `last`: the last full survey.
    """

    def __init__(
        self,
        inventory: Inventory,
        *,
        timeout_s: float = 3.0,
        templates: Path | None = None,
        playbooks: Path | None = None,
        tls: Tls | None = None,
        sasl: Sasl | None = None,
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
        self.clock: Clock = clock or SYSTEM_CLOCK
        self.ids = ids or SYSTEM_IDS
        self.tasks: Tasks = tasks or THREADS
        self.inventory = inventory
        self.timeout_s = timeout_s
        self.templates = templates
        self.stop = threading.Event()
        """Ends a playbook that is running. A run replaces this by its own event."""
        self.on_play: Callable[[dict[str, Any]], None] | None = None
        """Is called for each task of a playbook. A run sets its own function."""
        self.playbooks = playbooks
        self._tls = tls or tls_of(inventory)
        self._sasl = sasl or sasl_of(inventory)
        self.machines = machines or RealMachines(inventory)
        self.tunnels = Tunnels(inventory.hosts, lambda: self.machines.connections)
        self.servers: Servers = servers or self._network_servers(loop)
        self.retired: tuple[Retired, ...] = ()
        self.dependents = inventory.dependents
        """The systems whose znodes every survey reads."""
        self._extra: list[Target] = []
        self._acting: WeakSet[KazooClient] = WeakSet()
        self._acted: set[str] = set()
        self.last: Survey | None = None
        self._last_served: Survey | None = None
        self._last_at = float("-inf")
        self._has_clients = False
        self.places: dict[str, Server] = {}
        """Host → the line that tells where to look for its server, in place of the inventory."""
        self._recent_starts = RecentStarts(self.next_start_of, self.clock.monotonic)
        self.surveys_starts = False
        """Whether surveys also read what would start on each host. A run reads that only before a stop."""

    def _network_servers(self, loop: Loop | None) -> NetworkServers:
        sessions = Sessions(
            timeout_s=10.0,
            tls=self._tls,
            keyring=self._keyring(None, self._sasl),
            tunnels=self.tunnels,
            loop=loop,
            admin_tls=cache(partial(admin_context, self.inventory)),
            demanded_keyring=self._demanded_keyring,
            opened=lambda: self.machines.last_opened,
        )
        return NetworkServers(sessions, self._tls, self.tunnels)

    @property
    def sessions(self) -> Sessions:
        """The lasting sessions, for code that works only with real servers."""
        if not isinstance(self.servers, NetworkServers):
            raise TypeError("only servers on the network have sessions")
        return self.servers.sessions

    @classmethod
    def connected(
        cls,
        endpoints: Sequence[HostPort],
        *,
        timeout_s: float = 3.0,
        files: ClientFiles | None = None,
        sasl: Sasl | None = None,
    ) -> Ensemble:
        """An ensemble without an inventory, for reading only: these servers, and those that they name.

        `files`: certificates for TLS. `sasl`: zkprov's credentials there. Raises `BadInput` for files that cannot be
        used.
        """
        tls = Tls(context_of(files, "--{}-file"), frozenset(endpoints)) if files else None
        named = Inventory(",".join(str(e) for e in endpoints[:3]), "--connect", (), "")
        ensemble = cls(named, timeout_s=timeout_s, tls=tls, sasl=sasl)
        ensemble._extra = [Target(str(e), e, known_as=("connect",)) for e in endpoints]
        return ensemble

    def __enter__(self) -> Ensemble:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close all sessions and connections. A second call does nothing."""
        self.servers.close()
        self.machines.close()

    def read_credential(self) -> None:
        """Read the credential for changes in the background. Ansible takes 0.7 s to tell a password, as long as a survey takes."""

        def read() -> None:
            with contextlib.suppress(ZkprovError):  # whoever needs it gets the error too
                acting_credential(self.inventory)

        self.tasks.start(read, "zkprov-credential")

    def is_listed(self, at: HostPort) -> bool:
        """Whether the operator has named this address, in the inventory or with `--connect`.

        A member whose address is being changed is listed at its present address too, if that is known to be its host.
        """
        if any(target.client == at for target in self._extra):
            return True
        return any(at == host.client or self._is_present_address(host, at) for host in self.inventory.hosts)

    def _is_present_address(self, host: InventoryHost, at: HostPort) -> bool:
        """The former address of a server that does not run may belong to another machine by now."""
        if host.name not in self.places or self._at(host).client != at:
            return False
        disk = self.last.disk(host.name) if self.last else None
        is_running = disk is not None and disk.active is True
        return is_running or at.host == host.client.host

    def acting_keyring(self) -> Keyring:
        """The credentials for changes. Raises `BadInput` if they cannot be read."""
        return self._keyring(acting_credential(self.inventory), self._sasl)

    def _keyring(self, auth: tuple[str, str] | None, sasl: Sasl | None) -> Keyring:
        return Keyring(Credentials(auth, sasl.pair if sasl else None), self.is_listed)

    def _demanded_keyring(self, at: HostPort) -> Keyring | None:
        """The credentials for a survey's session, if the inventory says that the server demands their scheme."""
        hosts = [host for host in self.inventory.hosts if self._at(host).client == at]
        schemes = {word.strip() for host in hosts for word in host.effective.get("enforce.auth.schemes", "").split(",")}
        if not schemes - {""}:
            return None
        try:
            credential = acting_credential(self.inventory)
        except ZkprovError:
            return None  # the survey reports that the server demands authentication
        if credential is None or credential[0] not in schemes:
            return None
        return self._keyring(credential, self._sasl)

    def connect(self, endpoints: Sequence[HostPort], stop: threading.Event | None = None) -> KazooClient:
        """A client for changes, connected to any of `endpoints`. Raises like `connect.kazoo_client.connect`."""
        return self._connect(endpoints, self.acting_keyring(), stop)

    @property
    def tls(self) -> bool:
        """Whether remote clients use TLS."""
        return self._tls is not None

    @property
    def is_known(self) -> bool:
        """Whether zkprov has an identity in the ensemble. Only then can its znodes be closed to other clients."""
        files = self.inventory.client_files
        by_certificate = self._tls is not None and bool(files and files.cert)
        return by_certificate or self._sasl is not None or credential_of(self.inventory) is not None

    @property
    def has_credentials(self) -> bool:
        """Like `is_known`, but without reading any credentials."""
        given = self.inventory
        files = self.inventory.client_files
        by_certificate = self._tls is not None and bool(files and files.cert)
        password = os.environ.get(SUPER_PASSWORD) or given.auth_file or given.super_password
        return by_certificate or self._sasl is not None or bool(password)

    @property
    def identities(self) -> frozenset[Identity]:
        """zkprov's identities in the ensemble, including the super user's; empty without credentials."""
        return known_identities(self.inventory) if self.is_known else frozenset()

    def connect_as(self, who: Identity, endpoints: Sequence[HostPort]) -> KazooClient:
        """Like `connect`, but authenticated only as `who`, and by zkprov's certificate if it has one."""
        own = digest_of(self.inventory) if who.scheme == "digest" else None
        by_sasl = who.scheme == "sasl" or not self.inventory.hosts[0].sasl_super
        keyring = self._keyring(("digest", own) if own else None, self._sasl if by_sasl else None)
        return self._connect(endpoints, keyring)

    def _connect(
        self, endpoints: Sequence[HostPort], keyring: Keyring, stop: threading.Event | None = None
    ) -> KazooClient:
        client = self.servers.connect(endpoints, keyring, stop)
        self._acting.add(client)
        return client

    def use_endpoints(self, endpoints: Sequence[HostPort]) -> None:
        """Set where clients for changes reconnect to, because members come and go during a run."""
        for client in list(self._acting):
            self.servers.redirect(client, endpoints)

    @property
    def own_session_ids(self) -> frozenset[str]:
        """The ids (`0x…`) of all sessions of this zkprov, which must not count as clients of a server."""
        held = [client.client_id for client in self._acting]
        self._acted |= {f"{unsigned(one[0]):#x}" for one in held if one is not None}
        return self.servers.own_session_ids | self._acted

    def targets(self, names: Sequence[str] | None = None) -> list[Target]:
        """The hosts of the inventory (or those in `names`), and the address of every retired server."""
        hosts = [h for h in self.inventory.hosts if names is None or h.name in names]
        read_disk = self.machines.disk_reader()
        found = [self._target(h, read_disk) for h in hosts] + self._extra
        if names is None:
            found += [
                Target(f"{r.host} (retired {r.id})", r.client, known_as=("retired",))
                for r in self.retired
                if r.client is not None and r.fate != "destroyed" and all(h.client != r.client for h in hosts)
            ]
        return found

    def survey(self, names: Sequence[str] | None = None, *, clients: bool = True) -> Survey:
        """Survey the hosts in `names`, or everything that is known.

        If the ledger names retired servers that were not asked, the survey is repeated with them.
        `clients`: whether to ask for each server's clients, which no gate needs.
        """
        survey = self.servers.survey(self.questions(names, clients=clients), self.timeout_s)
        if names is None and self.knows_more_retired(survey):
            return self.survey(clients=clients)
        if names is None:
            self._has_clients = clients
        return survey

    def recent_survey(self, *, clients: bool = True) -> Survey:
        """The last survey of everything if it ended within `QUICK_S`, otherwise a new one. For plans, which are checked again later."""
        recent = self.clock.monotonic() - self._last_at <= QUICK_S and (self._has_clients or not clients)
        return self.last if self.last is not None and recent else self.survey(clients=clients)

    def forget_survey(self) -> None:
        """Do not use the last survey for another plan, because a run has changed something since."""
        self._last_at = float("-inf")

    def whole_survey(self) -> Survey:
        """A survey for a plan. While it ends before slow servers have answered, it is repeated."""
        survey = self.survey()
        for _ in range(SURVEYS - 1):
            if not cut_short(survey):
                break
            survey = self.survey()
        return survey

    def questions(self, names: Sequence[str] | None = None, *, clients: bool = True) -> Questions:
        """What a survey asks. See `survey`."""
        return Questions(
            self.targets(names),
            self.inventory.ensemble,
            words=WORDS if clients else ("mntr", "conf"),
            discover=names is None,
            own_sessions=self.own_session_ids,
            dependents=self.dependents,
        )

    def knows_more_retired(self, survey: Survey) -> bool:
        """Whether a full survey names retired servers that were not asked. Otherwise it becomes `last`."""
        fresh = _retired_in(survey)
        if fresh - set(self.retired):
            self.retired = tuple(sorted(fresh, key=lambda r: r.id))
            return True
        self.last, self._last_at = survey, self.clock.monotonic()
        if any(facts.srvr.value for facts in survey.servers):
            self._last_served = survey
        return False

    @property
    def size(self) -> DataSize | None:
        """The size of the data in the last full survey in which a server served."""
        return data_size(self._last_served) if self._last_served else None

    def opens_session(self, at: HostPort) -> bool | None:
        """Whether the server opens a session within the time of a survey; None if anything else goes wrong."""
        return self.servers.opens_session(at, self.timeout_s)

    def zxid_at(self, at: HostPort) -> int | None:
        """The last transaction that the server has applied; None if it does not report one."""
        srvr = self._glance([Target(str(at), at)])[0].srvr.value
        return srvr.zxid if srvr else None

    def quick_look(self, name: str) -> ServerFacts:
        """Whether one host serves, and in which mode. Only for waiting: decisions need a survey."""
        return self.quick_looks([name])[0]

    def quick_looks(self, names: Sequence[str]) -> tuple[ServerFacts, ...]:
        return self._glance([Target(name, self._at(self.inventory_host(name)).client) for name in names])

    def _glance(self, targets: Sequence[Target]) -> tuple[ServerFacts, ...]:
        questions = Questions(targets, self.inventory.ensemble, want_sessions=False, words=(), discover=False)
        return self.servers.survey(questions, self.timeout_s).servers

    def wake_admin_server(self, name: str) -> None:
        """Ask a host's AdminServer in the background. Its first answers after a start take Java half a second longer than later ones."""
        host = self._at(self.inventory_host(name))
        targets = [Target(name, host.client, host.admin)]
        self.tasks.start(partial(self._glance, targets), "zkprov-wake")

    def inventory_host(self, name: str) -> InventoryHost:
        host = self.inventory.host(name)
        if host is None:
            raise BadInput(
                f"no host {name}", place=self.inventory.path, remedy="use the inventory that the plan was made from"
            )
        return host

    def host(self, name: str) -> Host:
        """The host, for changes. Raises `BadInput` for a connection type over which zkprov cannot make any."""
        host = self.inventory_host(name)
        if not is_accessible(host):
            raise BadInput(
                f"ansible_connection {host.connection}: zkprov changes hosts only over `ssh` and `local`",
                place=f"{self.inventory.path}: {name}",
                remedy="set ansible_connection to ssh or local; commands that only read work anyway",
            )
        return self.machines.host(host, self.play_settings)

    def has_hook(self, name: str) -> bool:
        return self.machines.has_hook(self.playbooks, name)

    def hooks(self, when: str, phase: str, host: str, run: str, *, limit_s: float = 0.0) -> bool:
        """Run the operator's hooks `<when>-<phase>`. Returns whether there is one.

        Raises `NotHealthyError` if a hook fails, or takes longer than a playbook may and longer than `limit_s`.
        """
        return self.machines.run_hooks(self.play_settings, when, phase, host, run, limit_s)

    @property
    def play_settings(self) -> PlaySettings:
        return PlaySettings(self.playbooks, self.stop, self.on_play)

    def _at(self, host: InventoryHost) -> InventoryHost:
        """The host, with the address at which its server is looked for."""
        server = self.places.get(host.name)
        return host if server is None else host.at(server)

    def _target(self, host: InventoryHost, read_disk: DiskReader) -> Target:
        host = self._at(host)
        # the configuration does not say where remote clients are served
        hidden = host.posture.clients or host.client in self.tunnels
        return Target(
            host.name,
            host.client,
            host.admin,
            known_as=("inventory",),
            disk=partial(read_disk, host),
            address=host.server_address if hidden else None,
            tunnel_host=host.access.host if host.access and host.client in self.tunnels else "",
            admin_access=AdminAccess.of(host.effective),
            disk_here=host.connection == "local",
            start=partial(self._recent_starts.of, host.name) if self.surveys_starts else None,
        )

    def next_start_of(self, name: str, change: StartChange = UNCHANGED) -> Fact[StartFacts]:
        """What would start on one host after `change`. Never raises for what the host does."""
        host = self.inventory_host(name)
        if not is_accessible(host):
            return Fact("next start", detail=why_inaccessible(host))
        return self.machines.next_start(host, self.playbooks, change)

    def disk_of(self, name: str) -> Disk | None:
        """The files and the process of one host, without a question to its server; None if they cannot be read."""
        read_disk = self.machines.disk_reader()
        return read_disk(self._at(self.inventory_host(name))).value

    def templates_digest(self) -> str:
        return self.machines.own_files_digest(self.templates, self.playbooks)


def _retired_in(survey: Survey) -> set[Retired]:
    ledgers: list[LedgerEntries] = [f.ledger.value for f in survey.servers if f.ledger.value]
    return {r for ledger in ledgers for r in ledger.retired}
