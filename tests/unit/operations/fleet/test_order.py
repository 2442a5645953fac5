"""Which ensembles are changed first."""

from __future__ import annotations

import pytest

from zkprov.model.errors import BadInput
from zkprov.operations.fleet.plan import FleetOptions, ordered

NAMES = ("a", "b", "c", "d")


def test_canaries_are_named_else_marked_else_the_first() -> None:
    assert ordered(NAMES, set(), FleetOptions()) == (("a",), ("b", "c", "d"))
    assert ordered(NAMES, {"d", "b"}, FleetOptions()) == (("b", "d"), ("a", "c"))
    assert ordered(NAMES, {"d"}, FleetOptions(canaries=("c",))) == (("c",), ("a", "b", "d"))
    with pytest.raises(BadInput, match="'x' is none of the ensembles"):
        ordered(NAMES, set(), FleetOptions(canaries=("x",)))
