"""The acts that start and stop a server, choose its release, and reboot its machine."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import msgspec

from zkprov.hosts.acts.files import HostAct
from zkprov.hosts.transport import NO_HOLDER, Act, FenceHolder, Result
from zkprov.model.host.boot import Boot
from zkprov.model.host.layout import Layout
from zkprov.model.host.traces import Traces
from zkprov.model.host.volatile import VolatilePlace

if TYPE_CHECKING:
    from zkprov.remote.requests.parts import Server
    from zkprov.remote.requests.reads import PlacesToCheck

# -- the service


class ObserverWatch(msgspec.Struct, frozen=True):
    """Waits up to `wait_s` seconds for a configuration after `version`, in which `server` is an observer."""

    server: int
    version: int
    wait_s: float


class ServiceAct(HostAct[Result], frozen=True):
    """For a server in a container, the program `container_actions` serves it instead."""


class IsActive(ServiceAct[bool], tag="is_active", frozen=True): ...


class IsAtRest(ServiceAct[bool], tag="at_rest", frozen=True):
    """Whether no server runs, and none is about to be started."""


class Enable(ServiceAct[None], tag="enable", frozen=True): ...


class ServiceChange(ServiceAct[Result], frozen=True):
    holder: FenceHolder


class EnableAfterRepair(ServiceChange[None], tag="enable_after_repair", frozen=True): ...


class Disable(ServiceChange[None], tag="disable", frozen=True):
    for_repair: bool


class Start(ServiceChange[None], tag="start", frozen=True):
    """`recreates`: whether an outdated container may be replaced."""

    program = "new_server"
    recreates: bool = False


class Stop(ServiceChange[None], tag="stop", frozen=True):
    """`patience`: seconds until the server is ended by force."""

    program = "stop_server"
    patience: float


class StopObserver(ServiceChange[bool], tag="stop_observer", frozen=True):
    program = "stop_server"
    patience: float
    observer: ObserverWatch


class Restart(ServiceChange[None], tag="restart", frozen=True):
    program = "stop_server"
    patience: float
    recreates: bool = False


class InARow(Act[list[Any]], tag="in_a_row", frozen=True):
    """`acts`: the program and the arguments of each. Returns their replies, up to the first one with a problem."""

    program = "in_a_row"
    holder: FenceHolder
    acts: list[tuple[str, Server]]


class IsDisabled(HostAct[bool], tag="disabled", frozen=True): ...


class TryCommand(HostAct[bool], tag="succeeds", frozen=True):
    """Whether a command of the operator ends with 0."""

    limit_s = 130.0
    command: str


class NewServerAct(Act[Result], frozen=True):
    """`files`: plain name → content."""

    program = "new_server"
    holder: FenceHolder
    files: dict[str, bytes]


class Configure(NewServerAct[None], tag="configure", frozen=True): ...


class ConfigureAndStart(NewServerAct[None], tag="configure_and_start", frozen=True): ...


# -- the releases in install_dir


class ReleaseAct(Act[Result], frozen=True):
    program = "release_actions"


class ListReleases(ReleaseAct[list[str]], tag="releases", frozen=True): ...


class ReadRelease(ReleaseAct[str], tag="current", frozen=True): ...


class HasRelease(ReleaseAct[bool], tag="has_release", frozen=True):
    holder: FenceHolder
    release: str
    any_unit: bool
    least_java: int


class CheckInstallable(ReleaseAct[None], tag="installable", frozen=True):
    """`java_comes`: whether a missing Java is installed. `is_listed`: whether `archive` is from zkprov_releases."""

    limit_s = 60.0  # it starts Java
    java: str
    least_java: int
    java_comes: bool
    release: str
    classpath: str
    archive: str
    is_listed: bool
    replaces_unit: bool
    start_command: str = ""


class SwitchRelease(ReleaseAct[None], tag="switch", frozen=True):
    holder: FenceHolder
    release: str


# -- the operator's systemd unit


class ReadLayout(Act[Layout], tag="look", frozen=True):
    program = "layout"
    # it starts Java to learn its version, which takes long on a busy host
    limit_s = 60.0
    holder: FenceHolder = NO_HOLDER
    """The program makes the record of a change, to see whether that is possible."""


class LayoutChange(Act[Result], frozen=True):
    program = "layout"
    holder: FenceHolder


class MakeInstallDir(LayoutChange[None], tag="make_room", frozen=True): ...


class NoteLayout(LayoutChange[None], tag="note", frozen=True):
    release: str
    is_new: bool = False


class TakeLayout(LayoutChange[None], tag="take", frozen=True):
    release: str


class ConfirmLayout(LayoutChange[None], tag="confirm", frozen=True): ...


class TakePreviousLayout(LayoutChange[None], tag="take_previous", frozen=True):
    release: str


class LeaveLayout(LayoutChange[None], tag="leave", frozen=True):
    members: str
    version: str


# -- the end of zkprov's use


class LeaveAct(Act[Result], frozen=True):
    program = "leave"
    has_unit: bool
    holder: FenceHolder


class ReadTraces(LeaveAct[Traces], tag="look", frozen=True):
    ensemble: str


class ParkPlainDropIn(LeaveAct[bool], tag="park", frozen=True): ...


class DropParked(LeaveAct[None], tag="drop_parked", frozen=True): ...


class Detach(LeaveAct[None], tag="detach", frozen=True):
    change = "make its files independent of zkprov"
    ensemble: str
    is_member: bool


class EraseRecords(LeaveAct[None], tag="erase", frozen=True):
    change = "remove zkprov's records"


# -- the machine


class ReadBoot(Act[Boot], tag="boot", frozen=True):
    program = "boot"


class ListVolatilePlaces(Act[tuple[VolatilePlace, ...]], tag="list", frozen=True):
    program = "volatile_places"
    places: PlacesToCheck


class NoteReboot(Act[bool], tag="note", frozen=True):
    program = "boot"
    holder: FenceHolder
    server: int


class Reboot(Act[None], tag="reboot", frozen=True):
    """It has no program: the playbook `reboot` serves it."""

    boot: str
    timeout_s: float
