"""The hosts of an ensemble by name: where their servers are, what is on their disks, and their hooks."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from zkprov.ensemble.machines.protocol import Machines, PlaySettings, is_accessible
from zkprov.hosts.host import Host
from zkprov.model.cluster.server import HostPort, Server
from zkprov.model.errors import BadInput
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.start_facts import UNCHANGED, StartChange, StartFacts
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.survey.facts import Fact


class EnsembleHosts:
    """`ensemble.hosts`. A method that takes a name raises `BadInput` if the inventory has no such host."""

    def __init__(
        self,
        inventory: Inventory,
        machines: Machines,
        play_settings: Callable[[], PlaySettings],
        read_again: Callable[[], Inventory] | None = None,
    ) -> None:
        """`read_again`: for an inventory whose hosts come and go without an edit by the operator, as pods do."""
        self.inventory = inventory
        self.endpoints: tuple[HostPort, ...] = ()
        """The addresses that the operator has named with `--connect`, in place of an inventory."""
        self.places: dict[str, Server] = {}
        """Host → where its server is, if that differs from the inventory because its address is being changed."""
        self._machines = machines
        self._play_settings = play_settings
        self._read_again = read_again

    def renew(self) -> None:
        """Make `inventory` have the hosts of this moment."""
        if self._read_again is not None:
            self.inventory = self._read_again()

    def named(self, name: str) -> InventoryHost:
        host = self.inventory.host(name)
        if host is None:
            raise BadInput(
                f"no host {name}", place=self.inventory.path, remedy="use the inventory that the plan was made from"
            )
        return host

    def located(self, host: InventoryHost) -> InventoryHost:
        """The host, with the address at which its server is now."""
        server = self.places.get(host.name)
        return host if server is None else host.at(server)

    def for_changes(self, name: str) -> Host:
        """The host, for changes. Raises `BadInput` for a connection type over which zkprov cannot make any."""
        host = self.named(name)
        if not is_accessible(host):
            raise BadInput(
                f"ansible_connection {host.connection}: zkprov changes hosts only over `ssh` and `local`",
                place=f"{self.inventory.path}: {name}",
                remedy="set ansible_connection to ssh or local; commands that only read work anyway",
            )
        return self._machines.host(host, self._play_settings())

    def was_tried_in_vain(self, name: str) -> bool:
        """Whether each login of this command has failed, so that another question would only wait for its time limit."""
        host = self.inventory.host(name)
        return host is not None and self._machines.was_tried_in_vain(host)

    def read_disk(self, name: str) -> Disk | None:
        """The files and the process of a host, without a question to its server; None if they cannot be read."""
        read = self._machines.disk_reader()
        host = self.located(self.named(name))
        return read(host).value

    def read_next_start(self, name: str, change: StartChange = UNCHANGED) -> Fact[StartFacts]:
        """What would start on a host after `change`. Never raises for what the host does."""
        return self.read_next_start_of(self.named(name), change)

    def read_next_start_of(self, host: InventoryHost, change: StartChange = UNCHANGED) -> Fact[StartFacts]:
        """Like `read_next_start`, for a host that need not be in the inventory."""
        read = partial(self._machines.next_start, host, self._play_settings().playbooks, change)
        first = read()
        return read() if first.is_worth_repeating else first

    def has_hook(self, hook: str) -> bool:
        return self._machines.has_hook(self._play_settings().playbooks, hook)

    def run_hooks(self, when: str, phase: str, host: str, run: str, *, limit_s: float = 0.0) -> bool:
        """Run the operator's hooks `<when>-<phase>`. Returns whether there is one.

        Raises `NotHealthyError` if a hook fails, or takes longer than a playbook may and longer than `limit_s`.
        """
        return self._machines.run_hooks(self._play_settings(), when, phase, host, run, limit_s)
