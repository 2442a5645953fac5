"""An ensemble in containers, with its hosts, its inventory and `zkprov`."""

from __future__ import annotations

import signal
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest
import yaml

from tests.containers.layouts import CONTAINER, Layout
from tests.hosts.machines import Machines
from tests.hosts.operator import DIGEST, PASSWORD
from tests.images import build
from tests.images.layer import Image
from tests.real.driver import Load, Sampler, Zkprov, events_in, live_config, mode, wait_for, word
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

OLD = "3.8.6"
NEW = "3.9.7"
QUICK = ("--yes", "--settle", "0", "--samples", "1", "--sample-interval", "0.2", "--timeout", "10")
SHORT_PERIOD = ("--season", "6s", "--reason", "a test cannot wait for 15 minutes")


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
        members = [self.machines[name] for name in self.founders]
        for number, layout in enumerate(self.layouts.values(), 1):
            layout.set_up(build.zookeeper(release, layout.image_kind), number, members)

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

    def discover(self) -> Zkprov:
        """Lets zkprov write the inventory from the address of one member, and checks it against the layouts."""
        self.inventory.unlink()
        connect = ("--connect", f"{self.machines[0].address}:2181", "--timeout", "20")
        reach = ("--ssh-user", "ops", "--ssh-key", str(self.machines.key), "--foreign-config-manager", "stopped")
        ssh_options = f"-o UserKnownHostsFile={self.machines.known_hosts}"
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("ANSIBLE_SSH_COMMON_ARGS", ssh_options)
            done = self.zkprov("discover", *connect, *reach, "--out", str(self.inventory), inventory=False)
        done.expect(0, f"{len(self.founders)} servers found")

        def complete(group: dict[str, Any]) -> None:
            assert list(group["hosts"]) == self.founders
            for name, own in group["hosts"].items():
                found = {"zkprov_container_runtime": "docker", **group["vars"], **own}
                expected = self.layouts[name].variables
                assert {variable: found.get(variable) for variable in expected} == expected
            group["vars"] |= {"ansible_ssh_common_args": ssh_options, "zkprov_super_password": PASSWORD}

        self.change_inventory(complete)
        return self.zkprov

    def change_inventory(self, change: Callable[[dict[str, Any]], object]) -> None:
        """`change` gets the ensemble's group."""
        document = yaml.safe_load(self.inventory.read_text())
        (group,) = document["all"]["children"].values()
        change(group)
        self.inventory.write_text(yaml.safe_dump(document, sort_keys=False))
        self.inventory.chmod(0o600)

    def name_image(self, image: Image) -> None:
        """What an operator does before an upgrade, on all hosts."""
        for layout in self.layouts.values():
            layout.load(image)
            layout.define(image.name)

    def starts(self) -> dict[str, str]:
        """Host → when its container started; empty if it has none."""
        return {name: layout.inspect("{{.State.StartedAt}}") for name, layout in self.layouts.items()}

    def voters(self, asked: str) -> list[str]:
        """The hosts of the voters, as the server of `asked` has them."""
        config = live_config(self.host(asked))
        return [machine.name for machine in self.machines if f"={machine.address}:2888:3888:participant" in config]

    def followers(self) -> list[str]:
        return [name for name in self.founders if mode(self.host(name)) == "follower"]

    @contextmanager
    def under_load(self, remaining: Sequence[str] = ()) -> Iterator[None]:
        """Clients write meanwhile. At the end each of `remaining`, by default the founders, has every acknowledged write."""
        everyone = SimpleNamespace(hosts=self.hosts(list(self.layouts)))
        with Load(self.hosts(), per_s=5) as load, Sampler(everyone, every_s=0.5) as sampler:
            wait_for(lambda: len(load.acknowledged) > 10, what="the first writes")
            yield
            before = len(load.acknowledged)
            wait_for(lambda: len(load.acknowledged) > before + 10, what="writes after the change")
        sampler.one_leader()
        for host in self.hosts(remaining):
            assert not load.missing(host), host.name

    def kill_at(self, words: str, *command: str, after_s: float = 0.0) -> None:
        """Runs the command, and kills zkprov `after_s` seconds after it has announced an act with these words."""
        events = self.folder / "events.jsonl"
        events.unlink(missing_ok=True)
        running = self.zkprov.start(*command, "--events", str(events))

        def has_announced() -> bool:
            assert running.process.poll() is None, f"it ended before {words!r}: {running.wait()!r}"
            return any(words in str(event["evidence"].get("what")) for event in events_in(events))

        try:
            wait_for(has_announced, 300, repr(words))
            time.sleep(after_s)
        finally:
            running.signal(signal.SIGKILL)
            running.wait()

    def check_healthy(self) -> None:
        self.zkprov("check").expect(0)
        self.check_nothing_is_left()

    def check_nothing_is_left(self) -> None:
        """zkprov has left no fence, container or drop-in, and has started no other service."""
        for name, layout in self.layouts.items():
            machine = layout.machine
            assert not (machine.root / f"var/lib/zkprov/{name}/run").exists(), f"{name} has a fence"
            containers = machine.shell(f"{layout.runtime} ps --all --format '{{{{.Names}}}}'").split()
            assert set(containers) <= {CONTAINER}, name
            assert not machine.shell("find /run/systemd/system -name '*zkprov*'"), name
            assert layout.is_as_written, f"the definition on {name} was changed"

    def host(self, name: str) -> InventoryHost:
        """The server as the helpers of `tests.real.driver` need it."""
        return InventoryHost(name=name, address=self.machines[name].address)

    def hosts(self, names: Sequence[str] = ()) -> list[InventoryHost]:
        return [self.host(name) for name in names or self.founders]

    def releases(self, names: Sequence[str] = ()) -> list[str]:
        return [word(host).partition("version: ")[2].partition("-")[0] for host in self.hosts(names)]
