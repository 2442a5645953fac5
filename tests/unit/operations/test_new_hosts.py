"""The obstacles of a new host that is this machine. Those of other hosts are in the simulation, and in tests/hosts."""

import pytest

from tests.support.fake_ensemble import fake_ensemble, inventory_of
from tests.support.surveys import healthy, server
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.suggestion import Verb
from zkprov.operations.new_hosts import Examination


@pytest.mark.parametrize(("address", "evidence"), [("known", []), ("unknown", [("unknown does not resolve",)])])
def test_its_address_must_resolve(address, evidence):
    members = healthy(3)
    inventory = inventory_of(InventoryHost("zk4", address, connection="local"))
    ensemble = fake_ensemble(inventory, members.survey, dns={"known": "10.0.0.4"})
    examination = Examination(ensemble, members.topology, Verb.ADD_NODE.command("zk4"))
    found = examination.obstacles(members.topology.live, {"zk4": server(4)})
    assert [obstacle.evidence for obstacle in found] == evidence
