"""A change of address: its proof, the refusal if zkprov would lose access, and the probe for open ports."""

from __future__ import annotations

import socket

import msgspec
import pytest

from tests.support.fake_ensemble import FixedServers, inventory_of
from tests.support.plans import PROVENANCE
from tests.support.surveys import SETTINGS, FakeSurvey, disk_of, ensemble, healthy, host, inventory, outage
from zkprov.checks.blocker import Blocker
from zkprov.checks.gates.one_quorum import prove_move
from zkprov.checks.verdict import Purpose
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.reachability import listening_places
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import ClientAddress, HostPort, Server, ServerAddress
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.tls_mode import TlsMode
from zkprov.operations.set_address.plan import SetAddressRequest, plan_address, wanted_line
from zkprov.plan.plan import Options, Plan


def to(server_id: int, *, port: int = 2888, client: int = 2200) -> Server:
    return Server(
        server_id, (ServerAddress(f"10.0.0.{server_id}", port, 3888),), client=ClientAddress(client, "0.0.0.0")
    )


def planned(made: FakeSurvey, want: Server, at: InventoryHost) -> Plan | Blocker:
    request = SetAddressRequest(PROVENANCE, Options(settle_s=0.0), at.name, want)
    return plan_address(made.health(Purpose.CHANGE), inventory(9, **{at.name: at}), request)


def verdicts(made: FakeSurvey, want: Server) -> set[str]:
    live = made.health().topology.live
    assert live is not None
    return {str(p.verdict) for _, p in prove_move(made.health().topology, live, want)}


@pytest.mark.parametrize(
    ("in_zoo_cfg", "stays"), [({"clientPort": "2181"}, True), ({"clientPort": "2200"}, False), ({}, False)]
)
def test_a_client_port_in_zoo_cfg_stays_there(in_zoo_cfg, stays):
    line = msgspec.structs.replace(to(1), client=None)
    wanted = wanted_line(line, host(1, quorum_port=2900), Disk(my_id=1, settings=in_zoo_cfg))
    assert (wanted.address.quorum_port, wanted.client is None) == (2900, stays)


def test_a_move_is_proved_and_the_proof_can_fail() -> None:
    assert verdicts(healthy(3), to(1, port=2900)) == {"safe"}
    # whatever place 1 has, the other four elect under their own list
    assert verdicts(outage(), to(1, port=2900)) == {"unsafe"}


@pytest.mark.parametrize(
    ("more", "why"),
    [
        ({"posture": TlsMode.TLS}, "TLS only to the address in the inventory"),
        ({"client_sasl": True}, "SASL credentials only to the address in the inventory"),
        ({"connection": "ssh", "tunnel": True}, "tunnel leads only to the address in the inventory"),
    ],
)
def test_a_member_that_zkprov_reaches_at_one_address_only_must_keep_it(more: dict[str, object], why: str) -> None:
    at = msgspec.structs.replace(host(1), **more)
    moved = msgspec.structs.replace(to(1), addresses=(ServerAddress("zk1.example.com", 2888, 3888),))
    made = planned(healthy(3), moved, at)
    assert isinstance(made, Blocker) and made.exit_code == 4 and why in " ".join(made.evidence) and len(made.next) == 2
    ports = planned(healthy(3), to(1, port=2900, client=2181), at)
    assert isinstance(ports, Plan) and ports.steps, "what is between servers is no matter of it"


def test_only_open_ports_are_reported_as_listening() -> None:
    world = Ensemble(inventory_of(host(1)), servers=FixedServers())
    with socket.create_server(("127.0.0.1", 0)) as open_, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        here, not_here = (HostPort("127.0.0.1", s.getsockname()[1]) for s in (open_, closed))
        assert listening_places(world, "zk1", {here, not_here}) == {here}


def test_a_plain_port_that_opens_beside_the_tls_port_is_a_warning() -> None:
    closed = [msgspec.structs.replace(to(i), client=ClientAddress(2181, "127.0.0.1")) for i in (1, 2, 3)]
    made = ensemble(Members.of(*closed).at_version(healthy(3).live.version), 3)
    for i in (1, 2, 3):
        made = made.having(i, disk=disk_of(i, made.live, settings=SETTINGS | {"secureClientPort": "2281"}))
    plan = planned(made, to(1), host(1, client_port=2200))
    assert isinstance(plan, Plan), plan
    assert plan.warnings == ("weaker security on zk1: the client port without TLS opens to other hosts",)
