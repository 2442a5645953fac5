"""Prints the facts that a survey needs about a server in a container. It changes nothing.

The answer is that of `host_facts.py`, with the paths of the host wherever a mount leads there, and with `container`.
`zkprov.observe.host.container.reader` interprets the answer.
"""

import base64
import contextlib
import errno
import os
import threading
import time

from ..container.paths import PATH_KEY, is_within, path_in_container, path_on_host, with_host_paths
from ..container.runtime import folder_of_volume, inspect, inspect_container, is_running, policy_of
from ..container.server import has_data_in, is_in, view_of, zoo_cfg_of
from ..container.view import ContainerView, Entry
from ..files.disk_space import config_space_at, disk_space_at, folder_to_measure, last_failed_write, without_inodes
from ..files.history import history_at
from ..files.safe_files import follow_no_links_in
from ..files.zoo_cfg import properties
from ..links.ports import listeners_beside
from ..problem import Problem
from ..process.java import memory_kb
from ..process.java_options import public_flags, started_options
from ..process.proc import bytes_read, open_by, owner_of, proc_path
from ..process.programs import answer_of
from ..process.server_processes import ServerCommand, java_started_at, list_server_commands
from ..process.tcp_peers import connected, established, sockets_of
from .answer_budget import AnswerBudget
from .at_boot import NAMES_CONTAINERS, boot_properties, may_start_at_boot, unit_starts_at_boot
from .host_commands import read_unit, start_unit_query
from .host_facts import MOST_FENCE_BYTES, FileSurvey, record
from .volatile_places import volatile_places

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional

    from ..container.paths import Mounts
    from ..requests.parts import Container
    from ..requests.reads import ContainerFacts

MOUNTED_BYTES = 400000
CONTAINER_FIELDS = ("Id", "Image", "Config", "Mounts", "HostConfig", "NetworkSettings")


class ContainerFiles(FileSurvey):
    """The server's files, by their paths on the host. A file in no mount has its path in the container."""

    __slots__ = ("view",)
    wanted: "ContainerFacts"

    def __init__(self, wanted: "ContainerFacts", zoo_cfg: str, view: ContainerView) -> None:
        folder, name = os.path.split(zoo_cfg)
        at_zoo_cfg: "ContainerFacts" = {**wanted, "config": folder, "config_files": [name, name + ".dynamic.next"]}
        super().__init__(at_zoo_cfg, zoo_cfg)
        self.view = view

    def read_configuration(self) -> None:
        inside = path_in_container(self.zoo_cfg, self.view.mounts) or self.zoo_cfg
        # If only the file is mounted, the host's folder has other files than the container's.
        self.paths[self.wanted["config"]] = self.record_inside(os.path.dirname(inside))
        self.paths[self.zoo_cfg + ".dynamic.next"] = self.record_inside(inside + ".dynamic.next")
        self.add(self.zoo_cfg)

        found = self.paths[self.zoo_cfg]
        if "data" in found:
            text = with_host_paths(base64.b64decode(found["data"]).decode("latin-1"), self.view.mounts)
            found["data"] = base64.b64encode(text.encode("latin-1", "replace")).decode("ascii")
            self.settings = properties(text)
        if self.settings.get("dynamicConfigFile"):
            self.add(self.full_path(self.settings["dynamicConfigFile"]))

    def add(self, path: str) -> None:
        if path in self.paths:
            return
        inside = path_in_container(path, self.view.mounts)
        if inside is None and self.is_on_host(path):
            self.paths[path] = record(path, self.budget, self.wanted["hidden"])
        else:
            self.paths[path] = self.record_inside(inside or path)

    def add_named(self, path: str) -> None:
        self.add(path)

    def is_on_host(self, path: str) -> bool:
        """Whether the path is one of the host: in a mount, or in a folder that the inventory names."""
        folders = [source for _, source in self.view.mounts if source] + self.wanted["host_folders"]
        return any(is_within(path, folder) for folder in folders)

    def record_inside(self, path: str) -> "Dict[str, Any]":
        try:
            return self.record_of(self.view.entry(path))
        except OSError as error:
            return {"errno": error.errno or errno.EIO}

    def record_of(self, entry: Entry) -> "Dict[str, Any]":
        if entry.kind == "folder":
            return {"kind": "folder", "filled": any(name != self.wanted["hidden"] for name in entry.names)}
        if entry.data is None or not self.budget.take(len(entry.data)):
            return {"kind": entry.kind, "size": entry.size}
        data = base64.b64encode(entry.data).decode("ascii")
        return {"kind": "file", "size": entry.size, "mtime": entry.mtime, "data": data}

    def stores_by(self, settings: "Dict[str, str]", pid: int) -> "Dict[str, Any]":
        from ..stores.settings import flags_of_server
        from .key_stores import read_stores

        in_flags = flags_of_server(pid)
        for key in filter(PATH_KEY.fullmatch, in_flags):
            in_flags[key] = path_on_host(in_flags[key], self.view.mounts) or in_flags[key]
        return read_stores(settings, in_flags, self.wanted["config"], self.budget, self.is_on_host)


