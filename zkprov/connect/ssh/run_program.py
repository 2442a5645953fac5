"""Runs one program on a host, with limits on its time and its output."""

from __future__ import annotations

import json
import threading
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

from zkprov.connect.ssh.errors import denied_by_sudo, printable, unreachable
from zkprov.model.errors import SshObstacle, UnreachableError
from zkprov.model.inventory.hosts import PYTHON, InventoryHost
from zkprov.model.limits import MAX_ANSWER
from zkprov.model.suggestion import Suggestion, manual_step
from zkprov.model.survey.facts import FactOutcome
from zkprov.model.text.shell import shell_command
from zkprov.system.waiting import Deadline

if TYPE_CHECKING:
    import paramiko

PROMPT = "zkprov-sudo-password:"
"""What sudo prints when it waits for the password."""
_MAX_STDERR = 64_000
_PYTHONS = " ".join([*(f"python3.{n}" for n in range(14, 5, -1)), "/usr/libexec/platform-python"])
_WHOLE_STDIN = "-I -S -"
"""The arguments of Python in the narrow sudoers line of docs/start/requirements.md."""
_FIRST_LINE = '-I -S -c "import io;exec(io.FileIO(0,closefd=False).readline())"'
# The host does not import `json`, because that would double the time in which Python starts.
_PRELUDE = """\
import sys
sys.stdout.write({marker!a} + "\\n")
sys.stdout.flush()
exec(compile({program!a}, "<zkprov>", "exec"), {{"__name__": "__main__", "ARGUMENTS": {arguments!a}}})
"""


def script_of(program: str, arguments: Mapping[str, Any], marker: str) -> str:
    """The script for Python on the host. It prints `marker` first, on a line of its own."""
    plain = json.loads(json.dumps(arguments))
    return _PRELUDE.format(marker=marker, program=program, arguments=plain)


_UNANSWERED = {
    FactOutcome.TIMEOUT: ("no answer in time", "check whether the host or one of its disks is overloaded"),
    FactOutcome.TRUNCATED: ("the connection was lost", "try again"),
    FactOutcome.DENIED: ("its sshd does not run commands for this user", "give the user a shell, without ForceCommand"),
}


class _DataArrived(threading.Event):
    """Wakes a waiting thread when data has arrived.

    paramiko's own pipe for this (`fileno`) is not used. If a channel is closed while data still
    arrives, the reading thread writes into the closed pipe, which ends the whole connection.
    """

    def clear(self) -> None:
        """Ignored, because the buffers call it: when one of them is empty, the other may not be."""

    def wait_for_data(self, within_s: float) -> bool:
        if not self.wait(within_s):
            return False
        super().clear()
        return True


class ReadySign(NamedTuple):
    """`event` is set as soon as the output contains `text`."""

    text: bytes
    event: threading.Event


def unanswered(place: str, outcome: FactOutcome) -> UnreachableError:
    return _failed(place, outcome, *_UNANSWERED[outcome])


def _failed(place: str, outcome: FactOutcome, problem: str, remedy: str = "") -> UnreachableError:
    """The failure of one program, on a host where others may run."""
    return unreachable(place, outcome, problem, remedy, obstacle=SshObstacle.OTHER)


class Output:
    """The output and the exit status of one program.

    `status`: −1 if a signal ended it. `out`: longer than `MAX_ANSWER` if that was too much.
    """

    def __init__(self, ready: ReadySign | None = None) -> None:
        self._ready = ready
        self.status = -1
        self.out = bytearray()
        self.error = bytearray()

    def add_out(self, piece: bytes) -> None:
        self.out += piece
        if self._ready and self._ready.text in self.out:
            self._ready.event.set()

    def add_error(self, piece: bytes) -> None:
        self.error += piece[: max(0, _MAX_STDERR - len(self.error))]

    @property
    def prompts(self) -> int:
        """How often sudo has asked for the password."""
        return self.error.count(PROMPT.encode())

    @property
    def is_refused_by_sudo(self) -> bool:
        """Whether a command with sudo ended as it does when sudo runs nothing. Only valid if the program did not start."""
        return self.status == 1


