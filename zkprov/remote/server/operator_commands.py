"""Runs the operator's commands that start, stop and check a server. They run without a shell."""

import os
import shlex
import subprocess
import tempfile
import time

from ..files.safe_files import Refused
from ..problem import Problem
from ..process.command_user import ServerFiles, as_right_user, leaves_root, program_on_host, without_roots_variables
from ..process.host_state import run_program
from ..process.server_owner import belongs_to, server_users
from ..process.server_processes import is_zoo_cfg, server_commands

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, List, Optional, Tuple


COMMAND_TIMEOUT_S = 120.0
ENDS_WITHIN_S = 30.0
"""The least time that a server gets to end after its stop command has returned."""
OWN_SCOPE = ["systemd-run", "--scope", "--quiet", "--slice=system.slice", "--description=ZooKeeper, started by zkprov"]
"""Moves a command out of the login session, whose processes systemd may end at the logout (`KillUserProcesses`)."""


class OperatorCommands(object):
    """All methods raise `Problem`. `environment`: the variables of the commands; without it, they get ours."""

    def __init__(self, server: ServerFiles, environment: "Optional[Dict[str, str]]" = None) -> None:
        self.server = server
        self.environment = dict(os.environ if environment is None else environment)

    def succeeds(self, text: str) -> bool:
        return self.run(text)[0] == 0

    def start(self, text: str) -> None:
        self.run_successfully(text, outlives=True)

    def stop(self, text: str, timeout_s: float) -> None:
        """Returns when the server has ended. `zkServer.sh stop` does not wait for that, and never fails."""
        self.run_successfully(text)
        wait_s = max(timeout_s, ENDS_WITHIN_S)
        deadline = time.monotonic() + wait_s
        while self.running():
            if time.monotonic() > deadline:
                what = f"the server still runs {wait_s:.0f} s after `{text}`"
                raise Problem("unhealthy", what, "stop it manually, and check zkprov_stop_command")
            time.sleep(0.05)

    def running(self) -> bool:
        """Whether a server runs on the zoo.cfg. A process of another user does not count."""
        zoo_cfg = self.server.zoo_cfg
        users = server_users(zoo_cfg, self.server.user, self.server.data_folders)
        for pid, _, _, argument in server_commands():
            try:
                if is_zoo_cfg(pid, argument, zoo_cfg) and belongs_to(pid, users) and not is_contained(pid):
                    return True
            except OSError:
                # it has just ended
                continue
        return False

    def run_successfully(self, text: str, outlives: bool = False) -> None:
        code, said = self.run(text, outlives)
        if code != 0:
            what = f"`{text}` failed with exit code {code}" + (": " + said if said else "")
            raise Problem("unhealthy", what, "run it manually to see why")

    def run(self, text: str, outlives: bool = False) -> "Tuple[int, str]":
        """The exit code, and the last line of the output. `outlives`: what it starts must outlive our session."""
        try:
            words = as_right_user(shlex.split(text), self.server)
            scope = own_scope() if outlives and program_on_host(words[0]) else []
            return self.run_words(scope, words)
        except Refused as refused:
            what = f"`{text}` was not run: {refused.filename}: {refused.strerror}"
            raise Problem("unhealthy", what, refused.remedy) from None
        except subprocess.TimeoutExpired:
            raise Problem("unhealthy", f"`{text}` took more than {COMMAND_TIMEOUT_S:.0f} s") from None
        except OSError as error:
            remedy = "correct it in the inventory (zkprov_start_command and its like)"
            raise Problem("unhealthy", f"`{text}` cannot be run: {error.strerror}", remedy) from None

    def run_words(self, scope: "List[str]", words: "List[str]") -> "Tuple[int, str]":
        as_other = leaves_root(words)
        # with a pipe, we would wait for a server that keeps it open
        with tempfile.TemporaryFile() as output:
            done = subprocess.run(
                scope + words,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                cwd="/" if as_other else None,
                env=without_roots_variables(self.environment) if as_other else self.environment,
                # another user's sudo may need the terminal
                start_new_session=os.geteuid() == 0,
                timeout=COMMAND_TIMEOUT_S,
                check=False,
            )
            output.seek(0)
            said = output.read(1000000).decode(errors="replace").strip().splitlines()
        return done.returncode, said[-1][:200] if said else ""


def is_contained(pid: int) -> bool:
    """Whether a process is in a container, where the same path means another file."""
    try:
        return os.stat("/proc/%d/ns/pid" % pid).st_ino != os.stat("/proc/self/ns/pid").st_ino
    except PermissionError:
        return False


def own_scope() -> "List[str]":
    """The words that go before a command; none without root or systemd."""
    if os.geteuid() != 0 or not os.path.isdir("/run/systemd/system"):
        return []
    try:
        works = run_program([*OWN_SCOPE, "true"], 20.0).returncode == 0
    except (OSError, subprocess.TimeoutExpired):
        return []
    return [*OWN_SCOPE, "--"] if works else []
