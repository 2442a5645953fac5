"""Each latent fault of links and hosts is named before a server stops. The servers know each other by their names."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import msgspec
import pytest

from tests.hosts.conftest import _boot, ending_connections
from tests.hosts.machines import Machines
from tests.hosts.operator import BRIEF, QUICK, Operator
from tests.real.driver import mode, wait_for
from tests.real.latent_faults import FAULTS, NEW_DATA, Ground, SharedGround, Where, Who, name_fault, try_all_commands
from zkprov.observe.host.links import LISTEN_S

pytestmark = pytest.mark.real
OF_JOINER = "a firewall rejects the joiner's quorum port"
OF_MEMBERS = [name for name, fault in FAULTS.items() if fault.where is Where.HOSTS and name != OF_JOINER]
ASKED = ("check", "restart")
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


@contextmanager
def booted(machines: Machines, archive: tuple[Path, str], folder: Path) -> Iterator[Ground]:
    _boot(machines, DISKS)
    operator = Operator(machines, archive, folder, BRIEF)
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


@pytest.fixture(scope="module")
def shared(named_members: Machines, zookeeper_archive, tmp_path_factory) -> Iterator[SharedGround]:
    made = SharedGround(lambda: booted(named_members, zookeeper_archive, tmp_path_factory.mktemp("latent")))
    with closing(made):
        yield made


@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", OF_MEMBERS)
def test_a_latent_fault_is_named_before_any_act(name: str, shared: SharedGround) -> None:
    with shared.borrow() as ensemble:
        name_fault(ensemble, FAULTS[name], QUICK, ASKED)


@pytest.mark.timeout(600)
def test_no_listener_outlives_a_killed_zkprov(shared: SharedGround) -> None:
    with shared.borrow() as ensemble:
        follower = ensemble.hosts[Who.FOLLOWER]

        def is_listening() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex((follower.address, follower.quorum_port)) == 0

        # the listener waits for a greeting that does not arrive
        ensemble.shell(
            Who.LEADER,
            "nft 'table inet latent { chain rules { type filter hook output priority 0; tcp dport 2888 drop; }; }'",
        )
        running = ensemble.zkprov.start("check", "--timeout", "20")
        wait_for(is_listening, 60, "zkprov's listener")
        running.process.kill()
        running.wait()
        wait_for(lambda: not is_listening(), 2 * LISTEN_S, "the end of the listener")
        assert ensemble.all_serve()
        ensemble.shell(Who.LEADER, "nft delete table inet latent")


@pytest.mark.timeout(600)
def test_a_fault_of_the_joiner_stops_only_its_addition(shared: SharedGround) -> None:
    with shared.borrow() as ensemble:
        try_all_commands(ensemble, FAULTS[OF_JOINER], QUICK)


@pytest.mark.timeout(600)
def test_the_suggested_commands_repair_a_member(shared: SharedGround) -> None:
    with shared.borrow() as ensemble:
        ensemble.is_changed = True  # the member becomes a newcomer
        name_fault(ensemble, FAULTS["the snapshots were deleted"]._replace(repair=NEW_DATA), QUICK, ASKED)
