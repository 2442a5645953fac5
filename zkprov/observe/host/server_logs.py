"""Finds in servers' text logs why a server does not serve, and where a leader told a learner to truncate its transaction log."""

from __future__ import annotations

import io
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec

from zkprov.connect.ssh.connections import Connections
from zkprov.model.errors import BadInput, ZkprovError
from zkprov.model.host.server_failure import ServerFailure
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.files.safe_files import open_file
from zkprov.remote.read import server_error
from zkprov.resources import program

FOUND = re.compile(
    r"Synchronizing with (?:Learner|Follower|Observer) sid: ?(\d+) maxCommittedLog=0x([0-9a-f]+) .*peerLastZxid=0x([0-9a-f]+)"
)
"""A leader logs this at INFO, since 3.5."""
CUT = re.compile(r"Sending TRUNC (?:to follower )?zxid(?:ToSend)?=0x([0-9a-f]+)\s+for peer sid: ?(\d+)")
MOST_LINE = 4096
NOTHING = 0xFFFFFFFFFFFFFFFF
"""The zxid (−1) of a learner without data. The leader sends it everything, and truncates nothing."""


class CutByLeader(msgspec.Struct, frozen=True):
    """Server `sid` reported the zxid `last`, and was told to truncate its log after `after`."""

    sid: int
    last: int
    after: int


def first_cause(host: InventoryHost, connections: Callable[[], Connections], within_s: float) -> ServerFailure | None:
    """Why the server fails, by its log; None if that has no error, or cannot be read.

    `within_s`: how long ago it may have been logged. It is read from `zkprov_log_dir`, and from the journal of the unit.
    """
    is_local = host.connection == "local"
    wanted = {
        "folder": host.log_dir,
        "unit": "" if is_local or host.start_command else host.unit,
        "within_s": within_s,
        "transactions": f"{host.data_log_dir}/version-2",
    }
    try:
        found = server_error.answer(wanted) if is_local else connections().run(host, program("server_error"), wanted)
        return msgspec.convert(found, ServerFailure) if found else None
    except (ZkprovError, msgspec.ValidationError):
        return None


def cut_by_leaders(path: Path) -> Iterator[CutByLeader]:
    """The truncations that one log file tells of. Raises `BadInput` if it cannot be read."""
    came: dict[int, int] = {}
    try:
        with io.TextIOWrapper(open_file(path), errors="replace") as lines:
            for line in lines:
                if match := FOUND.search(line[:MOST_LINE]):
                    sid, committed, last = int(match[1]), int(match[2], 16), int(match[3], 16)
                    came[sid] = last = 0 if last == NOTHING else last
                    if last > committed:
                        # truncated after the leader's own last transaction, which the leader logs only at DEBUG
                        yield CutByLeader(sid, last, committed)
                elif (match := CUT.search(line[:MOST_LINE])) and (last := came.get(int(match[2]), 0)) > int(
                    match[1], 16
                ):
                    yield CutByLeader(int(match[2]), last, int(match[1], 16))
    except OSError as error:
        remedy = "name a server's log file, such as zookeeper.log"
        raise BadInput(f"cannot be read: {error.strerror}", place=str(path), remedy=remedy) from None
