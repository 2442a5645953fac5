"""Why a server does not serve, as its log says."""

from __future__ import annotations

from enum import StrEnum

import msgspec

MOST_CRASHES = 2
"""The process of a server may change so often, and the server still come up.

A start script may fork, and a new container may crash while its own name does not resolve yet.
"""


class FailureKind(StrEnum):
    """The causes that `remote/read/failure_kinds.py` recognises."""

    OTHER = ""
    THREADS = "threads"
    MEMORY = "memory"
    DISK_SPACE = "disk-space"
    OPEN_FILES = "open-files"
    KEY_STORE = "key-store"
    ACCESS = "access"
    PORT = "port"
    ADDRESS = "address"
    TOO_LARGE = "too-large"  # a znode or a transaction is larger than jute.maxbuffer
    EMPTY_LOG = "empty-log"  # the newest transaction logs have no header
    LOG = "log"  # a transaction log is damaged, or has a gap
    SNAPSHOT = "snapshot"
    NO_SNAPSHOT = "no-snapshot"
    LATER_EPOCH = "later-epoch"  # it has accepted a later epoch than the leader's
    EPOCH = "epoch"  # currentEpoch or acceptedEpoch is damaged, or does not fit the data


class ServerFailure(msgspec.Struct, frozen=True):
    """The first cause in a server's log.

    `said`: the error in one line, without secrets
    `files`: the damaged files, if they are known
    `times`: how often this kind of error was logged
    `is_recent`: whether it is certain that it was logged in the time that was asked for
    `while_loading`: whether the server was reading its own data
    `has_exited`: whether the server has announced its end with this error
    `is_fatal`: whether no server survives such an error
    `is_logged`: false if Kubernetes reports it instead, as for a pod that has no log yet
    `is_warning`: whether it has only that level
    `while_serving`: whether the log shows that the server has kept serving after it
    """

    said: str
    kind: FailureKind = FailureKind.OTHER
    files: tuple[str, ...] = ()
    times: int = 1
    is_recent: bool = False
    while_loading: bool = False
    has_exited: bool = False
    is_fatal: bool = False
    is_logged: bool = True
    is_warning: bool = False
    while_serving: bool = False

    @property
    def is_decisive(self) -> bool:
        """Whether this error ends a server or keeps it out. Healthy servers log others too."""
        return self.is_fatal or self.kind is not FailureKind.OTHER
