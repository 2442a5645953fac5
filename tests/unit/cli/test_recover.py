"""The plan of a recovery or a restore checks its options, and says what happens to the operator's own units."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from tests.unit.facts_made import host, inventory
from zkprov.cli.founding_command import show_and_found
from zkprov.cli.recover import unit_notes
from zkprov.model.errors import BadInput


def test_only_hosts_with_a_unit_are_named():
    hosts = {
        "zk1": replace(host(1), connection="ssh"),
        "zk2": replace(host(2), connection="ssh", start_command="start-zk"),
        "zk3": replace(host(3), connection="local"),
    }
    listed = inventory(3, **hosts)
    assert unit_notes(("zk1", "zk2", "zk3"), listed)[0] == "on zk1:"
    assert unit_notes(("zk2", "zk3"), listed) == ()


def test_a_short_newcomer_period_is_refused_before_the_plan_is_shown():
    ensemble = SimpleNamespace(inventory=inventory(3))
    given = {"season_s": 20.0, "sample_interval_s": 0.5, "dry_run": True}
    with pytest.raises(BadInput, match="needs a reason"):
        show_and_found(None, ensemble, given, object(), nothing="", show=pytest.fail, carry_out=pytest.fail)
