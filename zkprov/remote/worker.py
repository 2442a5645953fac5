"""Runs programs on a host for as long as one SSH session lasts, each in a process of its own.

This saves each program the start of a session, of sudo and of Python, and the transfer and compilation of its modules.
`zkprov.connect.ssh.worker` sends this file after `importer.py`, followed by a call of `serve`.

A request is a line of JSON. An answer consists of frames: a line `NUMBER KIND LENGTH`, and as many bytes.
"""

import contextlib
import json
import os
import select
import sys
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from types import CodeType
    from typing import Callable, Mapping

    from .requests.worker import WorkerRequest

    RunProgram = Callable[[str, dict[str, CodeType], Mapping[str, object]], None]

ACCEPTED = "accepted"
OUT = "out"
ERROR = "error"
STATUS = "status"
"""The last frame of a program: its exit code, or -1 after a signal."""

STDIN = 0
STDOUT = 1
STDERR = 2
AT_ONCE = 65536


class Child:
    """A running program. `outputs`: the open pipes from it, each with its kind of frame."""

    def __init__(self, number: int, pid: int, outputs: "dict[int, str]") -> None:
        self.number = number
        self.pid = pid
        self.outputs = outputs


class Worker:
    def __init__(self) -> None:
        self.modules = {}  # type: dict[str, CodeType]
        self._children = {}  # type: dict[int, Child]
        self._received = b""
        self._is_connected = True
        self._began = time.monotonic()

    def next_request(self) -> "WorkerRequest | None":
        """Returns a request in the new process that must run it. Returns None once the session and all programs have ended.

        If zkprov is gone, a program continues until it prints, because a change must not stop halfway.
        """
        while self._is_connected:
            for source in select.select([*self._children, STDIN], [], [])[0]:
                if source != STDIN:
                    self._pass_on(source)
                    continue
                for request in self._read_requests():
                    if self._accept(request):
                        return request

        for pipe in self._children:
            os.close(pipe)
        for pid in {child.pid for child in self._children.values()}:
            os.waitpid(pid, 0)
        return None

    def _read_requests(self) -> "list[WorkerRequest]":
        piece = os.read(STDIN, AT_ONCE)
        self._is_connected = bool(piece)
        *lines, self._received = (self._received + piece).split(b"\n")
        return [json.loads(line.decode("ascii")) for line in lines]

    def _accept(self, request: "WorkerRequest") -> bool:
        """Returns whether this is the new process for the request."""
        if time.monotonic() - self._began > request["not_after"]:
            # a jump host may deliver a request long after zkprov has given it up, and the ensemble may have changed since
            self._is_connected = False
        if not self._is_connected:
            return False
        send(request["number"], ACCEPTED)
        if request["program"] is None:
            return False
        for name, text in request["sources"].items():
            self.modules[name] = compile(text, f"<{name}>", "exec")

        out, write_out = os.pipe()
        error, write_error = os.pipe()
        pid = os.fork()
        if pid:
            child = Child(request["number"], pid, {out: OUT, error: ERROR})
            self._children.update({out: child, error: child})
            os.close(write_out)
            os.close(write_error)
            return False

        nothing = os.open(os.devnull, os.O_RDONLY)
        os.dup2(nothing, STDIN)
        os.dup2(write_out, STDOUT)
        os.dup2(write_error, STDERR)
        for descriptor in (nothing, out, write_out, error, write_error, *self._children):
            os.close(descriptor)
        return True

    def _pass_on(self, pipe: int) -> None:
        child = self._children[pipe]
        piece = os.read(pipe, AT_ONCE)
        if piece:
            send(child.number, child.outputs[pipe], piece)
            return
        os.close(pipe)
        del self._children[pipe], child.outputs[pipe]
        if not child.outputs:
            status = os.waitpid(child.pid, 0)[1]
            code = os.WEXITSTATUS(status) if os.WIFEXITED(status) else -1
            send(child.number, STATUS, b"%d" % code)


def send(number: int, kind: str, data: bytes = b"") -> None:
    frame = f"{number} {kind} {len(data)}\n".encode("ascii") + data
    with contextlib.suppress(OSError):
        while frame:
            frame = frame[os.write(STDOUT, frame) :]


def serve(marker: str, run_program: "RunProgram") -> None:
    """Like a program that has a session of its own, each one prints `marker` first, and ends as Python does."""
    print(marker, flush=True)
    worker = Worker()
    request = worker.next_request()
    if request is not None and request["program"]:
        sys.stdout.write(marker + "\n")
        sys.stdout.flush()
        run_program(request["program"], worker.modules, request["arguments"])
