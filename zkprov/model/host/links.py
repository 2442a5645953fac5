"""The connections that servers need between each other: what each host tries, and what came of it."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.hosts import InventoryHost


class PortKind(StrEnum):
    ELECTION = "election"
    QUORUM = "quorum"
    """Only a leader listens there."""


class Protocol(StrEnum):
    """What an attempt says to a running server."""

    NONE = ""
    PLAIN = "plain"
    TLS = "tls"


class Attempt(msgspec.Struct, frozen=True):
    """A connection to a port of the server on the host `target`."""

    target: str
    port: PortKind
    at: HostPort
    protocol: Protocol = Protocol.NONE


class LinkTest(msgspec.Struct, frozen=True):
    """What one host does.

    `pid`: of its server, as whose user it acts; 0 if none runs
    `listens`: the ports at which its server may not listen now, as (host, port); an empty host means all addresses
    `store_settings`: those with which its server would start. They have real passwords
    `answers_in_s`: how long the host has needed for the last survey
    """

    host: InventoryHost
    pid: int
    listens: dict[PortKind, tuple[tuple[str, int], ...]]
    attempts: tuple[Attempt, ...]
    store_settings: dict[str, str] = {}
    answers_in_s: float = 0.0


class LinkOutcome(StrEnum):
    """The outcomes of an attempt that have their own meaning. Any other text is the reason why it failed."""

    OPEN = "open"
    REFUSED = "refused"
    NO_ANSWER = "no answer"
    RESET = "reset"
    """The connection was made, but it ended before the server showed whether it uses TLS."""
    WITHOUT_TLS = "runs without TLS"
    TLS_ONLY = "runs with TLS only"
    REJECTS_CERTIFICATE = "rejects the certificate"
    NOT_TRUSTED = "its certificate is not trusted"
    EXPIRED = "its certificate has expired"
    NOT_YET_VALID = "its certificate is not valid yet"
    CA_NOT_VALID = "its CA is not valid"
    CERTIFICATES_NOT_TRIED = "certificates not tried"


class ListenerState(StrEnum):
    """What became of zkprov's listener on a host."""

    LISTENED = "listened"
    """It was there for all attempts."""
    IN_USE = "in use"
    NO_SUCH_ADDRESS = "no such address"
    GIVEN_UP = "given up"
    """It ended before all attempts were made."""
    FAILED = "failed"


class ListenerReport(msgspec.Struct, frozen=True):
    """`detail`: the address at which it listened, or why it did not."""

    state: ListenerState = ListenerState.FAILED
    detail: str = ""


class LinkReport(msgspec.Struct, frozen=True):
    """What one host found. `outcomes`: one for each of its attempts, unless there is a `problem`.

    `has_own_network`: whether the problem is that zkprov cannot enter the server's network
    """

    outcomes: tuple[str, ...] = ()
    problem: str = ""
    listener: ListenerReport = ListenerReport()
    has_own_network: bool = False
