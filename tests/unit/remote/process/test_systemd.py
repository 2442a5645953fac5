"""A systemd that gives no answer is not taken for a unit that has stopped."""

from __future__ import annotations

import pytest

from zkprov.remote.problem import Problem
from zkprov.remote.process import systemd

pytestmark = pytest.mark.programs


def test_a_failed_question_is_an_error_only_where_systemd_runs(tmp_path, monkeypatch):
    systemctl = tmp_path / "systemctl"
    systemctl.write_text("#!/bin/sh\necho 'Failed to get properties: Connection timed out' >&2\nexit 1\n")
    systemctl.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(systemd, "RUNNING_SYSTEMD", str(tmp_path / "system"))
    assert systemd.unit_state("zookeeper") == {}

    (tmp_path / "system").mkdir()
    with pytest.raises(Problem, match="Connection timed out"):
        systemd.unit_state("zookeeper")
