"""Lets ZooKeeper itself try a start: with the server's Java, jars, options, settings, user and sandbox.

`trial.jar` has the program, and `tools/trial_java/` of the repository its sources. It starts a server of its own, with a scratch
folder and loopback ports. Java reads the jar from its standard input, together with the planned files, so no secret is in a
command line. The program ends with one line: `trial passes`, `trial fails WORDS` or `trial waits`.

The trial is a whole server, because many settings fail only when a server begins to serve. It reads `zoo.cfg`, finds a route
to the members, logs in, and writes a transaction. With TLS, it also makes a handshake with itself. Only a program in the same
process gets ZooKeeper's exceptions. Hosts have no compiler, so the jar is committed; `make trial` renews it.
The jar stays in memory, so fapolicyd and `noexec` have no file to deny.

Python still reads what a trial cannot tell, or where none can run:

- `remote/stores/`: for dates, names, the trust between members and the link test, in each survey and in containers
- `model/config/starting.py`: for manifests, containers and releases that are not installed yet; it also names the line
- `remote/start/mounted_jars.py`: a trial runs outside the mounts of an adopted unit, and before the links to a new
  release exist
- `remote/start/data.py`: a trial must not load the data, which would take the server's whole heap
"""

import io
import os
import re
import subprocess
import zipfile

from ..problem import Problem
from ..process.server_owner import become_user, become_writer
from ..read.server_error import entries_in, error_of, public_line
from ..stores.memory_file import memory_file, path_of
from .access import account_of_unit
from .options import for_trial

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, List, Optional, Sequence

    from ..software.unit_command import JavaStart
    from .access import Account


