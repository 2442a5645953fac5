"""The requests of the acts in `zkprov.hosts.acts`, which says what they mean. They are ordered by their programs."""

from collections.abc import Sequence
from typing import Any, Literal, TypeAlias, TypedDict

from .parts import Fenced, NewServerFiles, Requirements, Server
from .reads import PlacesToCheck

# -- host_actions

class HostQuery(Server):
    act: Literal[
        "fenced_by", "is_active", "at_rest", "disabled", "enable", "has_data", "mark_disk", "newest_dynamic_file"
    ]

class HostChange(Fenced):
    act: Literal["fence", "unfence", "enable_after_repair", "drop_outdated_epoch", "add_vote_barrier", "drop_former"]

class OfRun(Server):
    act: Literal["borrow_fence", "has_former"]
    run: str

class Disable(Fenced):
    act: Literal["disable"]
    for_repair: bool

class TryCommand(Server):
    act: Literal["succeeds"]
    command: str

class HasFolders(Server):
    act: Literal["exists"]
    folders: list[str]

class FindTransaction(Server):
    act: Literal["logged_transaction"]
    folder: str
    zxid: int | None

class SetAside(Server):
    act: Literal["set_aside"]
    folders: list[str]
    label: str

class EmptyData(Fenced):
    act: Literal["empty_data"]
    label: str
    server: int
    bars_vote: bool

class ReadZooCfg(Server):
    act: Literal["read_zoo_cfg"]
    moved: str

class CheckDynamicFile(Server):
    act: Literal["check_dynamic_file"]
    text: str

class CheckVoters(Server):
    act: Literal["check_voters"]
    server: int
    others: dict[str, str]

class CheckFiles(Fenced):
    act: Literal["check_files"]
    files: list[str]

class ReplaceFiles(Fenced):
    act: Literal["lay_files"]
    files: dict[str, str]

class EditZooCfg(Fenced):
    act: Literal["edit_zoo_cfg"]
    text: str
    was: str

class AddDynamicFile(Fenced):
    act: Literal["write_dynamic_file"]
    version: int
    text: str

class RewriteDynamicFile(Fenced):
    act: Literal["lay_list"]
    path: str
    text: str

class PutBack(Fenced):
    act: Literal["put_back"]
    running: bool

HostRequest: TypeAlias = (
    HostQuery
    | HostChange
    | OfRun
    | Disable
    | TryCommand
    | HasFolders
    | FindTransaction
    | SetAside
    | EmptyData
    | ReadZooCfg
    | CheckDynamicFile
    | CheckVoters
    | CheckFiles
    | ReplaceFiles
    | EditZooCfg
    | AddDynamicFile
    | RewriteDynamicFile
    | PutBack
)

# -- private_files

class CloseFiles(Fenced):
    act: Literal["close"]
    places: list[str]
    keys: list[str]
    data: list[str]

class ReadClosedFiles(Fenced):
    act: Literal["noted"]

class ReopenFiles(Fenced):
    act: Literal["reopen"]
    note: dict[str, Any]

PrivacyRequest: TypeAlias = CloseFiles | ReadClosedFiles | ReopenFiles

# -- standalone

class TryPorts(Server):
    act: Literal["try_ports"]
    tried_ports: Sequence[int]
    on_all: bool

class Myid(Fenced):
    act: Literal["write_myid", "restore_myid"]
    server: int

class ForgetDynamicConfig(Fenced):
    act: Literal["forget_dynamic_config"]

StandaloneRequest: TypeAlias = TryPorts | Myid | ForgetDynamicConfig

# -- new_server

class Start(Fenced):
    act: Literal["start"]
    recreates: bool

class Configure(Fenced, NewServerFiles):
    act: Literal["configure", "configure_and_start"]

NewServerRequest: TypeAlias = Start | Configure

# -- stop_server

class ObserverWatch(TypedDict):
    server: int
    version: int
    wait_s: float

class Stop(Fenced):
    act: Literal["stop"]
    patience: float

class StopObserver(Fenced):
    act: Literal["stop_observer"]
    patience: float
    observer: ObserverWatch

class Restart(Fenced):
    act: Literal["restart"]
    patience: float
    recreates: bool

StopRequest: TypeAlias = Stop | StopObserver | Restart

# -- release_actions

class ReleaseQuery(Server):
    act: Literal["releases", "current"]

class HasRelease(Fenced):
    act: Literal["has_release"]
    release: str
    any_unit: bool
    least_java: int

class CheckInstallable(Server, Requirements):
    act: Literal["installable"]

class SwitchRelease(Fenced):
    act: Literal["switch"]
    release: str

ReleaseRequest: TypeAlias = ReleaseQuery | HasRelease | CheckInstallable | SwitchRelease

# -- boot

class ReadBoot(Server):
    act: Literal["boot"]

class NoteReboot(Fenced):
    act: Literal["note"]
    server: int

BootRequest: TypeAlias = ReadBoot | NoteReboot

# -- container_actions

class ContainerQuery(Server):
    act: Literal["is_active", "enable", "at_rest", "check_replaceable", "server_pids", "mounts"]

class NoteMove(Server):
    act: Literal["note_move"]
    label: str

class ImageQuery(Server):
    act: Literal["release", "releases", "current"]
    image: str

class ContainerChange(Fenced):
    act: Literal["pull", "enable_after_repair"]

class ChooseImage(Fenced):
    act: Literal["prepare", "switch"]
    image: str
    release: str

class ConfigureMounts(Fenced, NewServerFiles):
    act: Literal["configure"]
    image: str
    container_user: str

ContainerChanges: TypeAlias = ContainerChange | ChooseImage | ConfigureMounts | Start | StopRequest | Disable

ContainerRequest: TypeAlias = ContainerQuery | NoteMove | ImageQuery | ContainerChanges

# -- layout and leave have a function for each tag

class WithRelease(Fenced):
    release: str

class NoteLayout(WithRelease):
    is_new: bool

class LeaveLayout(Fenced):
    members: str
    version: str

class Leave(Fenced):
    has_unit: bool

class ReadTraces(Leave):
    ensemble: str

class Detach(ReadTraces):
    is_member: bool

# -- programs with one act

class InARow(Fenced):
    acts: list[tuple[str, Any]]

class ListVolatilePlaces(Server):
    places: PlacesToCheck
