"""Adds up the outcomes of a run and the earlier passes, and writes the summary."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence

from tests.suites.catalog import SUITES, suite_of
from tests.suites.passes import Pass
from tests.suites.pytest_run import Outcome


class Results:
    """`earlier`: the passes that count without a new run. `outdated`: those of them whose conditions have changed since."""

    def __init__(self, tests: Sequence[str], earlier: Mapping[str, Pass], outdated: Collection[str] = ()) -> None:
        self._tests = tests
        self._outdated = outdated
        self._passed = dict(earlier)
        self._failed: list[str] = []
        self._skipped: dict[str, str] = {}
        self._problems: list[str] = []

    def add(self, name: str, outcome: Outcome, passed: Mapping[str, Pass]) -> None:
        self._passed.update(passed)
        self._failed += outcome.tally.failed
        self._skipped.update(outcome.tally.skipped)
        self._problems += [f"{name}: {problem}" for problem in outcome.problems]
        self._problems += [f"{name}: left running: {process}" for process in outcome.leftovers]

    @property
    def progress(self) -> str:
        return f"{len(self._tests) - len(self.not_run()):,} of {len(self._tests):,} tests, {len(self._failed)} failed"

    def not_run(self) -> list[str]:
        ended = {*self._passed, *self._failed, *self._skipped}
        return [test for test in self._tests if test not in ended]

    def table(self) -> Iterator[str]:
        """`minutes` adds up the tests that have passed, of which several ran at once."""
        yield f"{'suite':10} {'passed':>7} {'failed':>7} {'skipped':>8} {'not run':>8} {'minutes':>8}  passed on"
        columns = (self._passed, self._failed, self._skipped, self.not_run())
        for suite in SUITES:
            passed, failed, skipped, not_run = ([t for t in tests if suite_of(t) == suite] for tests in columns)
            if passed or failed or skipped or not_run:
                minutes = sum(self._passed[test].seconds for test in passed) / 60
                counts = f"{len(passed):>7} {len(failed):>7} {len(skipped):>8} {len(not_run):>8}"
                yield f"{suite.name:10} {counts} {minutes:>8.1f}  {self._commits(passed)}".rstrip()

    def _commits(self, tests: Sequence[str]) -> str:
        counts = Counter(self._passed[test].commit for test in tests)
        text = ", ".join(
            commit if len(counts) == 1 else f"{commit} ({count})" for commit, count in counts.most_common()
        )
        if outdated := sum(test in self._outdated for test in tests):
            text += f"; {outdated} before a change that they depend on"
        return text

    def failures(self, *, allows_skips: bool) -> list[str]:
        failures = [*self._failed, *self._problems]
        if not allows_skips:
            failures += [f"{test} (skipped: {why})" for test, why in self._skipped.items()]
        if not_run := self.not_run():
            failures.append(f"{len(not_run)} tests did not run")
        if not self._passed and not failures:
            failures.append("no test ran")
        return failures

    def closing_lines(self, *, allows_skips: bool) -> Iterator[str]:
        """`.ci/run` reads the last one."""
        failures = self.failures(allows_skips=allows_skips)
        yield from (f"FAILED {failure}" for failure in failures)
        totals = f"{len(self._passed)} passed, {len(failures)} failed"
        if allows_skips and self._skipped:
            reasons = Counter((suite_of(test).name, why) for test, why in self._skipped.items())
            yield from (f"NOT RUN {suite}: {count} skipped: {why}" for (suite, why), count in reasons.items())
            totals += f", {len(self._skipped)} skipped"
        yield totals
