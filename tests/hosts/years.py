"""An ensemble in a layout of others, with the inventory that `zkprov discover` writes for it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from tests.hosts.archive import archive
from tests.hosts.by_hand import files_of
from tests.hosts.host_state import HostState, unplanned_changes
from tests.hosts.layouts import ZOO_CFG, Layout, started_by, write
from tests.hosts.machines import Machines
from tests.hosts.operator import PASSWORD, QUICK, Operator
from tests.hosts.test_upgrade import sources
from tests.real.driver import Done, mode, wait_for, word
from zkprov.model.inventory.hosts import InventoryHost

ADOPT = ("adopt", "--no-backup", "--soak", "0s", *QUICK)
MakeMachines = Callable[..., Machines]


class Years:
    """Servers that ran for years: `count` members, and `spares` further hosts without anything, unless they are `prepared`."""

    def __init__(
        self,
        make: MakeMachines,
        folder: Path,
        layout: Layout,
        count: int = 3,
        *,
        spares: int = 0,
        known: tuple[str, ...] = (),
        prepared: bool = False,
    ) -> None:
        self.layout = layout
        known = known or ("3.8.6" if layout.packages else layout.release, "3.9.7")
        self.adopted_release = known[0]
        self.size = count
        members = make(count + spares, packages=layout.packages)
        self.machines = list(members)
        for spare in self.machines[count:] if layout.packages and not prepared else ():
            spare.shell("""
                systemctl stop zookeeper
                rm -rf /etc/init.d/zookeeper /etc/rc*.d/*zookeeper /etc/zookeeper /var/lib/zookeeper
                systemctl daemon-reload
            """)
        for spare in self.machines[count:] if prepared else ():
            layout.prepare(spare)
            write(spare, layout.zoo_cfg, ZOO_CFG.format(data_dir=layout.data_dir) + layout.settings)
            spare.shell(f"echo {self.machines.index(spare) + 1} >{layout.data_dir}/myid")
            spare.shell(f"systemctl daemon-reload; systemctl enable -q {layout.unit}")
        self.made = Operator(members, archive("3.9.7"), folder)
        layout.found(self.machines[: self.size])
        self.hosts = [InventoryHost(m.name, m.address) for m in self.machines]
        self.wait_until_all_serve()
        found = self.discover()
        self.made.variables = found["vars"] | {
            "host_vars": found["hosts"],
            "zkprov_releases": sources(*known),
            "zkprov_release": known[0],
            "zkprov_super_password": PASSWORD,
        }
        self.zkprov = self.made.of(count + spares)
        # on a slow machine, a survey may miss them until their JVMs are warm
        wait_for(lambda: self.zkprov("status", "--timeout", "20").code == 0, 120, "a healthy status")
        self.files, self.commands = self.seen(), self.started()

    def discover(self):
        """The group in the inventory that `zkprov discover` writes."""
        machines = self.made.machines
        out = self.made.folder / "discovered.yml"
        options = ("--connect", f"{machines[0].address}:2181", "--ssh-user", "ops", "--ssh-key", str(machines.key))
        options += ("--foreign-config-manager", "stopped", "--timeout", "20", "--out", str(out))
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("ANSIBLE_SSH_COMMON_ARGS", f"-o UserKnownHostsFile={machines.known_hosts}")
            self.made.zkprov("discover", *options, inventory=False).expect(0)
        return yaml.safe_load(out.read_text())["all"]["children"]["zookeeper"]

    def wait_until_all_serve(self) -> None:
        modes = ["follower"] * (self.size - 1) + ["leader"]
        wait_for(lambda: sorted(map(mode, self.hosts[: self.size])) == modes, 90, "all members to serve")

    def change(self, *command: str, timeout_s: float = 400) -> Done:
        """Runs a command, and fails if it changes a process, a unit or a file that its plan does not name."""
        before = [HostState.of(machine) for machine in self.machines]
        done = self.zkprov(*command, timeout_s=timeout_s)
        for machine, state in zip(self.machines, before, strict=True):
            unplanned = unplanned_changes(state, HostState.of(machine), done.out, machine)
            assert not unplanned, f"{machine.name}: {unplanned}\n{done}"
        return done

    def adopt_as_2_0(self, *options: str) -> None:
        """Leaves the drop-in for the same release, and a record without `is_returnable`, as each adoption by 2.0 did."""
        switch = ("--no-backup", "--soak", "0s", *QUICK, *options)
        self.zkprov(*ADOPT, *options, timeout_s=400).expect(0)
        self.zkprov("upgrade", "--to", "3.9.7", *switch, timeout_s=400).expect(0)
        for machine in self.machines[: self.size]:
            machine.shell(f"""sed -i 's/"is_returnable": true, //' /var/lib/zkprov/{machine.name}/layout""")
        self.zkprov("downgrade", "--to", self.adopted_release, "--reason", "2.0", *switch, timeout_s=400).expect(0)

    def seen(self) -> list[dict[str, tuple[object, ...]]]:
        """What lies in the folders that packages, scripts and roles fill."""
        return [files_of(m, "/etc", "/opt", "/usr/share/zookeeper") for m in self.machines[: self.size]]

    def started(self) -> list[str]:
        return [started_by(m) for m in self.machines[: self.size]]

    def running(self) -> list[str]:
        return [word(h).partition("version: ")[2].partition("-")[0] for h in self.hosts[: self.size]]

    @contextmanager
    def edits_of_operator(self) -> Iterator[None]:
        """`is_as_before` expects the files that change within `with` in their new state."""
        before = self.seen()
        yield
        for expected, then, now in zip(self.files, before, self.seen(), strict=True):
            expected.update({path: now[path] for path in expected.keys() & now.keys() if now[path] != then.get(path)})

    def is_as_before(self, *, static: bool, added_flag: str = "") -> None:
        """Started as before, and all former files are there. `static`: zoo.cfg too, as it was.

        Otherwise it has a secret now, and its folder is closed if the server writes there and it can have no ACL.
        `added_flag`: a flag of Java that the operator has added meanwhile
        """
        for command, former in zip(self.started(), self.commands, strict=True):
            assert [part for part in command.split() if part != added_flag] == former.split()
        assert self.running() == [self.layout.release] * self.size
        for before, now in zip(self.files, self.seen(), strict=True):
            changed = {path for path, was in before.items() if now.get(path) != was}
            assert not {
                p for p in changed if static or not (p.endswith(self.layout.file) or p == self.layout.config_dir)
            }
