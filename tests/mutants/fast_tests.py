"""The tests that may catch a mutant. All of them are part of `make check`."""

from __future__ import annotations

import pytest
from _pytest.runner import runtestprotocol

from tests.mutants.mutant import digest

SCENARIOS = "tests/simulation/test_scenarios.py"
FILES = (
    SCENARIOS,
    "tests/simulation/test_add_steps.py",
    "tests/simulation/test_remove_steps.py",
    "tests/simulation/test_run_ends.py",
    "tests/cases/test_prove_cases.py",
    "tests/unit/checks/test_newcomers.py",
    "tests/simulation/test_gates.py",
    "tests/simulation/test_last_moment.py",
    "tests/simulation/test_time_limits.py",
    "tests/simulation/test_undo.py",
    "tests/unit/ensemble/test_reconfig.py",
    "tests/unit/proof",
)
MARKS = "not (slow or hypothesis or real)"


class FastTest:
    """A test that can be run many times. `key` changes with its text."""

    def __init__(self, item: pytest.Item) -> None:
        self._item = item
        self.name = item.nodeid
        self.is_scenario = self.name.startswith(f"{SCENARIOS}::test_scenarios[")
        text = item.callspec.params["case"].printed if self.is_scenario else item.path.read_text()
        self.key = f"{self.name} {digest(text)}"

    def passes(self) -> bool:
        # pytest would spend most of the time on the text of a failure
        self._item.repr_failure = lambda excinfo, style=None: "failed"
        return not any(report.failed for report in runtestprotocol(self._item, log=False))
