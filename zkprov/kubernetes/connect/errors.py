"""What goes wrong with a request to the API server, as values and in words."""

from __future__ import annotations

import json
import re
import socket
import ssl
from collections.abc import Iterator
from enum import Enum, auto
from http import HTTPStatus

from zkprov.kubernetes.connect.resources import Permission
from zkprov.model.errors import UnreachableError
from zkprov.model.survey.facts import FactOutcome
from zkprov.model.text.printable import printable

MOST_CHARACTERS = 300
_DENIAL = re.compile(r'cannot (?P<verb>[a-z]+) resource "(?P<resource>[a-z/]+)"')


class Failure(Enum):
    FORBIDDEN = auto()
    UNAUTHORIZED = auto()
    UNREACHABLE = auto()
    NOT_FOUND = auto()
    NO_PROGRAM = auto()
    """The container does not have the program of an `exec`."""
    OTHER = auto()


class ApiError(UnreachableError):
    """A request has failed.

    Its outcome is never REFUSED, because a server may well run while the API server cannot be reached.
    """

    def __init__(self, kind: Failure, problem: str, *, remedy: str = "", outcome: FactOutcome | None = None) -> None:
        is_denied = kind in (Failure.FORBIDDEN, Failure.UNAUTHORIZED)
        usual = FactOutcome.DENIED if is_denied else FactOutcome.TRUNCATED
        super().__init__(problem, outcome=outcome or usual, remedy=remedy)
        self.kind = kind


def short_text(text: object) -> str:
    """A text from the cluster, on one line and of limited length."""
    return printable(str(text).strip())[:MOST_CHARACTERS]


def message_in(body: bytes) -> str:
    """The message of a `Status`; any other answer as it is."""
    try:
        return short_text(json.loads(body)["message"])
    except (ValueError, KeyError, TypeError, RecursionError):
        return short_text(body.decode(errors="replace"))


def rejected(status: int, body: bytes, needed: Permission, namespace: str) -> ApiError:
    """The error for an answer that reports no success."""
    message = message_in(body)
    if status == HTTPStatus.UNAUTHORIZED:
        return ApiError(
            Failure.UNAUTHORIZED,
            "the API server rejects the credentials; they may have expired",
            remedy="log in to the cluster again, or renew the token of the kubeconfig",
        )
    if status == HTTPStatus.FORBIDDEN:
        return _forbidden(message, needed, namespace)
    if status == HTTPStatus.NOT_FOUND:
        return ApiError(Failure.NOT_FOUND, message or "not found")
    return ApiError(Failure.OTHER, f"{needed} failed with HTTP {status}: {message}")


def _forbidden(message: str, needed: Permission, namespace: str) -> ApiError:
    # From 1.35, a websocket needs `create` besides `get`. Only the message says which of them is missing.
    denial = _DENIAL.search(message)
    if denial is None:
        return ApiError(Failure.FORBIDDEN, f"the API server forbids {needed}: {message}")
    missing = f"{denial['verb']} {denial['resource']}"
    return ApiError(
        Failure.FORBIDDEN,
        f"no permission to {missing} in the namespace {namespace}",
        remedy=f"add {missing} to the Role",
    )


def unreachable(error: BaseException, server: str) -> ApiError:
    """The error for a request without an answer. A library's message is not shown, because it may quote the request."""
    causes = list(_with_causes(error))
    if refusal := next((cause for cause in causes if isinstance(cause, ssl.SSLError)), None):
        return _tls_failure(refusal, server)

    reason = "the connection was cut"
    outcome = FactOutcome.TRUNCATED
    for cause in causes:
        if isinstance(cause, socket.gaierror):
            reason = "its name does not resolve"
        elif isinstance(cause, TimeoutError):
            reason = "no answer in time"
            outcome = FactOutcome.TIMEOUT
        elif isinstance(cause, OSError) and cause.strerror:
            reason = cause.strerror.lower()
    return ApiError(
        Failure.UNREACHABLE,
        f"cannot reach the API server {server}: {reason}",
        remedy="check the network, and that the kubeconfig's context is the right one",
        outcome=outcome,
    )


def _tls_failure(error: ssl.SSLError, server: str) -> ApiError:
    if isinstance(error, ssl.SSLCertVerificationError):
        problem = f"the certificate of the API server {server} is not trusted: {error.verify_message}"
        return ApiError(Failure.UNREACHABLE, problem, remedy="get the present kubeconfig of the cluster")
    reason = (getattr(error, "reason", None) or "handshake failed").lower().replace("_", " ")
    return ApiError(
        Failure.UNREACHABLE,
        f"no TLS connection to the API server {server}: {reason}",
        remedy="check the address and the client certificate in the kubeconfig",
    )


def _with_causes(error: BaseException) -> Iterator[BaseException]:
    """The error and those that have led to it, the first cause last."""
    seen: list[BaseException] = []
    cause: BaseException | None = error
    while cause is not None and cause not in seen:
        seen.append(cause)
        yield cause
        wrapped = (argument for argument in cause.args if isinstance(argument, BaseException))
        cause = cause.__cause__ or next(wrapped, None) or cause.__context__
