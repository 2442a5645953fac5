"""Members as Pulsar's playbook makes them, with a relative dataDir, on hosts whose firewalls admit only SSH from here."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.hosts.layouts import ROLE, Layout, write
from tests.hosts.machine import Machine
from tests.hosts.operator import QUICK
from tests.hosts.test_adopted_start import ALONE
from tests.hosts.years import ADOPT, MakeMachines, Years

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]

FIREWALL = """
nft flush ruleset
nft add table inet operators
nft add chain inet operators in '{{ type filter hook input priority 0; }}'
nft add rule inet operators in ip saddr {here} tcp dport != 22 {verdict}
"""
VERDICTS = ("drop", "reject with icmpx type admin-prohibited", "reject with tcp reset", "reject")


class InWorkingFolder(Layout):
    def install(self, machine: Machine) -> None:
        super().install(machine)
        machine.shell("mkdir /etc/systemd/system/zookeeper.service.d")
        write(
            machine, "/etc/systemd/system/zookeeper.service.d/folder.conf", f"[Service]\nWorkingDirectory={self.home}\n"
        )


PULSAR = InWorkingFolder(
    "a relative dataDir",
    "3.8.6",
    "/opt/pulsar/conf",
    "/opt/pulsar",
    data_dir="/opt/pulsar/data/zookeeper",
    settings="dataDir=data/zookeeper\n",
    has_names=False,
)


def test_members_need_the_variable_and_a_new_host_does_not(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, PULSAR, spares=1, prepared=True)
    first, second = old.machines[:2]

    def close(machine: Machine, verdict: str) -> None:
        machine.shell(FIREWALL.format(here=old.made.machines.gateway, verdict=verdict))

    close(first, "drop")
    old.zkprov("check").expect(4, "zk1", "zkprov_tunnel: true")
    for machine, verdict in zip(old.machines, VERDICTS, strict=True):
        close(machine, verdict)
    for name in ("zk1", "zk2", "zk3"):
        old.made.variables["host_vars"][name]["zkprov_tunnel"] = True
    old.made.of(4)
    assert "SSH" not in old.zkprov("check").expect(0, "SAFE").said

    second.shell("systemctl stop zookeeper")
    stopped = old.zkprov("status").expect(0, "DEGRADED", "zk2: its host is up, but the port is closed")
    assert "myid" not in stopped.said
    old.zkprov("restart", "--only", "zk2", *QUICK, timeout_s=200).expect(0)

    old.change("adopt", "--soak", "0s", *QUICK).expect(0, "zkprov can change the members")
    old.change("add-node", "zk4", *QUICK).expect(0, "has the members {1,2,3,4}", "zk4: its client port")

    old.zkprov("check").expect(4, "zk4", "zkprov_tunnel: true")
    old.made.of(4, zkprov_tunnel=True)("check").expect(0, "SAFE")


def test_an_empty_host_joins_with_names_that_only_the_hosts_know(make_machines: MakeMachines, tmp_path: Path) -> None:
    """Each host has its own name at 127.0.1.1, as on Debian."""
    old = Years(make_machines, tmp_path, ROLE._replace(settings="quorumListenOnAllIPs=true\n"), 1, spares=1)
    for machine in old.machines:
        write(machine, "/etc/hosts", old.made.machines.hosts().replace(f"{machine.address} ", "127.0.1.1 "))
        machine.shell(FIREWALL.format(here=old.made.machines.gateway, verdict="drop"))
    variables = old.made.variables
    for of_hosts in (variables, *variables["host_vars"].values()):
        of_hosts.pop("zkprov_tunnel", None)
    variables["host_vars"]["zk1"]["zkprov_tunnel"] = True
    zkprov = old.made.of(2, zkprov_address="{{ inventory_hostname }}")
    zkprov(*ADOPT, *ALONE, timeout_s=300).expect(0)
    zkprov("add-node", "zk2", *QUICK, timeout_s=300).expect(0, "has the members {1,2}")
