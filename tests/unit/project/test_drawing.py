"""`make check` has each test of a guard, and a tenth of the other scenarios of `make test`."""

import pytest

from tests.support.drawing import not_checked, not_quick


@pytest.mark.parametrize("seed", [1, 2, 17])
def test_check_has_a_part_of_the_quick_tests(seed: int) -> None:
    others = {f"tests/simulation/test_a.py::test_{number}": set() for number in range(100)}
    always = {"tests/simulation/test_a.py::test_guard": {"guard", "slow"}, "tests/unit/test_b.py::test_it": set()}
    markers = others | always | {"tests/unit/test_b.py::test_program": {"programs"}}
    checked = markers.keys() - not_checked(markers, seed)
    assert checked >= always.keys() and len(checked) == len(always) + 2
    assert checked.isdisjoint(not_quick(markers, seed))
