"""The obstacles of a new host that is this machine, and the advice for a firewall. The others are in the simulation, and in tests/hosts."""

import pytest
from msgspec.structs import replace

from tests.support.fake_ensemble import fake_ensemble, inventory_of
from tests.support.surveys import healthy, host, server
from zkprov.model.inventory.hosts import Access, InventoryHost
from zkprov.model.suggestion import Verb, remedy_text
from zkprov.model.survey.facts import Reach
from zkprov.operations.new_hosts import Examination


@pytest.mark.parametrize(("address", "evidence"), [("known", []), ("unknown", [("unknown does not resolve",)])])
def test_its_address_must_resolve(address, evidence):
    members = healthy(3)
    inventory = inventory_of(InventoryHost("zk4", address, connection="local"))
    ensemble = fake_ensemble(inventory, members.survey, dns={"known": "10.0.0.4"})
    examination = Examination(ensemble, members.topology, Verb.ADD_NODE.command("zk4"))
    found = examination.obstacles(members.topology.live, {"zk4": server(4)})
    assert [obstacle.evidence for obstacle in found] == evidence


@pytest.mark.parametrize(
    ("tunnel", "advice"),
    [(False, "sudo ufw allow 2181/tcp"), (True, "open TCP 2181 for your clients, as on the members")],
)
def test_the_client_port_is_opened_to_all_only_if_the_members_admit_all(tunnel, advice):
    """zk4 reaches the members, and its firewall admits nothing. Members that need a tunnel do not admit all."""

    def reachability(asked, names):
        resolved = {name: (name,) for name in names}
        for listed, ports in asked:
            outcomes = dict.fromkeys(ports, "open" if listed.name == "zk4" else "no answer")
            yield Reach(listed.name, resolved, ports=outcomes, firewall="ufw")

    members = healthy(3)
    hosts = [
        replace(host(number), connection="ssh", access=Access(f"10.0.0.{number}"), tunnel=tunnel)
        for number in (1, 2, 3, 4)
    ]
    ensemble = fake_ensemble(inventory_of(*hosts), members.survey)
    ensemble.machines.reachability = reachability
    examination = Examination(ensemble, members.topology, Verb.ADD_NODE.command("zk4"))
    (obstacle,) = examination._of_network(members.topology.live, {"zk4": server(4)})
    assert advice in remedy_text(obstacle.next)
    assert ("allow 2181" in remedy_text(obstacle.next)) is not tunnel
