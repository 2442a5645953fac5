"""Starts, stops and sets up a server in a container.

An act continues if zkprov is killed. So acts that change something wait for each other, and then check the fence.
"""

import base64
import contextlib
import os

from ..files.file_changes import make_folders, own_folder, remove_file
from ..files.records import text_in, write
from ..files.safe_files import follow_no_links_in, status_of
from ..problem import Problem
from ..process.fence import check_fence, control_locked
from ..process.proc import ProcessStatus
from ..process.programs import answer_of
from ..process.working_folder import working_folder
from ..server.disabled_marker import check_enabled, enable, is_disabled_by_repair
from ..server.host_actions import disable
from ..server.new_server import NewFiles, check_no_data, written_checksums
from ..server.server_files import mark_disk
from ..server.stop_server import await_observer, dynamic_file
from ..server.unit_start import check_ports_free
from .by_compose import ByCompose
from .by_unit import ByUnit
from .image_choice import ImageChoice
from .images import pull_if_missing, server_owner
from .own_files import note_move, restore_own_files
from .paths import mounts_of, path_on_host
from .runtime import inspect_container, is_running
from .server import server_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict, Final, List, Tuple, Union

    from ..requests.acts import ConfigureMounts, ContainerChanges, ContainerRequest, Restart, StopObserver
    from ..requests.parts import Container, Holder, Server


CHANGES: "Final" = (
    "prepare",
    "pull",
    "switch",
    "configure",
    "start",
    "stop",
    "restart",
    "stop_observer",
    "disable",
    "enable_after_repair",
)
"""Acts for which the run must have the fence."""


class ContainerActs(object):
    def __init__(self, server: "Server") -> None:
        self._server = server
        self._control = server["control"]
        self._container = server["container"]
        self._image = server.get("image", "")
        self._starter = starter_of(self._control, self._container)
        self._recreation_record = os.path.join(self._control, "recreate")

    def run(self, request: "ContainerRequest") -> "Any":
        unfenced: "Dict[str, Callable[[], Any]]" = {
            "is_active": self._starter.is_active,
            "enable": self._enable,
            "at_rest": self._starter.is_at_rest,
            "check_replaceable": self._starter.check_replaceable,
            "server_pids": self._server_pids,
            "mounts": lambda: mounts_of(inspect_container(self._container) or {}),
            "release": lambda: self._images().release_in(self._image),
            "releases": lambda: self._images().available(self._image),
            "current": lambda: self._images().current(self._image),
        }
        if request["act"] in CHANGES:
            # the fence has a lock of its own, so that a new attempt can take it meanwhile
            with control_locked(self._control, ".container-lock"):
                self._check_fence(request)
                return self._change(request)
        if request["act"] == "note_move":
            return note_move(self._control, request["config_dir"], request["label"])
        if request["act"] not in unfenced:
            raise Problem("unhealthy", f"unknown action {request['act']!r}")
        return unfenced[request["act"]]()

    def _change(self, request: "ContainerChanges") -> "Any":  # noqa: C901, PLR0911 - mypy finds each type by its tag
        if request["act"] == "prepare":
            return self._images().prepare(self._image, request["release"])
        if request["act"] == "pull":
            return pull_if_missing(self._container["runtime"], self._image)
        if request["act"] == "switch":
            return self._switch(request["run"], request["release"])
        if request["act"] == "configure":
            return self._configure(request)
        if request["act"] == "start":
            return self._start(request["run"], request["recreates"])
        if request["act"] == "stop":
            return self._stop(request["patience"])
        if request["act"] == "restart":
            return self._restart(request)
        if request["act"] == "stop_observer":
            return self._stop_observer(request)
        if request["act"] == "disable":
            return self._disable(request["for_repair"])
        if request["act"] == "enable_after_repair":
            return self._enable_after_repair()
        raise AssertionError(request["act"])

    def _images(self) -> ImageChoice:
        return ImageChoice(self._control, self._container, self._server["source"])

    def _server_pids(self) -> "List[int]":
        server = server_in(inspect_container(self._container))
        return [server.pid] if server else []

    def _check_fence(self, holder: "Holder") -> None:
        check_fence(self._control, holder["run"], holder["attempt"])

    def _check_stopped(self) -> None:
        if not self._starter.is_at_rest():
            raise Problem("unhealthy", "a server is running here", "stop it first")

    def _check_enabled(self, run: str) -> None:
        if run:
            self._enable_after_repair()
        check_enabled(self._control)

    def _enable(self) -> None:
        self._starter.enable()
        enable(self._control, self._container["unit"])

    def _enable_after_repair(self) -> None:
        if is_disabled_by_repair(self._control):
            self._enable()

    def _allow_recreation(self, run: str) -> None:
        """Lets the next start of this run replace an outdated container."""
        write(self._recreation_record, run.encode())

    def _switch(self, run: str, release: str) -> None:
        self._check_stopped()
        self._allow_recreation(run)
        images = self._images()
        if images.switch(self._image, release):
            self._starter.check_rollback(self._image, images.rollback_image())

    def _configure(self, request: "ConfigureMounts") -> None:
        self._check_stopped()
        check_ports_free(request)
        write_new_files(request)
        self._allow_recreation(request["run"])

    def _start(self, run: str, recreates: bool) -> None:
        self._check_enabled(run)
        recreates = recreates or (bool(run) and text_in(self._recreation_record) == run)
        self._starter.start(self._image, self._images().rollback_image(), recreates)
        with contextlib.suppress(FileNotFoundError):
            remove_file(self._recreation_record)

    def _stop(self, patience: float) -> None:
        self._starter.prepare_stop()
        self._starter.stop(patience)

    def _restart(self, request: "Restart") -> None:
        self._check_enabled(request["run"])
        self._stop(request["patience"])
        # the stop may have taken long
        self._check_fence(request)
        self._start(request["run"], request["recreates"])

    def _stop_observer(self, request: "StopObserver") -> bool:
        """Returns False, and stops nothing, if the server has not become an observer or if the host cannot see that."""
        present = inspect_container(self._container)
        zoo_cfg = request["zoo_cfg"]
        if present is None or not is_running(present) or not os.path.isfile(zoo_cfg):
            return False
        mounts = mounts_of(present)
        pid = present["State"]["Pid"]
        running = [(pid, ProcessStatus(pid).started)]

        def file_in_use() -> str:
            named = dynamic_file(zoo_cfg, working_folder(pid))
            return path_on_host(named, mounts) or named

        # the empty line tells zkprov that it can send the reconfig
        print(flush=True)
        if not await_observer(file_in_use, running, **request["observer"]):
            return False
        self._check_fence(request)
        self._stop(request["patience"])
        return True

    def _disable(self, for_repair: bool) -> None:
        self._starter.check_stays_stopped()
        disable(self._control, self._container["unit"], for_repair)
        self._starter.disable()


