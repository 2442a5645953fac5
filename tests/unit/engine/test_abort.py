"""A run is given up while some of its hosts cannot be asked, or have left the inventory: what is said of them, and when it is refused."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from tests.unit.facts_made import healthy
from tests.unit.facts_made import inventory as inventory_of
from tests.unit.handled import given_up
from tests.unit.operations.remove_node.test_plan import remove
from tests.unit.plans_made import plan
from zkprov.engine.result import Result
from zkprov.engine.staleness import check_same_place
from zkprov.ensemble.ledger import RunDocument
from zkprov.model.errors import BadInput, StaleError
from zkprov.model.inventory import Inventory
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import State
from zkprov.plan.step import Step, StepKind


def world(inventory: Inventory) -> Any:
    """As the real one: a host that the inventory does not have is bad input."""

    def host(name: str) -> Any:
        if inventory.host(name) is None:
            raise BadInput(f"no host {name}")
        return SimpleNamespace(fence_file=f"/var/lib/zkprov/{name}/run")

    return SimpleNamespace(inventory=inventory, host=host, inventory_host=inventory.host)


def without(name: str) -> Inventory:
    every = inventory_of()
    return msgspec.structs.replace(every, hosts=tuple(h for h in every.hosts if h.name != name))


def removal() -> tuple[Plan, Step]:
    """Of 5, whose server is about to be stopped: from then on its host has the fence."""
    made = remove(healthy(5), 5)
    assert isinstance(made, Plan)
    return made, next(s for s in made.steps if s.kind is StepKind.RETIRE)


def ended(inventory: Inventory, made: Plan, step: Step, fenced: str, undone: str | None = None) -> Result:
    run: Any = SimpleNamespace(plan=made, ensemble=world(inventory))
    return given_up(run, step, step.after, undone, (fenced,))


def test_a_fence_that_is_left_is_named_with_its_remedy() -> None:
    result = ended(inventory_of(), plan(), plan().steps[0], "zk4", "this step changed nothing")
    assert "zk4 could not be reached and still has this run's fence" in result.stands
    assert result.next == ("make zk4 reachable, then: zkprov abort  cleans up there",)


def test_who_left_the_inventory_too_is_named_with_its_server_and_its_fence() -> None:
    result = ended(without("zk5"), *removal(), "zk5")
    assert result.exit_code == 0 and "its disk is recorded (zkprov retired list)" in result.stands
    assert "zk5 is not in this inventory, so its server may still run" in result.stands
    assert "rm /var/lib/zkprov/zk5/run" in result.stands


def test_one_that_is_in_the_list_has_no_fence_to_be_named() -> None:
    made, _ = removal()
    result = ended(without("zk5"), made, made.steps[0], "zk5", "this step changed nothing")
    assert result.stands == "members {1,2,3,4} +5o"


def test_without_another_host_of_the_run_it_is_refused_before_anything_is_recorded() -> None:
    """In the last wait no host is touched, and the joiner's has the fence all the same."""
    standing = RunDocument("4f1c00", State.STOPPED, 4, 0, "you", plan())
    check_same_place(world(inventory_of()), standing)
    with pytest.raises(
        StaleError, match="zk4: not in the inventory, but run 4f1c00 may have left its fence"
    ) as refused:
        check_same_place(world(without("zk4")), standing)
    assert refused.value.remedy == "put zk4 back into the inventory as it was, then: zkprov abort"


def test_who_leaves_may_be_out_of_the_inventory() -> None:
    made, step = removal()
    check_same_place(world(without("zk5")), RunDocument(made.id, State.STOPPED, step.number, 0, "you", made))