class MountedFiles:
    """Files that a new container finds in its mounts, by their paths there. `unread`: those that exist, but were not read."""

    def __init__(self, mounts: "Mounts") -> None:
        self.view = ContainerView(mounts)
        self.budget = AnswerBudget(MOUNTED_BYTES, left=MOUNTED_BYTES)
        self.texts = {}  # type: Dict[str, str]
        self.absent = []  # type: List[str]
        self.unread = []  # type: List[str]

    def add(self, path: str) -> None:
        if path in [*self.texts, *self.absent, *self.unread]:
            return
        try:
            data = self.view.entry(path).data
        except (FileNotFoundError, NotADirectoryError):
            self.absent.append(path)
            return
        except OSError:
            data = None
        if data is None or not self.budget.take(len(data)):
            self.unread.append(path)
        else:
            self.texts[path] = data.decode("latin-1")

    def add_zoo_cfg(self, path: str) -> None:
        """Also the files that it names, which saves zkprov further questions."""
        self.add(path)
        settings = properties(self.texts.get(path, ""))
        if settings.get("dynamicConfigFile"):
            self.add(os.path.join(os.path.dirname(path), settings["dynamicConfigFile"]))
        if settings.get("dataDir"):
            self.add(os.path.join(settings["dataDir"], "myid"))


class ImageQuery(threading.Thread):
    """Asks for an image while other facts are read. `concurrent.futures` would take too long to import."""

    def __init__(self, runtime: str, image: str) -> None:
        super().__init__(daemon=True)
        self.runtime = runtime
        self.image = image
        self.answer = {}  # type: Dict[str, Any]
        self.start()

    def run(self) -> None:
        self.answer = answer_of(lambda: inspect(self.runtime, "image", self.image))

    def result(self) -> "Any":
        """None if the host lacks the image. Raises `Problem`."""
        self.join()
        if "ok" not in self.answer:
            raise Problem("unhealthy", self.answer["text"], self.answer["remedy"])
        return self.answer["ok"]


