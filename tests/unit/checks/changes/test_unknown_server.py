"""A server that the survey does not have is never taken for one with a similar name."""

import msgspec
import pytest

from tests.support.surveys import healthy
from zkprov.checks.changes.stop_or_remove import names_in_survey
from zkprov.checks.health import check_health
from zkprov.model.errors import BadInput


def error_for(name, in_inventory):
    """For five members, of which the inventory has the first `in_inventory`."""
    survey = healthy(5).survey
    listed = [msgspec.structs.replace(f, known_as=("inventory",)) for f in survey.servers[:in_inventory]]
    found = [msgspec.structs.replace(f, name=str(f.client), known_as=()) for f in survey.servers[in_inventory:]]
    with pytest.raises(BadInput) as raised:
        names_in_survey(check_health(msgspec.structs.replace(survey, servers=(*listed, *found))), [name])
    return raised.value


def test_a_member_that_the_inventory_lacks_is_named():
    error = error_for("zk5", 4)
    assert "the inventory lacks a member: id 5 at" in error.problem
    assert "add it to the inventory" in error.remedy and "zk4" not in error.remedy


@pytest.mark.parametrize("in_inventory", [0, 5])
def test_a_typing_error_gets_no_proposal(in_inventory):
    error = error_for("zk55", in_inventory)
    assert error.problem == "no server 'zk55'" and error.remedy.startswith("zkprov status")