TRIAL_S = 50
"""A sound start takes about two seconds on an idle host."""
KILL_AFTER_S = 5
HARMLESS = ["-Xms8m", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-XX:+SuppressFatalErrorMessage"]
"""Follows the other options, so that Java takes little memory and processor time, and writes no file even if it crashes."""
VARIABLES = re.compile(r"PATH|LANG|TZ|JAVA_HOME|(LC|LD|MALLOC)_\w+|KRB5\w+")
"""Those that the trial gets. Others may have secrets, which the command line of systemd-run would show."""
SANDBOX = re.compile(
    r"User|Group|SupplementaryGroups|NoNewPrivileges|MemoryDenyWriteExecute|LockPersonality|Memory(Max|Limit)|TasksMax"
    r"|(Protect|Private|Restrict|SystemCall)\w+|Limit(?!NPROC)[A-Z]+|(ReadWrite|ReadOnly|Inaccessible|Exec|NoExec)Paths"
    r"|CapabilityBoundingSet|SELinuxContext|AppArmorProfile"
)
"""The settings of a unit that only confine its process. A trial with them has no effect on the host.

LimitNPROC is not among them, because it would count the threads of the running server too.
"""
OWN_FOLDERS = {"StateDirectory": "/var/lib/", "LogsDirectory": "/var/log/", "CacheDirectory": "/var/cache/"}
"""A trial gets these only as writable paths, because systemd would create them and change their owners."""
HIDING = ("NoExecPaths", "InaccessiblePaths")
NO_SHELL = 203
FAILED_SET_UP = range(200, 244)
"""The exit codes of a process that systemd could not set up (systemd.exec(5))."""
BEGAN = "the trial has begun"
BEGIN = "echo the trial has begun; echo 1000 2>/dev/null >/proc/self/oom_score_adj; "
"""If memory runs out, the kernel ends the trial first."""
AND_CLEAN_UP = """
PATH=$PATH:/usr/bin:/bin
mkdir -m 700 "$0" || exit 126
timeout -s KILL %d "$@"
code=$?
rm -rf "$0"
exit $code
"""
"""The shell has a session of its own, so it outlives zkprov as well as Java."""
NEXT_STAGE = "trial goes on"
RESULT = re.compile(r"(?m)^trial (passes|fails|waits) (.*)")
NO_CAUSE = re.compile(r"(?i)warning|^Error occurred|^SLF4J|^\s|^#$|DEBUG|INFO|^" + BEGAN)


class Trial:
    """`files`: name → text of zoo.cfg and of the other files that the start will find. `folders`: those that it must be able to write."""

    def __init__(self, start: "JavaStart", account: "Account", files: "Dict[str, bytes]", folders: "Sequence[str]"):
        self.start = start
        self.account = account
        self.files = files
        self.folders = folders
        self.name = "zkprov-trial-" + os.urandom(8).hex()
        self.environment = {key: value for key, value in start.environment.items() if VARIABLES.fullmatch(key)}

    def why_fails(self, jar: bytes) -> str:
        """Empty if the server starts. Raises `Problem` if there is no result.

        The server's user may have chosen this Java, so no other user runs it.
        """

        def drop_rights() -> None:
            uid, groups = self.account
            if uid:
                become_user(uid, groups[0], groups)
            else:
                become_writer(self.start.java_path)

        scratch = ("/dev/shm/" if os.access("/dev/shm", os.W_OK) else "/tmp/") + self.name  # noqa: S108 - mkdir fails if it exists
        script = BEGIN + AND_CLEAN_UP % (TRIAL_S + KILL_AFTER_S)
        done = self.run(
            ["/bin/sh", "-c", script, scratch, *self.command(scratch)],
            jar,
            env=self.environment,
            cwd=self.start.working_folder,
            preexec_fn=drop_rights if os.geteuid() == 0 else None,
        )
        if done.returncode not in range(124) and not RESULT.search(output_of(done)):
            raise Problem("unhealthy", "its trial has ended without a result: " + first_cause(done))
        return self.words_of(done, scratch)

    def why_fails_in_sandbox(self, jar: bytes, settings: "Dict[str, List[str]]") -> "Optional[str]":
        """Like `why_fails`, in a transient unit with these settings. None if systemd cannot run that here."""
        # a unit that starts as root would run the Java and the jars of the server's user as root
        account = account_of_unit(settings)
        lines = sandbox_of(settings)
        if os.geteuid() != 0 or account is None or not account[0] or "%" in "".join(lines):
            return None
        # systemd removes this folder however the unit ends
        lines += ["RuntimeDirectory=" + self.name, "RuntimeDirectoryMode=0700"]
        lines += ["RuntimeMaxSec=%d" % (TRIAL_S + KILL_AFTER_S), "WorkingDirectory=" + self.start.working_folder]
        scratch = "/run/" + self.name

        command = ["systemd-run", "--quiet", "--wait", "--pipe", "--collect", "--description=zkprov: trial of a start"]
        command += ["--property=" + line for line in lines]
        command += ["--setenv={}={}".format(*variable) for variable in self.environment.items()]
        words = ["/bin/sh", "-c", BEGIN + 'exec "$@"', "sh", *self.command(scratch)]
        done = self.run(command + [word.replace("$", "$$") for word in words], jar)
        if BEGAN in output_of(done):
            return self.words_of(done, scratch)
        # an older systemd ignores a setting in a unit that it does not know, but systemd-run rejects it
        unknown = re.search(r"Unknown assignment:? (\w+)=", output_of(done))
        if unknown and unknown.group(1) in settings:
            return self.why_fails_in_sandbox(jar, {key: settings[key] for key in settings if key != unknown.group(1)})
        forbids_shell = done.returncode == NO_SHELL and any(settings.get(key) for key in HIDING)
        if done.returncode in FAILED_SET_UP and not forbids_shell:
            return "systemd cannot set up the sandbox of its unit (status %d)" % done.returncode
        return None

    def command(self, scratch: str) -> "List[str]":
        options, _ = for_trial(self.start.options, scratch)
        classpath = ":".join([*self.start.classpath, "/proc/self/fd/0"])
        program = ["-cp", classpath, "zkprov.StartTrial", scratch, str(TRIAL_S)]
        return [self.start.java_path, *options, *HARMLESS, *program]

    def run(self, command: "List[str]", jar: bytes, **more: object) -> "subprocess.CompletedProcess[bytes]":
        _, properties = for_trial(self.start.options, "")
        files = dict(self.files, properties=properties_text(properties))
        files["folders"] = properties_text(dict.fromkeys(self.folders, ""))
        content = io.BytesIO(jar)
        with zipfile.ZipFile(content, "a") as archive:
            for name, text in files.items():
                archive.writestr("zkprov/" + name, text)

        # SELinux lets systemd receive this file only for reading, and systemd leaves D-Bus after a denial
        with memory_file(content.getvalue()) as written, open(path_of(written), "rb") as file:
            os.fchown(file.fileno(), self.account[0], -1)
            os.fchmod(file.fileno(), 0o400)
            try:
                done: subprocess.CompletedProcess[bytes] = subprocess.run(  # type: ignore[call-overload]
                    command,
                    stdin=file,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.STDOUT,
                    timeout=TRIAL_S + 2 * KILL_AFTER_S,
                    check=False,
                    start_new_session=True,
                    **more,
                )
            except OSError as error:
                raise Problem("unhealthy", "its trial cannot be run: {}".format(error.strerror)) from None
        return done

    def words_of(self, done: "subprocess.CompletedProcess[bytes]", scratch: str) -> str:
        """Why the trial has failed; empty if it has passed. Raises `Problem` if it has only taken too long."""
        output = output_of(done).replace(scratch + "/", "")
        ending = RESULT.search(output)
        result, words = ending.groups() if ending else ("", "")
        if result == "passes":
            return ""
        if words.strip():
            return public_line(words.strip())
        logged = logged_cause(output)
        if result == "waits":
            raise Problem("unhealthy", "its trial did not end within {} s: {}".format(TRIAL_S, logged).rstrip(": "))
        if logged:
            return logged
        if result:
            return "it opens no session, and logs no cause"
        return "{} fails: {}".format(self.start.java_path, first_cause(done))


def own_folders(settings: "Dict[str, List[str]]") -> "List[str]":
    """The folders that systemd makes for the unit's user before each start."""
    parents = dict(OWN_FOLDERS, RuntimeDirectory="/run/")
    return [parent + name for key, parent in parents.items() for name in " ".join(settings.get(key, [])).split()]


def sandbox_of(settings: "Dict[str, List[str]]") -> "List[str]":
    """The lines of a unit that confine its process."""
    lines = [
        "{}={}".format(key, value) for key in filter(SANDBOX.fullmatch, settings) for value in settings[key] or [""]
    ]
    lines += ["ReadWritePaths=-" + folder for folder in own_folders(settings)]
    return [line for line in lines if not line.endswith("=") or line.startswith("Capability")]


def properties_text(lines: "Dict[str, str]") -> bytes:
    """A file for `Properties.load`, in which each character is escaped."""

    def escaped(text: str) -> str:
        units = text.encode("utf-16-be", "replace").hex()
        return re.sub("....", r"\\u\g<0>", units)

    return "".join("{}={}\n".format(escaped(key), escaped(value)) for key, value in lines.items()).encode()


def output_of(done: "subprocess.CompletedProcess[bytes]") -> str:
    return done.stdout.decode("utf-8", "replace")


def logged_cause(output: str) -> str:
    """The first error that ZooKeeper has logged in the last stage of the trial, because the others follow from it."""
    entries = entries_in(output.rpartition(NEXT_STAGE)[2])
    errors = (error_of(lines, is_dated=True) for lines in entries if lines[0][:4].isdigit())
    return next((public_line(error.message) for error in errors if error), "")


def first_cause(done: "subprocess.CompletedProcess[bytes]") -> str:
    """What Java has printed before any program began."""
    causes = [line for line in output_of(done).splitlines() if line and not NO_CAUSE.search(line)]
    return public_line(causes[0].lstrip("# ")) if causes else "exit code %d" % done.returncode
