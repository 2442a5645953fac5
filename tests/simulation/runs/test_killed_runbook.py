"""A runbook that is killed between two of its records passes over no failure, and loses no notification."""

from __future__ import annotations

import pytest

from tests.simulation.explore.runbooks import Case, play_runbooks

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("record", [8, 9, 14], ids=["failure of the step", "failure of the run", "end"])
def test_it_ends_as_without_the_kill(record):
    findings = play_runbooks([Case(hook_fails=True, point=f"runbook: after journal keep #{record}", signal="kill")])
    assert not findings.counts, findings.as_scenarios()