class CommandOutput(Output):
    """Of a command that has a session of its own, once `collect` has run it."""

    def __init__(
        self, channel: paramiko.Channel, place: str, deadline: Deadline, ready: ReadySign | None = None
    ) -> None:
        super().__init__(ready)
        self._channel = channel
        self._place = place
        self._deadline = deadline

    def collect(self, command: str, script: bytes, password: str | None = None, *, until: bytes = b"") -> CommandOutput:
        """Run `command` with `script` as its stdin. Raises `UnreachableError`, with DENIED if it was not run.

        `password`: is sent before the script, and only if sudo asks for it.
        `until`: leave stdin open, and return as soon as the output ends with this.
        """
        import paramiko

        try:
            self._start(command)
            if password is None:
                self._send(script, is_all=not until)
            elif self._await_prompt():
                self._send(password.encode(errors="surrogateescape") + b"\n" + script, is_all=not until)
            self._read(until)
            return self
        except TimeoutError:
            outcome = FactOutcome.TIMEOUT
        except (paramiko.SSHException, EOFError, OSError):
            outcome = self._outcome_of_failure()
        raise unanswered(self._place, outcome)

    def _outcome_of_failure(self) -> FactOutcome:
        if self._deadline.is_over:
            return FactOutcome.TIMEOUT
        return FactOutcome.TRUNCATED if self._is_connection_lost() else FactOutcome.DENIED

    def _start(self, command: str) -> None:
        channel = self._channel
        # exec_command itself has no time limit
        guard = threading.Timer(max(0.01, self._deadline.left_s), channel.close)
        guard.daemon = True
        guard.start()
        try:
            channel.exec_command(command)
        finally:
            guard.cancel()

    def _send(self, script: bytes, *, is_all: bool) -> None:
        channel = self._channel
        channel.settimeout(max(0.01, self._deadline.left_s))
        try:
            channel.sendall(script)
            if is_all:
                channel.shutdown_write()
        except TimeoutError:
            raise
        except OSError:
            # the command ended before it had read everything; its output says why
            if self._is_connection_lost():
                raise

    def _watch(self) -> _DataArrived:
        arrival = _DataArrived()
        self._channel.in_buffer.set_event(arrival)
        self._channel.in_stderr_buffer.set_event(arrival)
        return arrival

    def _await_prompt(self) -> bool:
        """Wait until sudo asks for the password. Returns False if the command ends without that."""
        channel = self._channel
        arrival = self._watch()
        while self._receive() and not self.prompts:
            if channel.eof_received or channel.closed:
                break
            if not arrival.wait_for_data(self._deadline.left_s):
                raise TimeoutError
        return self.prompts > 0

    def _read(self, until: bytes) -> None:
        channel = self._channel
        arrival = self._watch()
        while self._receive():
            # after a second prompt, sudo would wait for another password
            if until and (self.out.endswith(until) or self.prompts > 1):
                return
            if channel.eof_received or channel.closed:
                # there is no more data, and the exit status follows
                if not channel.status_event.wait(self._deadline.left_s):
                    raise TimeoutError
                break
            if not arrival.wait_for_data(self._deadline.left_s):
                raise TimeoutError
        if self._receive():
            self.status = channel.exit_status
            if self.status == -1 and self._is_connection_lost():
                raise EOFError

    def _receive(self) -> bool:
        """Take the data that has arrived. Returns False if it is too much."""
        channel = self._channel
        while len(self.out) <= MAX_ANSWER and channel.recv_ready():
            self.add_out(channel.recv(256_000))
        while channel.recv_stderr_ready():
            self.add_error(channel.recv_stderr(256_000))
        return len(self.out) <= MAX_ANSWER

    def _is_connection_lost(self) -> bool:
        """Whether the connection has ended. Its thread closes the channels first, and ends right after that."""
        transport = self._channel.get_transport()
        transport.join(0.3)
        return not transport.is_active()


def command_of(host: InventoryHost, *, search: bool = False, with_password: bool = False, lasting: bool = False) -> str:
    """The command line for a host. Its words mean the same in every login shell.

    `search`: use the first Python that is found, for a host without `python3`.
    `with_password`: sudo asks for a password, even if it has accepted one a moment ago.
    `lasting`: Python runs the first line of stdin, and leaves the rest to that line. Otherwise it waits for the end of stdin.
    """
    access = host.access
    arguments = _FIRST_LINE if lasting else _WHOLE_STDIN
    python = f"{access.python if access else PYTHON} {arguments}"
    any_python = f"for p in {_PYTHONS}; do command -v $p >/dev/null && exec $p {arguments}; done; exit 127"
    # LC_ALL=C, because the messages of sudo must be recognized. `sh -c`, as in Ansible's sudo, so that
    # one line in sudoers fits both.
    flags = f"-k -S -p {PROMPT}" if with_password else "-n"
    sudo = f"sudo {flags} -- " if access and access.sudo else ""
    if not sudo and not search:
        return f"env LC_ALL=C {python}"
    start = any_python if search else f"exec {python}"
    return f"env LC_ALL=C {sudo}sh -c '{start}'"


