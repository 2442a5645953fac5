"""Starts programs on the host while other facts are read, and waits for them at the end: systemctl, Java, the operator's command."""

# Without subprocess, because every survey of a host starts this, and the import takes too long.

import os
import select
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

COMMAND_S = 8.0


def split(command: "str") -> "list[str]":
    import shlex

    return shlex.split(command)


def start(arguments: "list[str]") -> "Any":
    """Starts a program. Returns pid, descriptor of its output, and deadline; or the error if it could not be started."""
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
        number = file.read(100)
    if number:
        os.close(output)
        os.waitpid(pid, 0)
        return OSError(int(number), os.strerror(int(number)))
    return pid, output, time.monotonic() + COMMAND_S


def wait_for(process: "Any") -> "dict[str, Any] | None":
    """{`status`, `said`} of a process from `start`; {`problem`} if it could not start or takes too long; None without a process."""
    if process is None:
        return None
    if isinstance(process, OSError):
        return {"problem": process.strerror}
    pid, descriptor, until = process
    said = b""
    status = None
    waiter = select.poll()
    waiter.register(descriptor, select.POLLIN)
    # this waits for the process itself, because its children may keep its output open for ever
    while True:
        done, code = os.waitpid(pid, os.WNOHANG)
        if done:
            status = os.WEXITSTATUS(code) if os.WIFEXITED(code) else -os.WTERMSIG(code)
        if done or time.monotonic() > until:
            break
        if waiter.poll(5):
            piece = os.read(descriptor, 65536)
            said = (said + piece)[:4000]
            if not piece:
                waiter.unregister(descriptor)
    while waiter.poll(0):
        piece = os.read(descriptor, 65536)
        said = (said + piece)[:4000]
        if not piece:
            break
    os.close(descriptor)
    if status is None:
        import signal  # only now, because it would take a tenth of the time of each survey

        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
        return {"problem": "no end within %d s" % COMMAND_S}
    return {"status": status, "said": said.decode("utf-8", "replace")}


def start_unit_query(unit: "str") -> "Any":
    """Starts `systemctl show` for `read_unit`. None if the host has no systemd."""
    if not unit or not os.path.isdir("/run/systemd/system"):
        return None
    name = unit if unit.rpartition(".")[2] in ("service", "target", "socket") else unit + ".service"
    wanted = ["LoadState", "ActiveState", "SubState", "UnitFileState"]
    return start(["systemctl", "show", "--no-pager"] + ["--property=" + name for name in wanted] + ["--", name])


def read_unit(process: "Any") -> "dict[str, Any] | None":
    result = wait_for(process)
    if result is None or "problem" in result:
        return result
    if result["status"] != 0:
        return {"problem": (result["said"].strip().splitlines() or ["systemctl failed"])[-1]}
    shown = dict(line.split("=", 1) for line in result["said"].splitlines() if "=" in line)
    return {
        "load": shown.get("LoadState", ""),
        "active": shown.get("ActiveState", ""),
        "sub": shown.get("SubState", ""),
        "file": shown.get("UnitFileState", ""),
    }
