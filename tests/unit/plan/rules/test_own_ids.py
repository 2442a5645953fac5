"""A new server gets the id that the operator's own variable has for it, because a role would write that into `myid`."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.support.plans import PROVENANCE
from tests.support.surveys import disk_of, ensemble, healthy, host, inventory, members
from tests.unit.plan.rules.test_admission import given_id, refused
from zkprov.checks.blocker import Blocker
from zkprov.checks.verdict import Purpose
from zkprov.inventory.own_ids import possible_ids
from zkprov.model.cluster.server import Role
from zkprov.model.security.sasl import SERVER
from zkprov.operations.add_node.plan import AddRequest, plan_add
from zkprov.plan.plan import Options, Plan


def add(columns: dict[str, tuple[object, ...]], given: int | None = None) -> Plan | Blocker:
    """Adds zk4 to zk1, zk2 and zk3. `columns`: variable → its values on these four hosts."""
    variables = {f"zk{row + 1}": {name: values[row] for name, values in columns.items()} for row in range(4)}
    new = host(4, id=given)
    listed = replace(inventory(4, zk4=new), possible_ids=possible_ids(variables))
    request = AddRequest(PROVENANCE, Options(role=Role.OBSERVER), (new,))
    return plan_add(healthy(3).spare("zk4").health(Purpose.CHANGE), listed, request)


@pytest.mark.parametrize(
    ("columns", "expected", "variable"),
    [
        ({"zookeeper_server_id": (1, 2, 3, 13)}, 13, "zookeeper_server_id"),
        ({"myid": ("1", "2", "3", "13")}, 13, "myid"),
        ({"zk_number": (1, 2, 3, 13)}, 13, "zk_number"),
        ({"broker_id": (1, 2, 3, 7), "zoo_id": (1, 2, 3, 13)}, 13, "zoo_id"),
        ({"broker_id": (1, 2, 3, 7), "zk_id": (1, 2, 5, 13)}, 7, "broker_id"),
        ({"zk_id": (1, 2, None, 13)}, 4, ""),
        ({"zk_id": (1, 2, 3, None)}, 4, ""),
        ({"rack_id": (1, 2, 3, 1)}, 4, ""),
        ({"priority": (1, 2, 3, 13)}, 4, ""),
    ],
)
def test_the_plan_names_the_variable_that_gives_the_id(columns, expected: int, variable: str) -> None:
    plan = add(columns)
    assert given_id(plan) == expected
    notes = [note for note in plan.notes if "gets id" in note]
    assert notes == ([f"zk4 gets id {expected} from {variable}, which has the id of each member"] if variable else [])


def test_zkprov_id_wins() -> None:
    assert given_id(add({"zk_id": (1, 2, 3, 13)}, given=8)) == 8


def test_the_id_of_a_member_is_refused_with_its_variable() -> None:
    told = refused(add({"zookeeper_id": (1, 2, 3, 3)}))
    assert "id 3 of zk4 is already used" in told and "from zookeeper_id" in told


@pytest.mark.parametrize(("needs_sasl", "expected"), [("false", 1), ("true", 14)])
def test_with_quorum_sasl_a_free_id_is_above_those_of_the_members(needs_sasl: str, expected: int) -> None:
    live = members((11, 12, 13))
    disk = disk_of(11, live, settings={**disk_of(11, live).settings, SERVER: needs_sasl})
    made = ensemble(live, 13).having(11, disk=disk).spare("zk4")
    new = host(4, id=None)
    request = AddRequest(PROVENANCE, Options(role=Role.OBSERVER), (new,))
    listed = replace(inventory(0), hosts=(*map(host, live.ids), new))
    assert given_id(plan_add(made.health(Purpose.CHANGE), listed, request)) == expected