def main(wanted: "ContainerFacts") -> "Dict[str, Any]":
    """Raises `Problem` if the runtime does not answer."""
    container = wanted["container"]
    runtime = container["runtime"]
    asked = wanted["asked"]
    unit_query = start_unit_query(container["unit"])
    image_query = ImageQuery(runtime, asked["image"]) if asked["image"] else None
    inspected = inspect_container(container)
    definition = answer_of(lambda: read_definition(container, inspected, asked["stamp"]))
    images = {asked["image"]: image_query.result()} if image_query else {}
    if inspected is not None and not images:
        # most definitions name this one
        name = inspected["Config"]["Image"]
        images[name] = inspect(runtime, "image", name)

    view = view_of(runtime, inspected) if inspected else ContainerView(asked["mounts"] or [])
    new_mounts = view.mounts if asked["mounts"] is None else asked["mounts"]
    follow_no_links_in([source for _, source in [*view.mounts, *new_mounts] if source])
    answer = read_server(wanted, inspected, view)

    mounted = MountedFiles(new_mounts)
    zoo_cfg = answer.pop("zoo_cfg_inside")
    mounted.add_zoo_cfg(zoo_cfg)
    for path in asked["files"]:
        mounted.add(path)
    answer["unit"] = read_unit(unit_query)
    answer["supervision"] = supervision_of(container, inspected, answer["unit"] or {})
    answer["volatile"] = volatile_places(wanted.get("places"))
    answer["container"] = {
        "present": inspected and {key: inspected.get(key) for key in CONTAINER_FIELDS},
        "is_running": is_running(inspected),
        "definition": definition,
        **other_starters(container, inspected),
        "images": {name: image and {"Id": image["Id"], "Config": image["Config"]} for name, image in images.items()},
        "volumes": {name: source_of_volume(runtime, name, inspected) for name in asked["volumes"]},
        "env_files": {path: variables_text(path) for path in asked["env_files"]},
        "mounts": new_mounts,
        "texts": mounted.texts,
        "absent": mounted.absent,
        "unread": mounted.unread,
        **{key: answer.pop(key) for key in ("zoo_cfg", "is_mounted", "listeners")},
        "hostname": os.uname().nodename,
        "memory_kb": memory_kb(),
    }
    if asked["last_start"] and inspected and any(server["here"] for server in answer["servers"]):
        from ..container.last_start import last_start

        # a container that ends meanwhile has no last start
        with contextlib.suppress(OSError):
            answer["container"]["last_start"] = last_start(inspected, view, zoo_cfg)
    return answer


def other_starters(container: "Container", inspected: "Optional[Dict[str, Any]]") -> "Dict[str, Any]":
    """They are known even if the definition is not."""
    if container["unit"]:
        return {}
    from ..container.other_starters import containers_requiring, unit_attached_to

    return {
        "attached_unit": unit_attached_to(container, inspected),
        "required_by": containers_requiring(container, inspected),
    }


def read_definition(
    container: "Container", inspected: "Optional[Dict[str, Any]]", known_stamp: str
) -> "Dict[str, Any]":
    # Each survey compiles what it imports, and a host needs only one of these.
    try:
        if container["unit"]:
            from ..container.unit import unit_definition

            return unit_definition(container)
        from ..container.compose_definition import compose_definition

        return compose_definition(container, inspected, known_stamp)
    except OSError as error:
        raise Problem("unhealthy", f"{error.filename}: {error.strerror}") from None


def variables_text(path: str) -> "Optional[str]":
    """None if the file cannot be read completely."""
    try:
        if not os.path.isfile(path) or os.path.getsize(path) > MOUNTED_BYTES:
            return None
        with open(path, "rb") as file:
            return file.read(MOUNTED_BYTES).decode("utf-8", "replace")
    except (OSError, ValueError):
        return None


def supervision_of(
    container: "Container", inspected: "Optional[Dict[str, Any]]", unit: "Dict[str, str]"
) -> "Dict[str, Any]":
    """The fields of `Supervision`. `unit`: from `read_unit`."""
    if not is_running(inspected):
        return {}
    if container["unit"]:
        name = container["unit"] + ".service"
        return {
            "unit": name,
            "starts_at_boot": unit.get("file") != "disabled" or unit_starts_at_boot(boot_properties(name)),
        }
    has_policy = policy_of(inspected) in ("always", "unless-stopped")
    return {"starts_at_boot": has_policy or may_start_at_boot(NAMES_CONTAINERS)}


def source_of_volume(runtime: str, name: str, inspected: "Optional[Dict[str, Any]]") -> str:
    """As `folder_of_volume`, without a question if the present container has the volume."""
    for mount in (inspected or {}).get("Mounts") or ():
        if mount.get("Name") == name:
            return str(mount["Source"])
    return folder_of_volume(runtime, name)


