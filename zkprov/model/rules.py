"""The safety rules. docs/reference/rules.md explains each one under its number."""

from __future__ import annotations

from enum import StrEnum


class Rule(StrEnum):
    """The docstring of a numbered rule is its evidence: unless it says otherwise, seen on real servers of 3.5 to 3.9."""

    NONE = ""
    """For a refusal that no safety rule causes, such as one for an unknown host."""
    FILES = "files"
    """For a generated file that is broken in a way that no numbered rule covers."""
    ONE_QUORUM = "R1"
    """Four new servers with a static configuration of seven elected a second leader within 3 s. See ZOOKEEPER-3701 and 3829."""
    NEWCOMERS = "R2"
    """Four new servers of seven formed a quorum, even if they started 6 s apart."""
    ONE_VOTE_A_STEP = "R3"
    """`reconfig` accepts two joiners that are down. A wrong version gets `BadVersion`."""
    SPARE_VOTER = "R4"
    """`reconfig` accepts a joiner that is down, a change from three voters to one, an unknown host name and a wrong port."""
    EMPTY_JOINER = "R5"
    """An empty observer never elected a leader, but wiped voters did, and a standalone server takes writes. See ZOOKEEPER-3642."""
    NO_OTHER_ENSEMBLE = "R6"
    """`reconfig` accepted a server that led another ensemble. Only unequal digests showed it, from 3.6 on."""
    COMPLETE_REMOVAL = "R7"
    """Removed servers still accept writes. Two of three former members, restored from a backup, elected a second leader."""
    ASK_EVERY_SERVER = "R8"
    """A restarted server answers, drops out and returns (ZOOKEEPER-4394). In the source, a failed write of zoo.cfg is only logged."""
    UNKNOWN_IS_NOT_FAILED = "R9"
    """The removal of a leader takes effect, although the client usually sees `ConnectionLoss`."""
    LIVE_CONFIG = "R10"
    """A member whose old zoo.cfg was restored can elect a leader with it."""
    UNDO_WHAT_IS_SURE = "R11"
    """Forced truncation has lost committed transactions, as ZOOKEEPER-4785, 4643 and 4646 report."""
    DYNAMIC_CONFIG = "R12"
    """Growing from three to five by restarts, the leader first, gave two leaders. Enabling `reconfig` first lost no write."""
    BROKERS = "R13"
    """Three members were replaced one at a time under Kafka 3.9.1. 14 s after the last removal, no broker was registered."""
    DATA_FITS = "R14"
    """A joiner with a heap of 128 MiB exited during its sync of 300,000 znodes. With the suggested heap, it joined."""
    LEADER_READY_IN_TIME = "R15"
    """With 300,000 znodes and a limit of 0.3 s, no server served a minute after a handover."""
