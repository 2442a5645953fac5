"""Each latent fault of links and hosts is named before a server stops. The servers know each other by their names."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from tests.hosts.conftest import _boot, ending_connections
from tests.hosts.machines import Machines
from tests.hosts.operator import BRIEF, QUICK, Operator
from tests.real.driver import mode, wait_for
from tests.real.latent_faults import FAULTS, Ground, Where, try_fault
from zkprov.observe.host.links import LISTEN_S

pytestmark = pytest.mark.real
ON_HOSTS = [name for name, fault in FAULTS.items() if fault.where is Where.HOSTS] + ["the snapshots were deleted"]
DISKS = "three members with names"
VARIABLES = {"KEPT": "/root/kept", "UNIT": "/etc/systemd/system/zookeeper.service"}


def with_names(operator: Operator, count: int):
    names = {machine.name: {"zkprov_address": machine.name} for machine in operator.machines}
    return operator.of(count, host_vars=names, zkprov_tunnel=True)


@pytest.fixture(scope="module")
def named_members(machines_to_cut: Machines, zookeeper_archive, tmp_path_factory) -> Machines:
    _boot(machines_to_cut, "bare")
    with pytest.MonkeyPatch.context() as patch, ending_connections(patch):
        operator = Operator(machines_to_cut, zookeeper_archive, tmp_path_factory.mktemp("named"), BRIEF)
        with_names(operator, 3)("bootstrap", *QUICK, timeout_s=300).expect(0)
    for machine in machines_to_cut:
        machine.power_off()
        machine.keep_disk(DISKS)
    return machines_to_cut


@pytest.fixture
def ground(named_members: Machines, zookeeper_archive, tmp_path: Path) -> Iterator[Ground]:
    machines = named_members
    _boot(machines, DISKS)
    operator = Operator(machines, zookeeper_archive, tmp_path, BRIEF)
    zkprov = with_names(operator, 4)
    # the test itself cannot resolve the names
    *members, joiner = (msgspec.structs.replace(h, address=machines[h.name].address) for h in operator.hosts())
    wait_for(lambda: all(map(mode, members)), 120, "three serving members")

    def run(host, command: str) -> None:
        machines[host.name].shell(command)

    yield Ground(zkprov, members, joiner, run, lambda host: run(host, "systemctl stop zookeeper"), VARIABLES)
    # a machine's network outlasts its disks
    for machine in machines:
        machine.shell("nft delete table inet latent || true")


@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", ON_HOSTS)
def test_a_latent_fault_is_named_before_any_act(name: str, ground: Ground) -> None:
    try_fault(ground, FAULTS[name], QUICK)


@pytest.mark.timeout(600)
def test_no_listener_outlives_a_killed_zkprov(ground: Ground) -> None:
    fault = FAULTS["a firewall drops the election port"]
    follower = ground.hosts[fault.stopped]

    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((follower.address, follower.quorum_port)) == 0

    # the listener waits for a greeting that does not arrive
    ground.shell(
        fault.on,
        "nft 'table inet latent { chain rules { type filter hook output priority 0; tcp dport 2888 drop; }; }'",
    )
    running = ground.zkprov.start("check", "--timeout", "20")
    wait_for(is_listening, 60, "zkprov's listener")
    running.process.kill()
    running.wait()
    wait_for(lambda: not is_listening(), 2 * LISTEN_S, "the end of the listener")
    assert ground.all_serve()
