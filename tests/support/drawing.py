"""Draws the sample of tests. It depends only on the test names and a seed, so all workers draw the same one."""

from __future__ import annotations

import random
from collections import Counter, defaultdict
from collections.abc import Mapping, Set
from typing import NamedTuple

SEED = 1
"""Of `make test` and `make test-all`, in CI too. Other seeds are for manual runs."""
WITHOUT_SERVERS = ("unit", "cases", "simulation")
"""Of all other suites, a sample has only the tests that are marked `always`."""
SIMULATION_STRIDE = 5
"""The quick part has one of so many tests of each file of the simulation, and all that are marked `guard`."""
CHECK_STRIDE = 10
"""`make check` has one of so many tests of the simulation that the quick part has drawn, and all that are marked `guard`."""


class Matrix(NamedTuple):
    """A group of test cases, of which `keep` are drawn."""

    name: str
    keep: int


def left_out(cases: Mapping[str, Matrix], seed: int) -> set[str]:
    """The node ids of the `cases` that are not in the sample of `seed`."""
    cases_of: dict[Matrix, list[str]] = defaultdict(list)
    for case, matrix in cases.items():
        cases_of[matrix].append(case)

    drawn: set[str] = set()
    for matrix, candidates in cases_of.items():
        count = min(matrix.keep, len(candidates))
        drawn.update(random.Random(f"{seed}:{matrix.name}").sample(candidates, count))
    return set(cases) - drawn


def needs_servers(test: str) -> bool:
    """`test`: a node id."""
    top, _, rest = test.partition("/")
    return top == "tests" and rest.partition("/")[0] not in WITHOUT_SERVERS


def not_quick(markers: Mapping[str, Set[str]], seed: int) -> dict[str, str]:
    """Test → why the quick part of the sample lacks it. `markers`: test → its markers, in the order of collection.

    Positions decide, and not names, so that another release of pytest divides the sample in the same way.
    """
    positions = Counter[str]()
    reasons = {}
    for test, marks in markers.items():
        file = test.partition("::")[0]
        positions[file] += 1
        is_drawn = "guard" in marks or (positions[file] - seed) % SIMULATION_STRIDE == 0
        if needs_servers(test) and "main_changes" not in marks:
            reasons[test] = "on real servers or test machines"
        elif "programs" in marks:
            reasons[test] = "that start programs, such as Ansible or ssh"
        elif "slow" in marks and "guard" not in marks:
            reasons[test] = "that are slow"
        elif file.startswith("tests/simulation/") and not is_drawn:
            reasons[test] = "of the simulation"
    return reasons


def not_checked(markers: Mapping[str, Set[str]], seed: int) -> set[str]:
    """The tests that `make check` lacks. It has a part of the quick ones."""
    others = not_quick(markers, seed).keys()
    of_simulation = (test for test in markers if test.startswith("tests/simulation/") and test not in others)
    drawn = [test for test in of_simulation if "guard" not in markers[test]]
    return others | set(drawn).difference(drawn[seed % CHECK_STRIDE :: CHECK_STRIDE])
