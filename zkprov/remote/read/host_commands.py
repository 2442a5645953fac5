"""Starts programs on the host while other facts are read, and waits for them at the end: systemctl, Java, the operator's command."""

# Without subprocess, because every survey of a host starts this, and the import takes too long.

import os
import select
import time

from ..process.systemd import parse_properties, runs_systemd, show_arguments

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

COMMAND_S = 25.0
MOST_OUTPUT_BYTES = 4000
UNIT_PROPERTIES = ("LoadState", "ActiveState", "SubState", "UnitFileState", "WorkingDirectory")


class Child:
    """A running program. `output`: the descriptor from which its output is read. `deadline`: by `time.monotonic`."""

    __slots__ = ("deadline", "output", "pid")

    def __init__(self, pid: int, output: int, deadline: float) -> None:
        self.pid = pid
        self.output = output
        self.deadline = deadline


def split_command(command: str) -> "list[str]":
    import shlex

    return shlex.split(command)


def start_program(arguments: "list[str]") -> "Child | OSError":
    """Starts a program. Returns the error if that fails."""
    output, write_output = os.pipe()
    failed, write_failed = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            os.setsid()
            os.dup2(os.open("/dev/null", os.O_RDONLY), 0)
            os.dup2(write_output, 1)
            os.dup2(write_output, 2)
            os.execvp(arguments[0], arguments)  # noqa: S606
        except OSError as error:
            os.write(write_failed, str(error.errno).encode())
        finally:
            os._exit(127)
    os.close(write_output)
    os.close(write_failed)
    with os.fdopen(failed, "rb") as file:
        error_number = file.read(100)
    if error_number:
        os.close(output)
        os.waitpid(pid, 0)
        return OSError(int(error_number), os.strerror(int(error_number)))
    return Child(pid, output, deadline=time.monotonic() + COMMAND_S)


def wait_for(process: "Child | OSError | None") -> "dict[str, Any] | None":
    """{`status`, `said`} of a process from `start_program`; {`problem`} if it could not start or takes too long; None without a process."""
    if process is None:
        return None
    if isinstance(process, OSError):
        return {"problem": process.strerror}

    status, output = read_until_end(process)
    os.close(process.output)
    if status is None:
        import signal  # only now, because it would take a tenth of the time of each survey

        os.kill(process.pid, signal.SIGKILL)
        os.waitpid(process.pid, 0)
        return {"problem": "no end within %d s" % COMMAND_S}
    return {"status": status, "said": output.decode("utf-8", "replace")}


def read_until_end(process: Child) -> "tuple[int | None, bytes]":
    """The exit status, None if the deadline came first, and the beginning of the output."""
    output = b""
    poller = select.poll()
    poller.register(process.output, select.POLLIN)

    # this waits for the process itself, because its children may keep its output open for ever
    status = exit_status(process.pid)
    while status is None and time.monotonic() <= process.deadline:
        if poller.poll(5):
            piece = os.read(process.output, 65536)
            output = (output + piece)[:MOST_OUTPUT_BYTES]
            if not piece:
                poller.unregister(process.output)
        status = exit_status(process.pid)

    while poller.poll(0):
        piece = os.read(process.output, 65536)
        if not piece:
            break
        output = (output + piece)[:MOST_OUTPUT_BYTES]
    return status, output


def exit_status(pid: int) -> "int | None":
    """None while the process runs; negative if a signal has ended it."""
    has_ended, code = os.waitpid(pid, os.WNOHANG)
    if not has_ended:
        return None
    return os.WEXITSTATUS(code) if os.WIFEXITED(code) else -os.WTERMSIG(code)


def start_unit_query(unit: str) -> "Child | OSError | None":
    """Starts `systemctl show` for `read_unit`. None if the host has no systemd."""
    if not unit or not runs_systemd():
        return None
    name = unit if unit.rpartition(".")[2] in ("service", "target", "socket") else unit + ".service"
    return start_program(["systemctl", *show_arguments([name], UNIT_PROPERTIES)])


def read_unit(process: "Child | OSError | None") -> "dict[str, Any] | None":
    result = wait_for(process)
    if result is None or "problem" in result:
        return result
    if result["status"] != 0:
        lines = result["said"].strip().splitlines()
        return {"problem": lines[-1] if lines else "systemctl failed"}
    properties = parse_properties(result["said"])
    return {
        "load": properties.get("LoadState", ""),
        "active": properties.get("ActiveState", ""),
        "sub": properties.get("SubState", ""),
        "file": properties.get("UnitFileState", ""),
        # with the mark, the folder may be missing
        "folder": properties.get("WorkingDirectory", "").lstrip("!"),
    }