def read_server(
    wanted: "ContainerFacts", inspected: "Optional[Dict[str, Any]]", view: ContainerView
) -> "Dict[str, Any]":
    commands = list_server_commands()
    own = next((command for command in commands if is_in(command, inspected)), None)
    expected = wanted["asked"]["zoo_cfg"] or path_in_container(wanted["zoo_cfg"], view.mounts) or ""
    inside = zoo_cfg_of(own) if own else expected
    zoo_cfg = (path_on_host(view.real_path(inside), view.mounts) or inside) if inside else wanted["zoo_cfg"]

    files = ContainerFiles(wanted, zoo_cfg, view)
    files.read()
    # a folder in the container's own layer says nothing about the host's folder of that name
    data_dir, data_log_dir = (path if files.is_on_host(path) else os.devnull for path in files.data_folders())
    others = [command for command in commands if own is None and has_data_in(command, data_dir)]
    servers = [describe(command, here=command is own) for command in ([own] if own else others)]
    may_run = is_running(inspected) or bool(servers)
    measured = [folder_to_measure(path) for path in (data_dir, data_log_dir)]
    return {
        "zoo_cfg": zoo_cfg,
        "zoo_cfg_inside": inside,
        "is_mounted": files.is_on_host(zoo_cfg),
        "paths": files.paths,
        "stores": files.read_stores(servers[0] if own else None),
        "servers": servers,
        "hidden": False,
        "history": history_at(data_dir + "/version-2", data_log_dir + "/version-2", read_log=not may_run),
        "room": {path: disk_space_at(path) for path in measured if path != os.devnull},
        "config_room": config_space_at(os.path.dirname(zoo_cfg)) if files.is_on_host(zoo_cfg) else None,
        "without_inodes": without_inodes(
            [path for path in (*measured, os.path.dirname(zoo_cfg)) if files.is_on_host(path)]
        ),
        "unwritten": last_failed_write(wanted["log"], time.time()) if files.is_on_host(wanted["log"]) else None,
        "connected": peers_of(own, wanted["ports"], inspected),
        "listeners": listeners_of(own) if shares_network(inspected) else [],
        "fence": record(wanted["fence"], AnswerBudget(MOST_FENCE_BYTES, left=MOST_FENCE_BYTES)),
        "command": None,
    }


def describe(command: ServerCommand, here: bool) -> "Dict[str, Any]":
    """A `RunningServer`. `here`: whether it is the one in the container."""
    return {
        "pid": command.pid,
        "started": command.started,
        "since": java_started_at(command.pid, command.started),
        "zoo_cfg": zoo_cfg_of(command),
        "path": zoo_cfg_of(command),
        "here": here,
        "flags": public_flags(started_options(command, reads_files=False)),
        "bytes_read": bytes_read(command.pid),
        "sockets": sockets_of(command.pid) if here else None,
        "writes": may_write_config(command) if here else None,
    }


def may_write_config(command: ServerCommand) -> "Optional[bool]":
    """Whether the server may make files beside its zoo.cfg; None if unknown."""
    folder = ContainerView([], command.pid).real_path(os.path.dirname(zoo_cfg_of(command)))
    try:
        user = owner_of(command.pid)
        path = proc_path(command.pid, "root" + folder)
        status = os.stat(path)
        if os.statvfs(path).f_flag & os.ST_RDONLY:
            return False
    except OSError:
        return None
    if user.st_uid == 0 or status.st_mode & 0o002:
        return True
    if user.st_uid == status.st_uid:
        return bool(status.st_mode & 0o200)
    if not status.st_mode & 0o020:
        return False
    # it may have further groups
    return True if user.st_gid == status.st_gid else None


def shares_network(inspected: "Optional[Dict[str, Any]]") -> bool:
    return bool(((inspected or {}).get("HostConfig") or {}).get("NetworkMode") == "host")


def peers_of(own: "Optional[ServerCommand]", ports: "List[int]", inspected: "Optional[Dict[str, Any]]") -> "List[Any]":
    """Behind published ports, connections come from the address of a proxy, which says nothing about the peer."""
    if own is None or not shares_network(inspected):
        return []
    try:
        users = {owner_of(own.pid).st_uid}
    except OSError:
        return []
    return connected(ports, established(ports, users=users))


def listeners_of(own: "Optional[ServerCommand]") -> "List[Dict[str, Any]]":
    try:
        return listeners_beside(own.pid, open_by(own.pid)) if own else []
    except OSError:
        return []


def answer(wanted: "ContainerFacts") -> "Dict[str, Any]":
    return answer_of(lambda: main(wanted))
