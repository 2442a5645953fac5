"""The lines below the verdict of `status`."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import ensemble, healthy
from tests.unit.cli.inspect.test_status_server import update_of
from zkprov.reports.status.text import fact_lines


@pytest.mark.parametrize(
    ("weight", "lines"), [(1, []), (10, ["writes stop without zk1, even if all other voters run"])]
)
def test_names_a_server_that_every_quorum_needs(weight: int, lines: list[str]) -> None:
    live = msgspec.structs.replace(healthy(3).live, groups=((1, (1, 2, 3)),), weights=((1, weight),))
    status = update_of(ensemble(live, 3)).ensembles[0].status
    assert [line for line in fact_lines(status) if "writes stop" in line] == lines
