"""Finds the program of supervisord that is a ZooKeeper server, and the command that controls it."""

import os
import pwd
import re
import shutil
import subprocess

from .command_user import SYSTEM_PATH, first_changeable
from .proc import command_line_of, owner_of, working_folder_of
from .server_owner import belongs_to, user_name

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional


SUPERVISOR_FILES = ("supervisord.conf", "etc/supervisord.conf", "/etc/supervisord.conf")
"""Where supervisord looks for its configuration, in this order; Debian's file follows."""
DEBIANS_SUPERVISOR_FILE = "/etc/supervisor/supervisord.conf"
RUNNING_PROGRAM = re.compile(r"(?m)^(\S+)\s+RUNNING\s+pid (\d+),")
SUPERVISOR_TIMEOUT_S = 12.0


def supervised_by(lineage: "List[int]") -> "Optional[Dict[str, Any]]":
    """The fields of `zkprov.model.host.server_setup.Supervised`; None if no supervisord is among these processes.

    `lineage`: the server, then the processes above it. The name of the program comes from supervisord, not from the
    server's environment, which the server's user controls.
    """
    for pid in lineage[1:]:
        try:
            control = control_command(pid)
            server_uid = owner_of(lineage[0]).st_uid
        except (OSError, KeyError):
            # it has ended, or its user has no name
            continue
        if not control:
            continue
        if not is_safe_to_run(control, server_uid):
            return {"control": control, "program": ""}

        running = RUNNING_PROGRAM.findall(ask_supervisor(control, "status"))
        program = next((name for name, its_pid in running if int(its_pid) in lineage), "")
        is_before_version_4 = re.match(r"[0-3]\.", ask_supervisor(control, "version")) is not None
        return {"control": control, "program": program, "has_exit_codes": not is_before_version_4}
    return None


def is_safe_to_run(control: "List[str]", server_uid: int) -> bool:
    """False if root would run what the server's user can change. The configuration of supervisorctl can name code."""
    if control[0] == "runuser" or not server_uid or not user_name(server_uid):
        return True
    return not first_changeable([word for word in control if word.startswith("/")], {server_uid})


def control_command(pid: int) -> "List[str]":
    """`supervisorctl` with its options, as the user of this process. Empty if the process is no supervisord."""
    words = [os.fsdecode(word) for word in command_line_of(pid)]
    daemon = next((word for word in words[:3] if os.path.basename(word) == "supervisord"), "")
    uid = owner_of(pid).st_uid
    if not daemon or not belongs_to(pid, {uid}):
        return []
    beside = os.path.join(os.path.dirname(daemon), "supervisorctl")
    program = beside if beside.startswith("/") and os.path.isfile(beside) else system_program("supervisorctl")
    config = supervisor_file(pid, words)
    control = [program, "-c", config] if config else [program]
    # that user can change the configuration, and with it what supervisorctl runs
    return control if uid == 0 else ["runuser", "-u", pwd.getpwuid(uid).pw_name, "--", *control]


def system_program(program: str) -> str:
    return shutil.which(program, path=SYSTEM_PATH) or program


def supervisor_file(pid: int, words: "List[str]") -> str:
    """The configuration file of a supervisord; empty if it is not found."""
    named = [words[at + 1] for at, option in enumerate(words[:-1]) if option in ("-c", "--configuration")]
    named += [word.partition("=")[2] for word in words if word.startswith("--configuration=")]
    try:
        folder = working_folder_of(pid)
    except PermissionError:
        folder = "/"
    paths = [os.path.join(folder, path) for path in named or (*SUPERVISOR_FILES, DEBIANS_SUPERVISOR_FILE)]
    return next((os.path.normpath(path) for path in paths if os.path.isfile(path)), "")


def ask_supervisor(control: "List[str]", question: str) -> str:
    """The output of supervisorctl; empty if it cannot be run."""
    if control[:3] == ["runuser", "-u", pwd.getpwuid(os.geteuid()).pw_name]:
        control = control[4:]
    try:
        done = subprocess.run(
            [system_program(control[0]), *control[1:], question],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            cwd="/",
            env={"PATH": SYSTEM_PATH},
            start_new_session=True,
            timeout=SUPERVISOR_TIMEOUT_S,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout.decode("utf-8", "replace")
