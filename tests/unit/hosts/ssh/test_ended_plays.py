"""However zkprov ends during a playbook or a hook, it leaves no process, and no file with its environment."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
from pathlib import Path

import ansible_runner
import pytest

from tests.support.pace import patient
from tests.unit.hosts.ssh.test_playbooks import HOST, folder, hook, inventory, playbook, processes_with, until
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.model.errors import InterruptedRun, NotHealthyError
from zkprov.system.orphans import kill_marked

pytestmark = pytest.mark.programs

__all__ = ["folder", "inventory"]

TOKEN = "planted-7f3a"
ZKPROV = """
import signal, sys
from pathlib import Path
from zkprov.cli.common import interrupted, signal_handler
from zkprov.hosts.ssh.playbooks import Plays

state, inventory, folder, artifacts = sys.argv[1:]
signal.signal(signal.SIGHUP, signal.SIG_DFL)
stop = signal_handler.SignalHandler().stop
if state == "planning":
    interrupted.raise_on_signal()
if state == "hanging":
    signal_handler.GIVE_UP_S = 0
    stop = None
Plays(inventory, playbooks=Path(folder), artifacts=Path(artifacts), stop=stop).hooks("before", "stop", "zk1", "run")
"""


def files_with_token(top: Path) -> list[str]:
    return subprocess.run(["grep", "-rls", TOKEN, top], capture_output=True, text=True, check=False).stdout.split()


@pytest.mark.parametrize("kind", ["playbook", "command"])
@pytest.mark.parametrize(
    ("state", "ending"),
    [
        ("running", "SIGTERM"),
        ("running", "SIGKILL"),
        ("running", "SIGHUP"),
        ("planning", "SIGINT"),
        ("hanging", "SIGTERM"),
    ],
)
def test_nothing_is_left(inventory: Path, folder: Path, tmp_path: Path, kind: str, state: str, ending: str) -> None:
    seconds = f"5000.{os.getpid()}"
    if kind == "playbook":
        shows_token = "- ansible.builtin.debug: {msg: \"{{ lookup('env', 'COMMENT_TOKEN') }}\"}"
        playbook(folder, "before-stop", f"{shows_token}\n- ansible.builtin.command: sleep {seconds}")
    else:
        hook(folder, "before-stop", f"env; sleep {seconds}")
    artifacts = tmp_path / "plays"
    token = f"{TOKEN}-{os.getpid()}"
    command = [sys.executable, "-c", ZKPROV, state, inventory, folder, artifacts]
    with subprocess.Popen(command, env={**os.environ, "COMMENT_TOKEN": token}, start_new_session=True) as zkprov:
        try:
            until(lambda: processes_with(seconds))
            # an event is in a file until zkprov has read it
            until(lambda: not files_with_token(tmp_path))
            os.killpg(zkprov.pid, signal.Signals[ending])
            zkprov.wait(patient(60))
            until(lambda: not processes_with(seconds) and not processes_with(str(inventory)))
            until(lambda: not list(artifacts.glob(".play-*")))
        finally:
            kill_marked(f"COMMENT_TOKEN={token}")


def test_a_play_notices_a_signal_long_before_the_forced_exit(
    inventory: Path, folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = ansible_runner.run
    runners = []
    monkeypatch.setattr(ansible_runner, "run", lambda **options: run(**options, finished_callback=runners.append))
    monkeypatch.delattr(os, "memfd_create", raising=False)
    playbook(folder, "any", "- ansible.builtin.debug:")
    Plays(str(inventory), playbooks=folder, artifacts=tmp_path / "plays").play("any", HOST)
    assert [runner.config.pexpect_timeout for runner in runners] == [0.2]


class LateSignal(threading.Event):
    """It arrives 3 s after a wait has begun."""

    def wait(self, timeout: float) -> bool:
        return timeout > 3


@pytest.mark.parametrize(
    ("kind", "in_gitlab", "error"),
    [("playbook", "true", InterruptedRun), ("command", "true", InterruptedRun), ("command", "", NotHealthyError)],
)
def test_a_hook_that_gitlab_ends_before_zkprov_has_not_failed(
    inventory: Path, folder: Path, monkeypatch: pytest.MonkeyPatch, kind: str, in_gitlab: str, error: type[Exception]
) -> None:
    monkeypatch.setenv("GITLAB_CI", in_gitlab)
    if kind == "playbook":
        playbook(folder, "before-stop", "- ansible.builtin.raw: kill $$")
    else:
        hook(folder, "before-stop", "kill $$")
    plays = Plays(str(inventory), playbooks=folder, artifacts=folder.with_name("plays"), stop=LateSignal())
    with pytest.raises(error):
        plays.hooks("before", "stop", HOST, "run")
