"""Starts, stops and sets up a server in a container. `zkprov.hosts.acts` has the arguments.

An act continues if zkprov is killed. So acts that change something wait for each other, and then check the fence.
"""

import base64
import contextlib
import json
import os

from ..files.file_changes import make_folders, open_to_append, own_folder, remove_file
from ..files.locks import lock
from ..files.records import text_in, write
from ..files.safe_files import follow_no_links_in, status_of
from ..problem import Problem
from ..process.fence import check_fence, control_locked
from ..process.proc import ProcessStatus
from ..process.programs import answer_of
from ..server.disabled_marker import check_enabled, enable, is_disabled_by_repair
from ..server.host_actions import disable
from ..server.new_server import NewFiles, check_no_data, written_checksums
from ..server.server_files import mark_disk
from ..server.stop_server import await_observer_in, dynamic_file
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
    from typing import Any, Callable, Dict, Iterator, List, Tuple, Union


class ContainerActs(object):
    def __init__(self, arguments: "Dict[str, Any]") -> None:
        self._arguments = arguments
        self._control = arguments["control"]
        self._container = arguments["container"]
        self._image = arguments.get("image", "")
        self._starter = starter_of(self._control, self._container)
        self._recreation_record = os.path.join(self._control, "recreate")

    def run(self, act: str) -> "Any":
        unfenced: "Dict[str, Callable[[], Any]]" = {
            "is_active": self._starter.is_active,
            "enable": self._enable,
            "at_rest": self._starter.is_at_rest,
            "check_replaceable": self._starter.check_replaceable,
            "note_move": lambda: note_move(self._control, self._arguments["config_dir"], self._arguments["label"]),
            "server_pids": self._server_pids,
            "mounts": lambda: mounts_of(inspect_container(self._container) or {}),
            "release": lambda: self._images().release_in(self._image),
            "releases": lambda: self._images().available(self._image),
            "current": lambda: self._images().current(self._image),
        }
        changes: "Dict[str, Callable[[], Any]]" = {
            "prepare": lambda: self._images().prepare(self._image, self._arguments["release"]),
            "pull": lambda: pull_if_missing(self._container["runtime"], self._image),
            "switch": self._switch,
            "configure": self._configure,
            "start": self._start,
            "stop": self._stop,
            "restart": self._restart,
            "stop_observer": self._stop_observer,
            "disable": self._disable,
            "enable_after_repair": self._enable_after_repair,
        }
        if act in unfenced:
            return unfenced[act]()
        if act not in changes:
            raise Problem("unhealthy", f"unknown action {act!r}")
        with alone(self._control):
            self._check_fence()
            return changes[act]()

    def _images(self) -> ImageChoice:
        return ImageChoice(self._control, self._container, self._arguments["source"])

    def _server_pids(self) -> "List[int]":
        server = server_in(inspect_container(self._container))
        return [server.pid] if server else []

    def _check_fence(self) -> None:
        check_fence(self._control, self._arguments["run"], self._arguments["attempt"])

    def _check_stopped(self) -> None:
        if not self._starter.is_at_rest():
            raise Problem("unhealthy", "a server is running here", "stop it first")

    def _check_enabled(self) -> None:
        if self._arguments["run"]:
            self._enable_after_repair()
        check_enabled(self._control)

    def _enable(self) -> None:
        self._starter.enable()
        enable(self._control, self._container["unit"])

    def _enable_after_repair(self) -> None:
        if is_disabled_by_repair(self._control):
            self._enable()

    def _allow_recreation(self) -> None:
        """Lets the next start of this run replace an outdated container."""
        write(self._recreation_record, self._arguments["run"].encode())

    def _switch(self) -> None:
        self._check_stopped()
        self._allow_recreation()
        images = self._images()
        if images.switch(self._image, self._arguments["release"]):
            self._starter.check_rollback(self._image, images.rollback_image())

    def _configure(self) -> None:
        self._check_stopped()
        check_ports_free(self._arguments)
        write_new_files(self._arguments)
        self._allow_recreation()

    def _start(self) -> None:
        self._check_enabled()
        run = self._arguments["run"]
        recreates = self._arguments["recreates"] or (bool(run) and text_in(self._recreation_record) == run)
        self._starter.start(self._image, self._images().rollback_image(), recreates)
        with contextlib.suppress(FileNotFoundError):
            remove_file(self._recreation_record)

    def _stop(self) -> None:
        self._starter.prepare_stop()
        self._starter.stop(self._arguments["patience"])

    def _restart(self) -> None:
        self._check_enabled()
        self._stop()
        # the stop may have taken long
        self._check_fence()
        self._start()

    def _stop_observer(self) -> bool:
        """Returns False, and stops nothing, if the server has not become an observer or if the host cannot see that."""
        present = inspect_container(self._container)
        zoo_cfg = self._arguments["zoo_cfg"]
        if present is None or not is_running(present) or not os.path.isfile(zoo_cfg):
            return False
        mounts = mounts_of(present)
        pid = present["State"]["Pid"]
        running = [(pid, ProcessStatus(pid).started)]

        def file_in_use() -> str:
            named = dynamic_file(zoo_cfg)
            return path_on_host(named, mounts) or named

        # the empty line tells zkprov that it can send the reconfig
        print(flush=True)
        if not await_observer_in(file_in_use, running, **self._arguments["observer"]):
            return False
        self._check_fence()
        self._stop()
        return True

    def _disable(self) -> None:
        self._starter.check_stays_stopped()
        disable(self._control, self._container["unit"], self._arguments["for_repair"])
        self._starter.disable()


def write_new_files(arguments: "Dict[str, Any]") -> None:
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


def starter_of(control: str, container: "Dict[str, Any]") -> "Union[ByCompose, ByUnit]":
    return ByUnit(container) if container["unit"] else ByCompose(control, container)


@contextlib.contextmanager
def alone(control: str) -> "Iterator[None]":
    """Waits for other acts on this container. The fence has a lock of its own, so that a new attempt can take it meanwhile."""
    make_folders(control)
    with open_to_append(os.path.join(control, ".container-lock")) as file:
        lock(file.fileno())
        yield


def answer(arguments: "Dict[str, Any]") -> "Dict[str, Any]":
    follow_no_links_in(arguments["mounted_folders"])
    return answer_of(lambda: ContainerActs(arguments).run(arguments["act"]))


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