def sudo_refused(host: InventoryHost, answer: Output, marker: str) -> bool:
    """Whether nothing ran because sudo needs a password, or does not allow the command."""
    ran = marker.encode() in answer.out
    return host.access is not None and host.access.sudo and answer.is_refused_by_sudo and not ran


def lacks_python3(host: InventoryHost, answer: Output, marker: str) -> bool:
    """Whether nothing ran because `python3` is missing, and the inventory names no other Python."""
    ran = marker.encode() in answer.out
    return answer.status == 127 and not ran and host.access is not None and host.access.python == PYTHON


def search_refused(host: InventoryHost, answer: Output) -> UnreachableError:
    """For a host without `python3`. The sudoers line for reading allows only the Python that it names."""
    problem = f"the host has no python3, and sudo refuses the search for another Python: {last_line(answer.error)}"
    remedy = (
        "install python3 there; or name another Python with ansible_python_interpreter, "
        "and write it in place of python3 in the sudoers line"
    )
    return unreachable(host.name, FactOutcome.JUNK, problem, remedy, obstacle=SshObstacle.PYTHON)


def document_of(host: InventoryHost, answer: Output, marker: str) -> Any:
    """The JSON document in the answer. Raises `UnreachableError`."""
    if len(answer.out) > MAX_ANSWER:
        what = f"the answer is larger than {MAX_ANSWER // 1024**2} MB"
        raise _failed(host.name, FactOutcome.TOO_LARGE, what, "look for very many files in the server's folders")
    # start-up files of the shell may print text before the marker
    before, ran, document = bytes(answer.out).partition(f"{marker}\n".encode())
    message = last_line(answer.error.replace(PROMPT.encode(), b""))
    if not ran:
        raise _not_run(host, answer.status, message or last_line(before))
    if answer.status != 0:
        how = "was ended by a signal" if answer.status < 0 else f"ended with exit code {answer.status}"
        why = f": {message}" if message else ""
        raise _failed(host.name, FactOutcome.JUNK, f"zkprov's program on the host {how}{why}")
    try:
        return json.loads(document)
    except (ValueError, RecursionError):
        raise _failed(host.name, FactOutcome.JUNK, "the answer is not JSON") from None


def refusal_without_terminal(host: InventoryHost, message: str) -> UnreachableError | None:
    """For `Defaults requiretty`, which only sudo's message shows."""
    if host.access is None or "must have a tty" not in message:
        return None
    remedy = _suggest_sudoers_line(f"Defaults:{host.access.user} !requiretty", "as root on the host")
    return denied_by_sudo(host.name, f"sudo refuses: {message}", remedy)


def suggest_allowing(host: InventoryHost) -> Suggestion:
    """The line for changes in docs/start/requirements.md. That for reading would only lead to the next refusal."""
    line = f"{host.access and host.access.user} ALL=(root) NOPASSWD: /bin/sh -c *, /usr/bin/sh -c *"
    return _suggest_sudoers_line(line, "as root on the host; `zkprov help requirements` has a line for reading only")


def _suggest_sudoers_line(line: str, purpose: str) -> Suggestion:
    return Suggestion(shell_command("echo {} | EDITOR='tee -a' visudo -f /etc/sudoers.d/zkprov", line), purpose)


def _not_run(host: InventoryHost, status: int, message: str) -> UnreachableError:
    access = host.access
    why = f": {message}" if message else ""
    if refusal := refusal_without_terminal(host, message):
        return refusal
    if access and access.sudo and status == 1:
        give_password = manual_step("add -K, or set ansible_become_password; or let sudo work without a password")
        remedies = (give_password, suggest_allowing(host))
        return denied_by_sudo(host.name, f"sudo requires a password, or refuses{why}", remedies)

    problem = f"Python did not start on the host (exit code {status}){why}"
    remedy = "name Python 3.6 or later with ansible_python_interpreter, and give the user a shell"
    if status == 127 or "not found" in message or "No such file" in message:
        if "sudo" in message:
            problem, remedy = f"the host has no sudo{why}", "install sudo there, or set ansible_user: root"
            return unreachable(host.name, FactOutcome.JUNK, problem, remedy, obstacle=SshObstacle.SUDO)
        python = access.python if access else PYTHON
        problem = f"the host has no {python}{why}"
        remedy = "install python3 there, or name one with ansible_python_interpreter"
        if python != PYTHON:
            remedy = f"install {python} there, or correct ansible_python_interpreter"
    return unreachable(host.name, FactOutcome.JUNK, problem, remedy, obstacle=SshObstacle.PYTHON)


def last_line(text: bytes | bytearray) -> str:
    lines = bytes(text).decode(errors="replace").strip().splitlines()
    return printable(lines[-1]) if lines else ""
