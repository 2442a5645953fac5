"""An ensemble in containers, with its hosts, its inventory and `zkprov`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any, cast

from tests.containers.layouts import Layout
from tests.hosts.machines import Machines
from tests.hosts.operator import DIGEST, PASSWORD
from tests.images import build
from tests.real.driver import Zkprov, mode, wait_for, word
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

OLD = "3.8.6"
NEW = "3.9.5"


class Site:
    """The first `count` of `layouts` are members. The others have a definition, but no container."""

    def __init__(self, machines: Machines, layouts: Sequence[Layout], folder: Path, count: int = 3) -> None:
        self.machines = machines
        self.layouts = {layout.machine.name: layout for layout in layouts}
        self.folder = folder
        self.founders = list(self.layouts)[:count]
        self.inventory = folder / "inventory.yml"
        self.zkprov = Zkprov(cast(Lab, None), folder / "runs", self.inventory, (PASSWORD, DIGEST))

    def set_up(self, release: str) -> None:
        image = build.zookeeper(release)
        members = [self.machines[name] for name in self.founders]
        for number, layout in enumerate(self.layouts.values(), 1):
            layout.set_up(image, number, members)

    def start(self) -> None:
        """Starts the members without zkprov, and returns when all serve."""
        for name in self.founders:
            self.layouts[name].start()
        self.await_serving(self.founders)

    def await_serving(self, names: Sequence[str]) -> None:
        wait_for(lambda: all(mode(self.host(name)) for name in names), 120, "an ensemble that serves")

    def write_inventory(self, names: Sequence[str] = (), **variables: Any) -> Zkprov:
        """An inventory of these hosts, by default of all. Returns the command that uses it."""
        hosts = [self.machines[name] for name in names or self.layouts]
        host_vars = {name: layout.variables for name, layout in self.layouts.items()}
        variables = {"zkprov_super_password": PASSWORD, "zkprov_admin_port": 0, "zkprov_lab": True, **variables}
        self.machines.inventory(self.inventory, hosts=hosts, host_vars=host_vars, **variables).chmod(0o600)
        return self.zkprov

    def host(self, name: str) -> InventoryHost:
        """The server as the helpers of `tests.real.driver` need it."""
        return InventoryHost(name=name, address=self.machines[name].address)

    def hosts(self, names: Sequence[str] = ()) -> list[InventoryHost]:
        return [self.host(name) for name in names or self.founders]

    def releases(self, names: Sequence[str] = ()) -> list[str]:
        return [word(host).partition("version: ")[2].partition("-")[0] for host in self.hosts(names)]
