"""How far a server has come on its way from its start to serving in sync.

ZooKeeper reports nothing while it loads or receives a snapshot. So the phase is taken from its
client port, and the progress from the bytes that its process has read.
"""

from __future__ import annotations

from enum import StrEnum

from zkprov.checks.cluster.server_reports import leads
from zkprov.checks.gates.data_consistency import MAX_BEHIND, zxid_of
from zkprov.model.survey.facts import FactOutcome, Survey

SOME_BYTES = 1_000_000
"""Reading fewer bytes than this between two looks is no progress. A server that waits reads a little too."""
MOST_SNAPSHOTS = 4
LOG_BYTES = 200_000_000
"""A server reads at most so many snapshots in one phase, and so much of transaction logs.

A server that reads more repeats a sync that fails, or follows its leader at a port that zkprov does not reach.
"""


class Phase(StrEnum):
    STARTING = "starting"
    LOADING = "loading its snapshot"
    JOINING = "joining the leader"
    RECEIVING = "receiving the snapshot"
    CATCHING_UP = "catching up"


class StartProgress:
    """Follows one start. Each method returns whether it has seen progress.

    `snapshot_bytes`: the expected size of a snapshot; None if unknown
    """

    def __init__(self, snapshot_bytes: int | None) -> None:
        self.snapshot_bytes = snapshot_bytes
        self.phase = Phase.STARTING
        self.bytes_read = 0
        """In this phase."""
        self._read_before: int | None = None

    def see_port(self, outcome: FactOutcome) -> bool:
        """`outcome`: of `srvr`. The port accepts connections before the data is loaded, but answers only after that."""
        phase = {
            FactOutcome.TIMEOUT: Phase.LOADING,
            FactOutcome.NOT_SERVING: Phase.JOINING,
            FactOutcome.OK: Phase.CATCHING_UP,
        }.get(outcome, Phase.STARTING)
        order = list(Phase)
        if order.index(phase) <= order.index(self.phase):
            return False
        self.phase = phase
        if phase is not Phase.LOADING:
            self.bytes_read = 0
            self._read_before = None
        return True

    def see_bytes(self, read_by_process: int | None) -> bool:
        """`read_by_process`: since its start, from files and connections; None if unknown."""
        if read_by_process is None or self.phase is Phase.CATCHING_UP:
            return False
        if self._read_before is None:
            is_first_phase = self.phase in (Phase.STARTING, Phase.LOADING)
            self._read_before = 0 if is_first_phase else read_by_process
        before = self.bytes_read
        self.bytes_read = read_by_process - self._read_before
        if self.bytes_read - before < SOME_BYTES:
            return False
        if self.phase is Phase.JOINING:
            self.phase = Phase.RECEIVING
        if self.snapshot_bytes is None:
            # no member serves, so the server can only read its own files, which come to an end
            return self.phase is not Phase.RECEIVING
        return self.bytes_read <= MOST_SNAPSHOTS * self.snapshot_bytes + LOG_BYTES


class Backlog:
    """Follows how many transactions the slowest server has yet to apply."""

    def __init__(self) -> None:
        self.server = ""
        """The slowest server; empty while all are in sync."""
        self.most = 0
        self.left = 0
        self._least = 0

    def see(self, survey: Survey) -> bool:
        """Returns whether the backlog is clearly smaller than ever before."""
        self.server, self.left = _slowest(survey)
        if self.left <= MAX_BEHIND:
            self.server = ""
            return False
        if not self.most:
            self._least = self.left
        self.most = max(self.most, self.left)
        if self.left > self._least - MAX_BEHIND:
            return False
        self._least = self.left
        return True


def _slowest(survey: Survey) -> tuple[str, int]:
    """The server that is furthest behind the one leader within its epoch, and by how many transactions."""
    heads = [zxid_of(facts) for facts in survey.servers if leads(facts)]
    head = heads[0] if len(heads) == 1 else None
    if head is None:
        return "", 0
    behind = {
        facts.name: head - zxid
        for facts in survey.servers
        if (zxid := zxid_of(facts)) is not None and zxid >> 32 == head >> 32
    }
    slowest = max(behind, key=behind.__getitem__)
    return slowest, behind[slowest]
