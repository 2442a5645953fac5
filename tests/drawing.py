"""Draws the sample of tests. It depends only on the test names and a seed, so all workers draw the same one."""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import NamedTuple

SEED = 1
"""Draws the sample of `make test`, in CI too. Other seeds are for `make test-all` and for manual runs."""
FILES_DRAWN = {"tests/real": 2, "tests/faults": 1, "tests/hosts": 1, "tests/incidents": 1}
"""Suite → how many of its files a sample takes, besides the tests that are marked `always`.

Whole files are drawn because their tests share servers. A new test therefore makes no sample longer.
"""


class Matrix(NamedTuple):
    """A group of test cases, of which `keep` are drawn. Of all matrices with the same `among`, only one is drawn."""

    name: str
    keep: int
    among: str = ""


def left_out(cases: Mapping[str, Matrix], seed: int) -> set[str]:
    """The node ids of the `cases` that are not in the sample of `seed`."""
    cases_of: dict[str, list[str]] = defaultdict(list)
    keep: dict[str, int] = {}
    rivals: dict[str, set[str]] = defaultdict(set)
    for case, matrix in cases.items():
        cases_of[matrix.name].append(case)
        keep[matrix.name] = matrix.keep
        if matrix.among:
            rivals[matrix.among].add(matrix.name)

    for among, names in rivals.items():
        winner = random.Random(f"{seed}:{among}").choice(sorted(names))
        for name in names - {winner}:
            keep[name] = 0

    drawn: set[str] = set()
    for name, candidates in cases_of.items():
        count = min(keep[name], len(candidates))
        drawn.update(random.Random(f"{seed}:{name}").sample(candidates, count))
    return set(cases) - drawn


def left_out_with_file(tests: Collection[str], seed: int) -> set[str]:
    """The node ids of the `tests` whose file is not in the sample of `seed`."""
    file_of = {test: test.partition("::")[0] for test in tests}

    def rank(file: str) -> float:
        # each file has its own random number, so that a new file rarely changes the sample
        return random.Random(f"{seed}:{file}").random()

    not_drawn: set[str] = set()
    for suite, count in FILES_DRAWN.items():
        files = {file for file in file_of.values() if file.startswith(f"{suite}/")}
        not_drawn.update(sorted(files, key=rank)[count:])
    return {test for test, file in file_of.items() if file in not_drawn}
