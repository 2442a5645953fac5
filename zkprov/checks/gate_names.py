"""The names of all gates. Documents, events and plans have their values, so a value never changes."""

from __future__ import annotations

from enum import StrEnum


class Gate(StrEnum):
    # `zkprov check` shows these. docs/refusals.md explains each one.
    BROKERS = "brokers"
    CERTIFICATES = "certificates"
    CLIENTS_ON_MEMBERS = "clients on members"
    CONTROLLERS = "controllers"
    DEPENDENTS = "dependents"
    DIGESTS = "digests"
    DYNAMIC = "dynamic"
    JOINER = "joiner"
    LEDGER = "ledger"
    LEDGER_RIGHTS = "ledger rights"
    MEMBERS_ANSWER = "members answer"
    NEXT_START = "next start"
    NO_INCIDENT = "no incident"
    NO_ROGUE = "no rogue"
    NO_STANDALONE = "no standalone"
    ONE_LEADER = "one leader"
    ONE_QUORUM = "one quorum"
    PREFLIGHT = "preflight"
    RELEASE = "release"
    DISK_SPACE = "room"
    SAME_CONFIG = "same config"
    SAME_HISTORY = "same history"
    SASL = "sasl"
    SASL_PASSWORDS = "sasl passwords"  # noqa: S105 - the name of a gate
    SPARE = "spare"
    SYNCED = "synced"
    TREES = "trees"
    VOTING = "voting"
