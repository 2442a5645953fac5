"""The names of all gates. Documents, events and plans have their values, so a value never changes."""

from __future__ import annotations

from enum import StrEnum


class Gate(StrEnum):
    # `zkprov check` shows these. docs/rules.md explains each one.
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
    LINKS = "links"
    MEMBERS_ANSWER = "members answer"
    NEW_CONTAINER = "new container"
    NEXT_START = "next start"
    NO_INCIDENT = "no incident"
    NO_ROGUE = "no rogue"
    NO_STANDALONE = "no standalone"
    ONE_LEADER = "one leader"
    ONE_QUORUM = "one quorum"
    PACE = "pace"
    PASSWORDS = "passwords"
    PREFLIGHT = "preflight"
    RELEASE = "release"
    DISK_SPACE = "room"
    SAME_CONFIG = "same config"
    SAME_HISTORY = "same history"
    SASL = "sasl"
    SASL_PASSWORDS = "sasl passwords"
    SPARE = "spare"
    SYNCED = "synced"
    TREES = "trees"
    VOTING = "voting"

    # Only the steps of a run ask these. A result may also name a rule: `R2 newcomers`.
    DATA = "data"
    DISK = "disk"
    EFFECT = "effect"
    FENCED = "fenced"
    FILES = "files"
    FRESH_SURVEY = "fresh look"
    HAND_OVER = "hand-over"
    LEAVING = "leaving"
    LOGINS = "logins"
    MOVE = "move"
    NEWCOMERS = "newcomers"
    OWN_DISK = "its own disk"
    PLACE = "place"
    PROPERTIES = "properties"
    QUORUM = "quorum"
    REBOOT = "reboot"
    RECONFIG = "reconfig"
    RESTART = "restart"
    RETURN = "return"
    RIGHT_TO_RECONFIGURE = "right"
    STOP = "stop"
    STOPPED = "stopped"
    WRITE = "write"
    ZOO_CFG = "zoo.cfg"

    @property
    def label(self) -> str:
        return label_of(self.value)


def label_of(name: str) -> str:
    """How a screen names a gate. That differs from its name only where an operator would not understand the name."""
    return _LABELS.get(name, name)


_LABELS: dict[str, str] = {
    Gate.DISK_SPACE: "disk space",
    Gate.LINKS: "quorum ports",
    Gate.NO_ROGUE: "outside servers",
    Gate.PACE: "log speed",
    Gate.SPARE: "fault tolerance",
}
