"""Runs the operator's commands that start, stop and check a server. They run without a shell."""

import contextlib
import os
import shlex
import subprocess
import tempfile
from typing import Collection

from ..files.safe_files import Refused
from ..problem import Problem
from ..process.application import check_no_application
from ..process.command_user import ServerFiles, as_right_user, leaves_root, program_on_host, without_roots_variables
from ..process.proc import shares_with_us
from ..process.programs import run_program
from ..process.server_owner import server_users
from ..process.server_processes import servers_on
from ..process.systemd import runs_systemd
from ..waiting import wait_until

COMMAND_TIMEOUT_S = 120.0
ENDS_WITHIN_S = 30.0
"""The least time that a server gets to end after its stop command has returned."""
OWN_SCOPE = ["systemd-run", "--scope", "--quiet", "--slice=system.slice", "--description=ZooKeeper, started by zkprov"]
"""Moves a command out of the login session, whose processes systemd may end at the logout (`KillUserProcesses`)."""


class OperatorCommands(object):
    """All methods raise `Problem`. `environment`: the variables of the commands; without it, they get ours."""

    def __init__(self, server: ServerFiles, environment: "dict[str, str] | None" = None) -> None:
        self.server = server
        self.environment = dict(os.environ if environment is None else environment)

    def is_active(self, text: str) -> bool:
        """Whether the command says that the server runs, or its process is there. A script may have a stale pid file."""
        code, _last_line = self.run(text)
        return code == 0 or self.is_server_running()

    def start(self, text: str) -> None:
        self.run_successfully(text, outlives=True)

    def stop(self, text: str, ports: "Collection[int]", timeout_s: float) -> None:
        """Returns when the server has ended. `zkServer.sh stop` does not wait for that, and never fails."""
        if not self.is_server_running():
            check_no_application(ports)
        self.run_successfully(text)
        wait_s = max(timeout_s, ENDS_WITHIN_S)
        if not wait_until(lambda: not self.is_server_running(), wait_s, interval_s=0.05):
            problem = f"the server still runs {wait_s:.0f} s after `{text}`"
            raise Problem("unhealthy", problem, "stop it manually, and check zkprov_stop_command")

    def is_server_running(self) -> bool:
        """Whether a server runs on the zoo.cfg. A process of another user does not count."""
        zoo_cfg = self.server.zoo_cfg
        users = server_users(zoo_cfg, self.server.user, self.server.data_folders)
        for server in servers_on(zoo_cfg, users):
            # it may have just ended
            with contextlib.suppress(OSError):
                if not is_contained(server.pid):
                    return True
        return False

    def run_successfully(self, text: str, outlives: bool = False) -> None:
        code, last_line = self.run(text, outlives)
        if code != 0:
            problem = f"`{text}` failed with exit code {code}"
            if last_line:
                problem += ": " + last_line
            raise Problem("unhealthy", problem, "run it manually to see why")

    def run(self, text: str, outlives: bool = False) -> "tuple[int, str]":
        """The exit code, and the last line of the output. `outlives`: what it starts must outlive our session."""
        try:
            words = as_right_user(shlex.split(text), self.server)
            scope = own_scope() if outlives and program_on_host(words[0]) else []
            return self.run_words(scope, words)
        except Refused as refused:
            problem = f"`{text}` was not run: {refused.filename}: {refused.strerror}"
            raise Problem("unhealthy", problem, refused.remedy) from None
        except subprocess.TimeoutExpired:
            raise Problem("unhealthy", f"`{text}` took more than {COMMAND_TIMEOUT_S:.0f} s") from None
        except OSError as error:
            remedy = "correct it in the inventory (zkprov_start_command and its like)"
            raise Problem("unhealthy", f"`{text}` cannot be run: {error.strerror}", remedy) from None

    def run_words(self, scope: "list[str]", words: "list[str]") -> "tuple[int, str]":
        runs_as_other_user = leaves_root(words)
        # with a pipe, we would wait for a server that keeps it open
        with tempfile.TemporaryFile() as output:
            done = subprocess.run(
                scope + words,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                cwd="/" if runs_as_other_user else None,
                env=without_roots_variables(self.environment) if runs_as_other_user else self.environment,
                # another user's sudo may need the terminal
                start_new_session=os.geteuid() == 0,
                timeout=COMMAND_TIMEOUT_S,
                check=False,
            )
            output.seek(0)
            lines = output.read(1000000).decode(errors="replace").strip().splitlines()
        last_line = lines[-1][:200] if lines else ""
        return done.returncode, last_line


def is_contained(pid: int) -> bool:
    """Whether a process is in a container, where the same path means another file."""
    try:
        return not shares_with_us(pid, "ns/pid")
    except PermissionError:
        return False


def own_scope() -> "list[str]":
    """The words that go before a command; none without root or systemd."""
    if os.geteuid() != 0 or not runs_systemd():
        return []
    try:
        works = run_program([*OWN_SCOPE, "true"], 20.0).returncode == 0
    except (OSError, subprocess.TimeoutExpired):
        return []
    return [*OWN_SCOPE, "--"] if works else []
