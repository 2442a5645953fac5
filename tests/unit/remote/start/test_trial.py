"""A trial never gives the server's user more rights than the server has."""

from __future__ import annotations

import os
import sys

import pytest

from zkprov.remote.start import trial
from zkprov.remote.start.trial import Trial


@pytest.mark.parametrize("user", [[], ["root"], ["0"]])
def test_a_unit_that_starts_as_root_is_not_tried(user, monkeypatch):
    monkeypatch.setattr(trial, "run", lambda *_, **__: pytest.fail("it ran"))
    assert Trial("/java", [], [], (1000, [1000])).why_sandbox_fails({"User": user}, []) is None


def test_a_trial_has_no_part_in_our_session(monkeypatch):
    monkeypatch.setattr(trial, "JAVA_S", 200)
    done = trial.run([sys.executable, "-c", "import os; print(os.getsid(0))"])
    assert int(done.stdout) != os.getsid(0)
