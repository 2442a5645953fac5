"""The folders of a server, and the data in them."""

from __future__ import annotations

from typing import NamedTuple

from zkprov.hosts.acts.files import (
    AddVoteBarrier,
    DropOutdatedEpoch,
    EmptyData,
    FindTransaction,
    HasData,
    HasFolders,
    MarkDisk,
    SetAside,
)
from zkprov.hosts.parts.service import Service
from zkprov.hosts.paths import checked_label, paths_to_move_aside, place_aside, transaction_log_dir
from zkprov.hosts.transport import FenceHolder, Transport
from zkprov.model.errors import NotHealthyError


class TransactionChecksum(NamedTuple):
    """Two leaders may give the same zxid to different transactions. The checksum tells them apart."""

    zxid: int
    checksum: int


class ServerData:
    def __init__(self, transport: Transport, service: Service) -> None:
        self._transport = transport
        self._service = service
        self._host = transport.host

    def has_folders(self) -> bool:
        """Whether the host has a server's zoo.cfg, or one of config_dir, data_dir and data_log_dir.

        An empty folder that the installation has created does not count.
        """
        return self._transport.perform(
            HasFolders([self._host.config_dir, self._host.data_dir, self._host.data_log_dir])
        )

    def has_content(self) -> bool:
        """Whether a `version-2` in data_dir or data_log_dir contains anything (R5)."""
        return self._transport.perform(HasData())

    def logged_transaction(self, zxid: int | None = None) -> TransactionChecksum | None:
        """A transaction in the server's logs, by default the last one; None if it is not there."""
        reply = self._transport.perform(FindTransaction(transaction_log_dir(self._host), zxid))
        return TransactionChecksum(*reply) if reply else None

    def mark_disk(self) -> str:
        """The random mark of this disk, which tells it from a wiped or replaced one (`model.host.disk_mark`). Writes it if necessary."""
        return self._transport.perform(MarkDisk())

    def drop_outdated_epoch(self, holder: FenceHolder) -> bool:
        """Let a server start again that was stopped during a sync. Returns whether it was stopped during one.

        A sync writes the leader's data first and `currentEpoch` last, and no start accepts data of a later epoch than that file
        (ZOOKEEPER-2354). Without the file, a start takes the epoch of the data. Raises `NotHealthyError` if the server runs.
        """
        self._service.check_stopped(holder)
        return self._transport.perform(DropOutdatedEpoch(holder))

    def empty(self, label: str, server_id: int, holder: FenceHolder, *, bars_vote: bool = False) -> list[str]:
        """Move only the folders `version-2` aside, and write a missing myid. Returns the folders that have them now.

        `bars_vote`: `add_vote_barrier` in the same call. Raises `NotHealthyError` if a server runs, or if they cannot be moved.
        """
        self._service.check_stopped(holder)
        return self._transport.perform(EmptyData(holder, checked_label(label), server_id, bars_vote))

    def add_vote_barrier(self, holder: FenceHolder) -> None:
        """Let the server exit whenever it would start empty with a vote. Once it has data, `mark_disk` removes the barrier."""
        self._transport.perform(AddVoteBarrier(holder))

    def set_aside(self, label: str) -> str:
        """Move config_file and the folders of config and data to `<path>.<label>`. Nothing is deleted. Returns the new path of the data.

        Raises `NotHealthyError` if a server runs, if a folder and its target both exist, or if data remains.
        """
        checked_label(label)
        self._service.check_stopped()
        paths = dict.fromkeys((*paths_to_move_aside(self._host), *self._transport.own_folders))
        mount_points = self._transport.perform(SetAside(list(paths), label))
        if self.has_content():
            remedy = "find out what writes there, and check zkprov_data_dir and zkprov_data_log_dir"
            raise NotHealthyError("its data was moved aside, but is still there", place=self._host.name, remedy=remedy)
        return place_aside(self._host, label, mount_points)
