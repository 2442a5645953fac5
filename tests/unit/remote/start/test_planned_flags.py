"""The check of the next start sees the flags that a step gives to the operator's unit."""

from __future__ import annotations

import subprocess
import sys
from types import SimpleNamespace

import pytest

from tests.unit.remote.software.test_unit_command import Host, host
from tests.unit.remote.start.test_next_start import BY_SCRIPT, files, obstacles, read, server_port
from zkprov.model.host.installed import JAVA_DROP_IN
from zkprov.remote.files import start_paths
from zkprov.remote.start.options import words_of

pytestmark = pytest.mark.programs

__all__ = ["files", "host", "server_port"]


@pytest.mark.usefixtures("server_port")
@pytest.mark.parametrize(
    "change", [{}, {"release": "3.9.5", "as_before_adoption": True, "gets_drop_in": True}], ids=["restart", "takeover"]
)
def test_a_flag_that_java_rejects_is_found_before_the_stop(host: Host, monkeypatch: pytest.MonkeyPatch, change) -> None:
    monkeypatch.setattr(start_paths, "UNIT_FOLDER", str(host.root / "etc"))
    (obstacle,) = obstacles(host, read(host, BY_SCRIPT, files=((JAVA_DROP_IN, "-XX:+Removed"),), **change))
    assert "Unrecognized VM option 'Removed'" in obstacle


def test_the_running_server_counts_as_started_with_the_flags_in_its_variable() -> None:
    """Otherwise each restart would need a trial."""
    command = [sys.executable, "-c", "print(flush=True); input()"]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}
    with subprocess.Popen(command, env={"_JAVA_OPTIONS": "-Xmx2g"}, **pipes) as process:
        process.stdout.readline()
        assert words_of(SimpleNamespace(pid=process.pid, words=[b"java", b"-Xmx1g"])) == ["-Xmx1g", "-Xmx2g"]
