"""Which tests a run takes. Test names and a seed decide it alone, so that every worker decides the same."""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import NamedTuple

SEED = 1
"""Draws the sample of `make test`, in CI too. Other seeds are for `make test-all` and for a person who looks for more."""
FILES_DRAWN = {"tests/real": 2, "tests/faults": 1, "tests/hosts": 1, "tests/incidents": 1}
"""Suite → how many of its files a sample takes, besides the tests that are marked `always`.

Whole files are drawn because their tests share servers. A new test therefore makes no sample longer.
"""


class Matrix(NamedTuple):
    """What a case belongs to. `keep` of its cases are drawn. Of all matrices `among` the same only one is drawn at all."""

    name: str
    keep: int
    among: str = ""


def left_out(cases: Mapping[str, Matrix], seed: int) -> set[str]:
    """Those of `cases`, by node id, that are not in the sample of `seed`."""
    of: dict[str, list[str]] = defaultdict(list)
    keep: dict[str, int] = {}
    rivals: dict[str, set[str]] = defaultdict(set)
    for case, matrix in cases.items():
        of[matrix.name].append(case)
        keep[matrix.name] = matrix.keep
        if matrix.among:
            rivals[matrix.among].add(matrix.name)
    for among, names in rivals.items():
        for name in names - {random.Random(f"{seed}:{among}").choice(sorted(names))}:
            keep[name] = 0
    drawn = {
        case
        for name, its in of.items()
        for case in random.Random(f"{seed}:{name}").sample(its, min(keep[name], len(its)))
    }
    return set(cases) - drawn


def left_out_with_file(tests: Collection[str], seed: int) -> set[str]:
    """Those of `tests`, by node id, whose file is not in the sample of `seed`."""
    file_of = {test: test.partition("::")[0] for test in tests}

    def lot(file: str) -> float:
        # each file has its own, so that a new file rarely changes the sample
        return random.Random(f"{seed}:{file}").random()

    not_drawn: set[str] = set()
    for suite, count in FILES_DRAWN.items():
        files = {file for file in file_of.values() if file.startswith(f"{suite}/")}
        not_drawn.update(sorted(files, key=lot)[count:])
    return {test for test, file in file_of.items() if file in not_drawn}
