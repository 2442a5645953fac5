"""Runs that wait for the lock take turns, and are no clients of the ensemble."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Zkprov, client, wait_for

pytestmark = pytest.mark.real


def test_a_waiting_run_is_not_reported_as_a_lost_client(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0)
    options = (*QUICK, "--timeout", "10", "--lock-timeout", "3m")
    with client(*lab.founders, lab=lab) as session, session.Lock("/zkprov/lock", "her@there run 77"):
        runs = [Zkprov(lab, tmp_path / name).start("restart", name, *options) for name in ("zk1", "zk2", "zk3")]
        wait_for(lambda: all("waiting for the lock" in run.err for run in runs), 90, "all runs to wait")
    for run in runs:
        assert "did not appear on another member" not in run.wait(240).expect(0).said
