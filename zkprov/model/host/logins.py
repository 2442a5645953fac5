"""The logins of a server: whether its own would succeed, and which ones it accepts from clients."""

from __future__ import annotations

from enum import StrEnum

import msgspec


class LoginFiles(msgspec.Struct, frozen=True):
    """What a new server needs to log in at its start. `remote/start/logins.py` finds that out.

    `files`: those that its logins need
    `unreadable`: a sentence for each of them that its user cannot read
    `unknown`, `unanswered`: why they were not looked for, and why that gave no result
    `has_user`: whether the host has the server's user
    `learner`: the Kerberos principal with which it logs in to the other servers; empty if it has none
    """

    files: tuple[str, ...] = ()
    unreadable: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()
    unanswered: tuple[str, ...] = ()
    has_user: bool = True
    learner: str = ""


class Mechanism(StrEnum):
    """How clients can log in to a server with SASL. A server has only one mechanism."""

    NONE = "no SASL"
    DIGEST_MD5 = "DIGEST-MD5"
    KERBEROS = "Kerberos"


class AcceptedLogins(msgspec.Struct, frozen=True):
    """What a running server accepts. `accepts_zkprov`: whether zkprov has logged in with SASL."""

    mechanism: Mechanism
    accepts_zkprov: bool = False
