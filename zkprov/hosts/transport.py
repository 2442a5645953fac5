"""The protocol `Transport`: how the functions of `zkprov.remote` are called on one host, and how their problems become errors."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from typing import Any, NamedTuple, Protocol, TypeVar, cast

import msgspec

from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError, NotSwitchable, ZkprovError
from zkprov.model.inventory.hosts import InventoryHost


class FenceHolder(NamedTuple):
    """One attempt at a run. It may change a host while it has the fence there."""

    run: str
    attempt: int = 0


NO_HOLDER = FenceHolder("")
"""Stands for a command that has not taken the fence."""


class Transport(Protocol):
    """The way to one host. `act` and `run` raise the problem that the host reports, as one of zkprov's errors."""

    host: InventoryHost
    control: str
    """The folder with zkprov's own files on the host, such as the fence."""
    server_user: str
    """The user of the server; empty if the server runs as the user of zkprov."""
    own_folders: tuple[str, ...]
    """Folders that zkprov may have created for the server, besides those in the inventory."""

    def act(self, act: str, holder: FenceHolder | None = None, **arguments: Any) -> Any:
        """The result of one of the acts in `remote/server/host_actions.py`."""

    def run(self, program: str, arguments: Mapping[str, Any]) -> Any:
        """The result of another of the `zkprov.resources.PROGRAMS`. `arguments["act"]` says what it does."""

    def log_change(self, change: str) -> AbstractContextManager[object]:
        """Puts a change into the debug log, unless the transport logs each of its programs."""


_Method = TypeVar("_Method", bound=Callable[..., Any])


def logged(change: str) -> Callable[[_Method], _Method]:
    """Logs each call of a method as `change`, through the `_transport` of its object. The arguments may be secret, and are left out."""

    def decorate(method: _Method) -> _Method:
        @functools.wraps(method)
        def call(part: Any, *arguments: Any, **named: Any) -> Any:
            with part._transport.log_change(change):
                return method(part, *arguments, **named)

        return cast("_Method", call)

    return decorate


class _ProgramAnswer(msgspec.Struct):
    """See `remote.problem.result_of`."""

    ok: Any = None
    problem: str = ""
    text: str = ""
    remedy: str = ""


# Created at import, because msgspec crashes if two threads use a type for the first time at once.
_ANSWER = msgspec.json.Decoder(_ProgramAnswer)
_ERRORS: dict[str, type[ZkprovError]] = {"busy": BusyError, "interrupted": InterruptedRun, "fixed": NotSwitchable}


def result_or_raise(reply: Any, act: str, place: str) -> Any:
    """The result in the reply of a program. Raises the problem that it reported. `place`: the host's name."""
    try:
        answer = msgspec.convert(reply, _ProgramAnswer)
    except msgspec.ValidationError:
        raise NotHealthyError(f"{act}: unexpected answer", place=place) from None
    if answer.problem:
        raise problem_of(answer.problem, answer.text, answer.remedy, place)
    return answer.ok


def problem_of(kind: str, text: str, remedy: str, place: str) -> ZkprovError:
    """The exception for a problem that a program of `zkprov.remote` reported. `place`: the host's name."""
    error_class = _ERRORS.get(kind, NotHealthyError)
    return error_class(text, place=place, remedy=remedy)
