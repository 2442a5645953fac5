"""Each kind of change has the same outcome in containers as on other hosts."""

from __future__ import annotations

import pytest

from tests.simulation.explore.changes import CHANGES
from tests.simulation.explore.checked_play import play_checked

# scenarios/containers.txt has the changes that need an edit of the Compose file, and containers have no unit to change
OTHERWISE = ("upgrade", "upgrade-static", "downgrade", "sync-release", "revert")
OTHERWISE += ("adopt-unit", "upgrade-unit", "downgrade-unit")
# `--same-host` empties no container, and refills no container of a static ensemble
REFUSED = ("replace-data", "replace-data-static", "replace-disk-static")


@pytest.mark.parametrize(
    "change", [one for one in CHANGES if one.name not in OTHERWISE], ids=lambda change: change.name
)
def test_a_change_in_containers_ends_as_on_other_hosts(change):
    layout, *situation = change.before
    played = play_checked((layout, "in containers", *situation, change.command))
    if change.name in REFUSED:
        assert played.text == "refused: R5; members {1,2,3}"
    else:
        assert played.text == play_checked((*change.before, change.command)).text
    assert played.violation is None