def write_new_files(arguments: "ConfigureMounts") -> None:
    """`arguments["files"]`: path on the host → content in Base64. The caller has checked that no server runs."""
    control = arguments["control"]
    data_folders = arguments["data_folders"]
    check_no_data(data_folders)
    owner = server_owner(arguments["container"]["runtime"], arguments["image"], arguments["container_user"])
    wanted = {path: base64.b64decode(content) for path, content in arguments["files"].items()}

    with control_locked(control):
        check_fence(control, arguments["run"], arguments["attempt"])
        config_folder = os.path.dirname(arguments["zoo_cfg"])
        for folder in (config_folder, *data_folders):
            give_folder(folder, owner)
        restore_own_files(control, config_folder, data_folders, owner)
        files = NewFiles(arguments, arguments["zoo_cfg"], wanted)
        checksums = written_checksums(control)
        files.keep_originals(checksums)
        files.write(checksums, owner)
        mark_disk(data_folders)


def give_folder(folder: str, owner: "Tuple[int, int]") -> None:
    """Makes the folder, or takes it over. Other users of the host cannot enter it then, because zoo.cfg may get a secret."""
    make_folders(folder, 0o750, owner)
    own_folder(folder, status_of(folder).st_mode & 0o770 | 0o700, owner)


def starter_of(control: str, container: "Container") -> "Union[ByCompose, ByUnit]":
    return ByUnit(container) if container["unit"] else ByCompose(control, container)


def answer(arguments: "ContainerRequest") -> "Dict[str, Any]":
    follow_no_links_in(arguments["mounted_folders"])
    return answer_of(lambda: ContainerActs(arguments).run(arguments))
