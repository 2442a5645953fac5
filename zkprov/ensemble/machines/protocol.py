"""The protocol `Machines`: all that zkprov reads from hosts and does to them. `real_machines` implements it."""

from __future__ import annotations

from collections.abc import Callable, Sequence, Set
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from zkprov.model.inventory.connection_kinds import ConnectionKind, connection_kind

if TYPE_CHECKING:
    from pathlib import Path
    from threading import Event

    from zkprov.connect.ssh.connections import Connections
    from zkprov.hosts.host import Host
    from zkprov.hosts.ssh.events import HookPlay
    from zkprov.model.cluster.server import HostPort
    from zkprov.model.config.secrets import Seal
    from zkprov.model.host.boot import Boot
    from zkprov.model.host.capacity import HostCapacity
    from zkprov.model.host.certificates import Stores
    from zkprov.model.host.disk_facts import Disk
    from zkprov.model.host.installed import Installed
    from zkprov.model.host.jvm import Jvm
    from zkprov.model.host.links import LinkReport, LinkTest
    from zkprov.model.host.logins import LoginFiles
    from zkprov.model.host.server_failure import ServerFailure
    from zkprov.model.host.server_setup import HostSetup
    from zkprov.model.host.server_state import ServerState
    from zkprov.model.host.start_facts import StartChange, StartFacts
    from zkprov.model.inventory.hosts import InventoryHost
    from zkprov.model.survey.facts import Fact, Reach
    from zkprov.observe.host.server_setup import Wanted

DiskReader = Callable[["InventoryHost"], "Fact[Disk]"]
"""Reads the files and the process of a host. Never raises for what the host does."""

PortsToTry = tuple["InventoryHost", Sequence[tuple[str, int]]]
"""A host, and the addresses and ports to which it must connect."""


class PlaySettings(NamedTuple):
    """How playbooks and hooks are run.

    `playbooks`: the operator's folder, if there is one
    `stop`: ends a playbook that is running
    `on_event`: is called for each task
    `found`: the hosts that Ansible does not find in the inventory's file
    `connect_string`: for hooks
    `is_patch_run`: whether the run has `--reboot`
    """

    playbooks: Path | None
    stop: Event
    on_event: Callable[[dict[str, Any]], None] | None
    found: tuple[InventoryHost, ...] = ()
    connect_string: str = ""
    is_patch_run: bool = False


class Machines(Protocol):
    """The hosts of one inventory, and the machine on which zkprov runs.

    A method that takes several hosts or names asks all of them at once.
    """

    @property
    def connections(self) -> Connections:
        """The SSH connections, for tunnels. Each is opened when it is needed."""

    @property
    def last_opened(self) -> tuple[float, float]:
        """When the last SSH connection was opened, as `Connections` tells it; zeros if there is none."""

    def was_tried_in_vain(self, host: InventoryHost) -> bool:
        """Whether this command has tried to log in to the host, and has never succeeded. Each survey tries again."""

    def expect_changes(self) -> None:
        """Tell that this command changes hosts, so that it may keep a worker on each (`Connections.uses_workers`)."""

    def close(self) -> None:
        """Close all connections. A second call does nothing."""

    def host(self, host: InventoryHost, settings: PlaySettings) -> Host:
        """The host, for changes. Its connection is `local` or SSH."""

    def has_hook(self, playbooks: Path | None, name: str) -> bool:
        """Whether the operator has the hook `name`."""

    def list_plays(self, settings: PlaySettings, hook: Path, host: str) -> Sequence[HookPlay]:
        """The plays of a hook while `host` is being changed. No task runs. Raises `NotHealthyError` if Ansible cannot load it."""

    def run_hooks(  # noqa: PLR0913, PLR0917 - the arguments of `Plays.hooks`, and how to run them
        self, settings: PlaySettings, when: str, phase: str, host: str, run: str, limit_s: float
    ) -> bool:
        """Run the operator's hooks `<when>-<phase>`. Returns whether there is one.

        Raises `NotHealthyError` if a hook fails, or takes longer than a playbook may and longer than `limit_s`.
        """

    def check_pythons(self, hosts: Sequence[InventoryHost], settings: PlaySettings) -> dict[str, Fact[bool]]:
        """Host → whether it was checked. Raises `NotHealthyError` for a host without a Python for Ansible."""

    def disk_reader(self) -> DiskReader:
        """A reader for one survey. Its reads may share one list of processes."""

    def next_start(self, host: InventoryHost, playbooks: Path | None, change: StartChange) -> Fact[StartFacts]:
        """What would start on a host after `change`. Never raises for what the host does."""

    def login_files(self, host: InventoryHost) -> LoginFiles:
        """Whether a new server with the inventory's flags could log in. Never raises for what the host does."""

    def stores(self, host: InventoryHost) -> Stores:
        """The key and trust stores that the inventory names for a host."""

    def installed(self, hosts: Sequence[InventoryHost], seal: Seal) -> dict[str, Fact[Installed]]:
        """Host → what is installed there for its server. Secrets are sealed."""

    def jvms(self, hosts: Sequence[InventoryHost]) -> dict[str, Fact[Jvm]]:
        """Host → the Java process of its server."""

    def capacities(self, hosts: Sequence[InventoryHost]) -> dict[str, Fact[HostCapacity]]:
        """Host → its heap, memory and free disk space."""

    def first_failure(self, host: InventoryHost, within_s: float) -> ServerFailure | None:
        """The first cause of a failure that a server has logged within this time. It may contain secrets."""

    def server_state(self, host: InventoryHost) -> Fact[ServerState]:
        """What a host knows about its server that does not serve. The line of its log may contain secrets."""

    def setup(self, host: InventoryHost, wanted: Wanted) -> HostSetup:
        """How the wanted servers of a host are set up. Never raises for what the host does."""

    def reachability(self, asked: Sequence[PortsToTry], names: Sequence[str]) -> tuple[Reach, ...]:
        """How each of these hosts resolves `names`, and which of its ports it reaches."""

    def try_links(self, tests: Sequence[LinkTest]) -> dict[str, LinkReport]:
        """Host → what came of its connections to the other servers. Never raises for what a host does."""

    def listening_here(self, places: Set[HostPort]) -> set[HostPort]:
        """Those of `places` that accept a connection from this machine."""

    def resolve(self, name: str) -> frozenset[str]:
        """The addresses that a name has on this machine. Raises OSError, and UnicodeError if it is not a name."""

    def addresses(self, names: Sequence[str]) -> dict[str, frozenset[str]]:
        """Name → its addresses on this machine; empty if it does not resolve."""

    def boot_here(self) -> Boot:
        """The boot of this machine. Raises `NotHealthyError` if it is unknown."""

    def has_folder_here(self, path: str) -> bool:
        """Whether this machine has that folder."""

    def has_file_here(self, path: str) -> bool:
        """Whether this machine has that file."""

    def archive_sha512(self, path: str) -> str | None:
        """The checksum of an archive on this machine; None if it cannot be read."""

    def archive_folder(self, path: str) -> str:
        """The top folder in an archive on this machine; empty if it cannot be read."""

    def own_files_digest(self, templates: Path | None, playbooks: Path | None) -> str:
        """The digest of the operator's templates and playbooks. Raises `BadInput` for a folder that is too large."""


def over_ssh(host: InventoryHost) -> bool:
    return host.access is not None and connection_kind(host.connection) is ConnectionKind.SSH


def is_accessible(host: InventoryHost) -> bool:
    """Whether zkprov can read and change files over the host's connection type."""
    return host.is_local or host.is_pod or over_ssh(host)
