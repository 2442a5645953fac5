"""Decides in which order the tests meet a mutant. Its effort lasts for only some dozens of them."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping, Sequence, Set
from itertools import accumulate, chain

from tests.mutants.fast_tests import FastTest, words_in
from tests.mutants.memory import Arcs, Trace
from tests.mutants.mutant import Mutant, source_of


def tests_for(
    mutant: Mutant, tests: Sequence[FastTest], traces: Mapping[str, Trace], useful: Set[str]
) -> list[FastTest]:
    """The tests that reach the mutant, from several rankings. Each ranking gets the same share of the time.

    `useful`: the names of tests that have caught another mutant of its function
    """
    lines = mutant.statement_lines
    quickest_first = sorted(tests, key=lambda test: traces[test.key].cpu_s)
    arcs = {test: traces[test.key].arcs.get(mutant.file, frozenset()) for test in quickest_first}
    reaching = {test: found for test, found in arcs.items() if any(line in lines for _, line in found)}
    rankings = (
        [test for test in reaching if test.name in useful],
        [test for test in reaching if test.is_about(mutant.file)],
        _by_paths(mutant, reaching),
        _by_words(mutant, list(reaching)),
        _with_new_arcs(reaching),
    )
    due_s = dict.fromkeys(reaching, math.inf)
    for ranking in rankings:
        for test, end_s in zip(ranking, accumulate(traces[test.key].cpu_s for test in ranking), strict=True):
            due_s[test] = min(due_s[test], end_s)
    return sorted(due_s, key=due_s.__getitem__)


def _by_paths(mutant: Mutant, arcs: Mapping[FastTest, Arcs]) -> list[FastTest]:
    """The first test of each path through the mutant's function, then the second one, and so on."""
    function = mutant.function
    taken: Counter[Arcs] = Counter()
    turns = {}
    for test, own in arcs.items():
        path = frozenset(arc for arc in own if function.first <= arc[1] <= function.last)
        turns[test] = taken[path]
        taken[path] += 1
    return sorted(turns, key=turns.__getitem__)


def _by_words(mutant: Mutant, tests: Sequence[FastTest]) -> list[FastTest]:
    """The tests that share words with the changed code and the name of its function. A rare word counts more."""
    lines = source_of(mutant.file).split("\n")[mutant.lines[0] - 1 : mutant.lines[-1]]
    words = words_in(" ".join([mutant.function.name, *lines]))
    shared = {test: test.words & words for test in tests if test.words & words}
    counts = Counter(chain.from_iterable(shared.values()))
    return sorted(shared, key=lambda test: -sum(counts[word] ** -0.5 for word in sorted(shared[test])))


def _with_new_arcs(arcs: Mapping[FastTest, Arcs]) -> list[FastTest]:
    """The tests that do something in the mutant's file that no test before them does."""
    seen: set[tuple[int, int]] = set()
    found = []
    for test, own in arcs.items():
        if not own <= seen:
            found.append(test)
            seen |= own
    return found
