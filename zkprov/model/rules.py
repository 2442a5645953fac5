"""The safety rules. docs/reference/rules.md explains each one under its number."""

from __future__ import annotations

from enum import StrEnum


class Rule(StrEnum):
    NONE = ""
    """For a refusal that no safety rule causes, such as one for an unknown host."""
    FILES = "files"
    """For a generated file that is broken in a way that no numbered rule covers."""
    ONE_QUORUM = "R1"
    """No two groups of servers can each elect a leader."""
    NEWCOMERS = "R2"
    """Newcomers and joiners are never a quorum."""
    ONE_VOTE_A_STEP = "R3"
    SPARE_VOTER = "R4"
    """The voters in sync are a quorum without the server that joins or stops."""
    EMPTY_JOINER = "R5"
    """A server joins with an empty disk, and as an observer."""
    NO_OTHER_ENSEMBLE = "R6"
    """A server that has led or followed elsewhere never joins."""
    COMPLETE_REMOVAL = "R7"
    """A removed server is also stopped and disabled, and its data is moved aside."""
    ASK_EVERY_SERVER = "R8"
    """Every server must answer, and every gate must pass."""
    UNKNOWN_IS_NOT_FAILED = "R9"
    LIVE_CONFIG = "R10"
    """The configuration that the servers use is the truth, not a file or the inventory."""
    UNDO_WHAT_IS_SURE = "R11"
    DYNAMIC_CONFIG = "R12"
    """An ensemble with a static configuration is not grown."""
    BROKERS = "R13"
    """Each Kafka broker knows at least two members."""
    DATA_FITS = "R14"
    LEADER_READY_IN_TIME = "R15"
    """A new leader can load its data within `initLimit`."""
