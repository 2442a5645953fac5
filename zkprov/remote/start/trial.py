"""Lets Java run a harmless class of ZooKeeper as the next start would run the server: with its options, as its user, in its sandbox."""

import os
import re
import shlex
import subprocess
from itertools import islice

from ..problem import Problem
from ..process.server_owner import become_writer
from ..secrets.disclosure import public_text
from .access import account_of_unit, become

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, Iterable, Iterator, List, Optional, Sequence

    from .access import Account


JAVA_S = 25
MOST_FILES = 2000
HARMLESS = ["-Xms8m", "-XX:-UsePerfData", "-XX:+SuppressFatalErrorMessage"]
"""Follows the other options, so that Java takes little memory, and writes no file even if it fails."""
PRINTS_DIGEST = ["org.apache.zookeeper.server.auth.DigestAuthenticationProvider", "trial:trial"]
"""Each release has this program. Like a server, it needs ZooKeeper's jar, the library for logs, and Java's security."""
SANDBOX = re.compile(
    r"User|Group|SupplementaryGroups|NoNewPrivileges|MemoryDenyWriteExecute|LockPersonality|Memory(Max|Limit)|TasksMax"
    r"|(Protect|Private|Restrict|SystemCall)\w+|Limit[A-Z]+|(ReadWrite|ReadOnly|Inaccessible|Exec|NoExec)Paths"
)
"""The settings of a unit that only confine its process. A trial with them has no effect on the host."""
BEGAN = "the trial has begun"
FAILED_SET_UP = range(200, 244)
"""The exit codes of a process that systemd could not set up (systemd.exec(5))."""
NO_CAUSE = re.compile(r"(?i)warning|^Error occurred|^SLF4J|^\s|^#$|DEBUG|INFO|^" + BEGAN)


class Trial:
    """`jars`: the classpath; empty if it is not known completely."""

    def __init__(self, java: str, options: "List[str]", jars: "Sequence[str]", account: "Account") -> None:
        self.java = java
        self.options = options
        self.program = ["-cp", ":".join(jars), *PRINTS_DIGEST] if jars else ["-version"]
        self.account = account

    def why_java_fails(self) -> "Optional[str]":
        """A sentence; empty if the trial succeeds, and None if it is not possible here. Raises as `run` does."""
        if os.geteuid() not in (0, self.account[0]):
            return None
        done = self.run_as_user(self.options)
        if done is None or done.returncode == 0:
            return "" if done else None
        without_options = self.run_as_user([])
        if without_options is not None and without_options.returncode == 0:
            return "{} refuses its options: {}".format(self.java, cause_in(done))
        # a script may need variables that the trial lacks
        return "{} fails for the server's user: {}".format(self.java, cause_in(done)) if is_binary(self.java) else None

    def run_as_user(self, options: "List[str]") -> "Optional[subprocess.CompletedProcess[bytes]]":
        """The server's user may have chosen this Java, so no other user runs it."""
        uid, _ = self.account

        def drop_rights() -> None:
            if uid:
                become(self.account)
            else:
                become_writer(self.java)

        command = [self.java, *options, *HARMLESS, *self.program]
        return run(command, env={}, preexec_fn=drop_rights if os.geteuid() == 0 else None)

    def why_sandbox_fails(self, settings: "Dict[str, List[str]]", folders: "Sequence[str]") -> "Optional[str]":
        """Like `why_java_fails`, in a transient unit with these settings. The server must be able to write into `folders`."""
        # a unit that starts as root would run the Java and the jars of the server's user as root
        account = account_of_unit(settings)
        if os.geteuid() != 0 or account is None or not account[0]:
            return None
        lines = ["{}={}".format(key, value) for key in filter(SANDBOX.fullmatch, settings) for value in settings[key]]
        # these settings give the server further folders, which a trial must not create
        if any("%" in line for line in lines) or any(
            key.endswith("Directory") for key in settings.keys() - {"WorkingDirectory"}
        ):
            return None

        script = ["echo " + shlex.quote(BEGAN)]
        script += map(check_of_folder, folders)
        script.append("exec " + " ".join(map(shlex.quote, [self.java, *self.options, *HARMLESS, *self.program])))
        command = ["systemd-run", "--quiet", "--wait", "--pipe", "--collect", "--description=zkprov: trial of a start"]
        command += ["--property=" + line for line in [*lines, "RuntimeMaxSec=%d" % (2 * JAVA_S)]]
        done = run([*command, "/bin/sh", "-c", "\n".join(script).replace("$", "$$")])
        if done is None or done.returncode == 0:
            return "" if done else None
        if BEGAN.encode() in done.stdout:
            return "a trial in the sandbox of its unit fails: " + cause_in(done)
        if done.returncode in FAILED_SET_UP:
            return "systemd cannot set up the sandbox of its unit (status %d)" % done.returncode
        return None


def check_of_folder(folder: str) -> str:
    return f"test -w {shlex.quote(folder)} || {{ echo {shlex.quote(folder)} is not writable; exit 1; }}"


def run(command: "List[str]", **more: object) -> "Optional[subprocess.CompletedProcess[bytes]]":
    """None if the program is missing or forbidden. Raises `TimeoutExpired`, and `Problem` if there is no result.

    It gets a session of its own, so that it cannot use our terminal.
    """
    try:
        done: subprocess.CompletedProcess[bytes] = subprocess.run(  # type: ignore[call-overload]
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            cwd="/",
            timeout=JAVA_S,
            check=False,
            start_new_session=True,
            **more,
        )
    except subprocess.TimeoutExpired:
        raise
    except (FileNotFoundError, PermissionError, subprocess.SubprocessError):
        return None
    except OSError as error:
        raise Problem("unhealthy", "{} cannot be run: {}".format(command[0], error.strerror)) from None
    if done.returncode < 0:
        raise Problem("unhealthy", "{} was ended by signal {}".format(command[0], -done.returncode))
    return done


def cause_in(done: "subprocess.CompletedProcess[bytes]") -> str:
    lines = done.stdout.decode("ascii", "ignore").splitlines()
    causes = [line for line in lines if line and line.isprintable() and not NO_CAUSE.search(line)]
    return public_text(causes[0].lstrip("# "))[:200] if causes else "exit code %d" % done.returncode


def is_binary(path: str) -> bool:
    with open(path, "rb") as file:
        return file.read(4) == b"\x7fELF"


def files_of_java(java: str) -> "Iterator[str]":
    home = os.path.dirname(os.path.dirname(os.path.realpath(java)))
    walks = (os.walk(os.path.join(home, folder)) for folder in ("conf", "lib", "jre/lib"))
    paths = (
        os.path.join(folder, name) for walk in walks for folder, folders, files in walk for name in folders + files
    )
    return islice(paths, MOST_FILES)


def any_changed(paths: "Iterable[str]", since: float) -> bool:
    """Whether the content, the mode or the owner of a file has changed after that time."""
    return any(os.path.exists(path) and os.stat(path).st_ctime > since for path in paths)
