"""The acts on the fence, the files and the data of a server. The methods in `hosts/parts/` that perform them say what they do."""

from __future__ import annotations

from typing import Any

from zkprov.hosts.transport import Act, FenceHolder, Result
from zkprov.model.cluster.members import Members
from zkprov.model.host.standalone import QuorumPorts


class HostAct(Act[Result], frozen=True):
    program = "host_actions"


# -- the fence


class FenceAct(HostAct[Result], frozen=True):
    holder: FenceHolder


class TakeFence(FenceAct[bool], tag="fence", frozen=True):
    change = "take the fence"


class ReleaseFence(FenceAct[None], tag="unfence", frozen=True):
    change = "release the fence"


class ReadFence(HostAct[str | None], tag="fenced_by", frozen=True): ...


# -- the data


class HasFolders(HostAct[bool], tag="exists", frozen=True):
    folders: list[str]


class HasData(HostAct[bool], tag="has_data", frozen=True): ...


class FindTransaction(HostAct[list[int]], tag="logged_transaction", frozen=True):
    folder: str
    zxid: int | None


class MarkDisk(HostAct[str], tag="mark_disk", frozen=True):
    change = "mark its disk"


class SetAside(HostAct[list[str]], tag="set_aside", frozen=True):
    """Returns those of the folders that are mount points."""

    change = "move its data aside"
    folders: list[str]
    label: str


# -- the files of a member


class ReadZooCfg(HostAct[str], tag="read_zoo_cfg", frozen=True):
    """With `holder`, an edit follows. `moved`: the path of one that was moved aside."""

    holder: FenceHolder | None = None
    moved: str = ""

    def arguments(self) -> dict[str, Any]:
        """Without `holder`, which only the transport to this machine uses."""
        return {"moved": self.moved}


class FindDynamicFile(HostAct[dict[str, str]], tag="newest_dynamic_file", frozen=True): ...


class CheckDynamicFile(HostAct[None], tag="check_dynamic_file", frozen=True):
    """Raises `ZooCfgChanged` unless zoo.cfg names the same dynamic file as `text`, which shall replace it."""

    text: str


class CheckVoters(HostAct[None], tag="check_voters", frozen=True):
    """Raises `ZooCfgChanged` unless the files plainly have these voters beside `server`. Only a survey can then tell more."""

    server: int
    others: dict[str, str]

    @classmethod
    def of(cls, members: Members, server_id: int) -> CheckVoters:
        voters = [server for server in members.servers if server.votes and server.id != server_id]
        others = {f"server.{voter.id}": str(voter.address).rpartition(":")[0] for voter in voters}
        return cls(server_id, others)


class BorrowFence(HostAct[int | None], tag="borrow_fence", frozen=True):
    """Returns the attempt that has the fence then. None if `run` has disabled the server, which must stay down."""

    run: str


class HasReplaced(HostAct[bool], tag="has_former", frozen=True):
    run: str


class FileChange(FenceAct[Result], frozen=True): ...


class CheckFiles(FileChange[None], tag="check_files", frozen=True):
    files: list[str]


class ReplaceFiles(FileChange[None], tag="lay_files", frozen=True):
    change = "replace its files"
    files: dict[str, str]


class EditZooCfg(FileChange[None], tag="edit_zoo_cfg", frozen=True):
    """`was`: the SHA-256 that the file must still have."""

    change = "edit zoo.cfg"
    text: str
    was: str


class AddDynamicFile(FileChange[str], tag="write_dynamic_file", frozen=True):
    change = "write a new dynamic file"
    version: int
    text: str


class RewriteDynamicFile(FileChange[None], tag="lay_list", frozen=True):
    change = "write its dynamic configuration"
    path: str
    text: str


class PutBack(FileChange[bool], tag="put_back", frozen=True):
    change = "put its former files back"
    running: bool


class DropReplaced(FileChange[None], tag="drop_former", frozen=True):
    change = "remove its former files"


class EmptyData(FileChange[list[str]], tag="empty_data", frozen=True):
    change = "move its data aside"
    label: str
    server: int
    bars_vote: bool


class AddVoteBarrier(FileChange[None], tag="add_vote_barrier", frozen=True):
    change = "keep its server from voting without data"


class DropOutdatedEpoch(FileChange[bool], tag="drop_outdated_epoch", frozen=True):
    change = "remove an outdated currentEpoch"


# -- files with a secret


class PrivacyAct(Act[Result], frozen=True):
    program = "private_files"
    holder: FenceHolder


class CloseFiles(PrivacyAct[None], tag="close", frozen=True):
    """Closes files to other users. `keys`: the secret settings of zoo.cfg. `data`: folders whose owner runs the server."""

    places: list[str]
    keys: list[str]
    data: list[str]


class ReadClosedFiles(PrivacyAct[dict[str, Any]], tag="noted", frozen=True):
    """Returns the host's note about the files that the run has closed. `PutBack` removes that note."""


class ReopenFiles(PrivacyAct[None], tag="reopen", frozen=True):
    """Restores the former permissions, except of files that still have a secret of the run."""

    note: dict[str, Any]


# -- the conversion of a standalone server


class StandaloneAct(Act[Result], frozen=True):
    program = "standalone"


class TryPorts(StandaloneAct[QuorumPorts], tag="try_ports", frozen=True):
    """Whether a server can listen at these ports of its address. `on_all`: it will listen on all interfaces."""

    tried_ports: tuple[int, ...]
    on_all: bool


class WriteMyid(StandaloneAct[None], tag="write_myid", frozen=True):
    holder: FenceHolder
    server: int


class RestoreMyid(StandaloneAct[None], tag="restore_myid", frozen=True):
    holder: FenceHolder
    server: int


class ForgetDynamicConfig(StandaloneAct[None], tag="forget_dynamic_config", frozen=True):
    """Lets `PutBack` restore the zoo.cfg of a stopped server that was the only member of its ensemble."""

    holder: FenceHolder
