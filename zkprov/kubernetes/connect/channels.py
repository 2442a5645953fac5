"""The channels of a websocket to a pod, and the result of a program that runs over them."""

from __future__ import annotations

import contextlib
import json
import re
from typing import TYPE_CHECKING, NamedTuple

from zkprov.kubernetes.connect.errors import ApiError, Failure, short_text
from zkprov.model.survey.facts import FactOutcome
from zkprov.system.waiting import Deadline

if TYPE_CHECKING:
    from websocket import WebSocket

_OUTPUT = 1
_ERRORS = 2
_STATUS = 3
# Runtimes report a missing program only in words: those of runc, and those of crun.
_NO_PROGRAM = re.compile(r"executable file .{0,300}not found|exec: .{0,300}no such file or directory", re.IGNORECASE)


class Message(NamedTuple):
    channel: int
    data: bytes


class Executed(NamedTuple):
    exit_code: int
    output: bytes
    errors: str


def receive(websocket: WebSocket) -> Message | None:
    """The next message; None at the regular end. A ping counts as a message without data. Raises OSError."""
    from websocket import ABNF, WebSocketException, WebSocketTimeoutException

    try:
        opcode, data = websocket.recv_data(control_frame=True)
    except WebSocketTimeoutException:
        raise TimeoutError from None
    except WebSocketException:
        raise ConnectionResetError from None
    if opcode == ABNF.OPCODE_CLOSE:
        return None
    if opcode != ABNF.OPCODE_BINARY or not data:
        return Message(0, b"")
    return Message(data[0], bytes(data[1:]))


def send(websocket: WebSocket, message: Message) -> None:
    """Raises OSError."""
    from websocket import WebSocketException

    try:
        websocket.send_binary(bytes([message.channel]) + message.data)
    except WebSocketException:
        raise ConnectionResetError from None


def close(websocket: WebSocket) -> None:
    """Close it without waiting for the other side."""
    from websocket import WebSocketException

    with contextlib.suppress(OSError, WebSocketException):
        websocket.settimeout(1.0)
        websocket.send_close()
    websocket.shutdown()


def await_program(websocket: WebSocket, program: str, deadline: Deadline, limit: int) -> Executed:
    """The result of an `exec`. `limit`: bytes of all output. Raises `ApiError`."""
    received = {channel: bytearray() for channel in (_OUTPUT, _ERRORS, _STATUS)}
    try:
        while not deadline.is_over:
            websocket.settimeout(max(0.01, deadline.left_s))
            message = receive(websocket)
            if message is None:
                break
            received.get(message.channel, bytearray()).extend(message.data)
            if sum(map(len, received.values())) > limit:
                problem = f"{program} has written more than {limit} bytes"
                raise ApiError(Failure.OTHER, problem, outcome=FactOutcome.TOO_LARGE)
        else:
            raise TimeoutError
    except TimeoutError:
        raise ApiError(Failure.UNREACHABLE, f"{program} did not end in time", outcome=FactOutcome.TIMEOUT) from None
    except OSError:
        pass  # the status tells whether the output is complete

    output = bytes(received[_OUTPUT])
    errors = received[_ERRORS].decode(errors="replace")
    return Executed(_exit_code(bytes(received[_STATUS]), program), output, errors)


def _exit_code(text: bytes, program: str) -> int:
    """Raises `ApiError` if the program was not started, or if its end was not reported."""
    try:
        status = json.loads(text)
        if status["status"] == "Success":
            return 0
        if status.get("reason") == "NonZeroExitCode":
            return int(status["details"]["causes"][0]["message"])
        message = str(status["message"])
    except (ValueError, LookupError, TypeError, RecursionError):
        raise ApiError(Failure.UNREACHABLE, f"the connection was cut before {program} ended") from None
    if _NO_PROGRAM.search(message):
        raise ApiError(Failure.NO_PROGRAM, f"the image has no program {program}")
    raise ApiError(Failure.OTHER, f"{program} was not started: {short_text(message)}")
