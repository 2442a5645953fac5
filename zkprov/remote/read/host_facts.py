"""Prints the facts that a survey needs from a host: files, processes, disks and connections. It changes nothing.

`zkprov.observe.host.host_facts` interprets the answer.
"""

# Without json, subprocess, pathlib and typing: each survey of a host starts this, and their import takes longer than all else here.

import binascii
import errno
import os
import stat
import sys
import time

from ..files.disk_space import config_space_at, disk_space_at, folder_to_measure, last_failed_write, without_inodes
from ..files.dynamic_files import newest_dynamic_file, paths_beside
from ..files.history import history_at
from ..files.safe_files import Refused, list_folder, may_read, open_file, status_of
from ..files.vote_barrier import without_barrier
from ..files.zoo_cfg import properties
from ..process.command_user import ServerFiles, as_right_user
from ..process.java_options import public_flags, started_options
from ..process.proc import bytes_read, hides_processes
from ..process.server_owner import belongs_to, may_write, server_users
from ..process.server_processes import (
    ServerCommand,
    full_path,
    is_contained,
    java_started_at,
    list_server_commands,
    runs_on_moved_file,
    servers_on,
    unit_of,
)
from ..process.tcp_peers import connected, established, sockets_of
from ..process.working_folder import has_relative_path, with_full_paths, working_folder
from .answer_budget import AnswerBudget
from .host_commands import Child, read_unit, split_command, start_program, start_unit_query, wait_for

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..requests.reads import Facts


BUDGET = 2_900_000
"""Bytes of all files together. In base64 and JSON, they stay below the limit for an answer."""
MOST_FENCE_BYTES = 100


def main(wanted: "Facts") -> "dict[str, Any]":
    zoo_cfg = joined(wanted["config"], wanted["config_files"][0])

    # programs that take time are started first
    unit_query = start_unit_query(wanted["unit"])
    is_active_query = start_is_active(wanted, zoo_cfg) if wanted["is_active_command"] else None

    files = FileSurvey(wanted, zoo_cfg)
    files.read()
    data_dir, data_log_dir = files.data_folders()
    config_dir = os.path.dirname(real_path(zoo_cfg))
    users = server_users(zoo_cfg, wanted["user"], wanted["data"])
    servers, hidden = running_servers(zoo_cfg, wanted["others"], users)
    own_server = next((server for server in servers if server["here"]), None)
    # the newest log is read completely only if no server writes to it
    may_run = hidden or own_server is not None
    measured = [folder_to_measure(path) for path in (data_dir, data_log_dir)]
    return {
        "paths": files.paths,
        "working_folder": files.folder,
        "stores": files.read_stores(own_server),
        "servers": servers,
        "application": "" if own_server else find_application(wanted),
        "hidden": hidden,
        "history": history_at(data_dir + "/version-2", data_log_dir + "/version-2", read_log=not may_run),
        "room": {path: disk_space_at(path) for path in measured},
        "config_room": config_space_at(config_dir),
        "without_inodes": without_inodes([*measured, config_dir]),
        "unwritten": last_failed_write(wanted["log"], time.time()),
        "connected": connected(wanted["ports"], established(wanted["ports"], users=users)),
        "fence": record(wanted["fence"], AnswerBudget(MOST_FENCE_BYTES, left=MOST_FENCE_BYTES)),
        "unit": read_unit(unit_query),
        "command": wait_for(is_active_query),
    }


def find_application(wanted: "Facts") -> str:
    # imported late, because most surveys find a server
    from ..process.application import application_at

    return application_at([wanted["client_port"], *wanted["ports"]])


def start_is_active(wanted: "Facts", zoo_cfg: str) -> "Child | OSError":
    """Starts the operator's command for `wait_for`."""
    server = ServerFiles(zoo_cfg, wanted["user"], wanted["data"])
    try:
        return start_program(as_right_user(split_command(wanted["is_active_command"]), server))
    except OSError as error:
        return error


def real_path(zoo_cfg: str) -> str:
    """Where the file is if zoo.cfg is a link that zkprov may follow; otherwise `zoo_cfg`."""
    try:
        if os.path.islink(encoded(zoo_cfg)) and status_of(zoo_cfg):
            target = os.path.realpath(encoded(zoo_cfg)).decode("utf-8", "surrogateescape")
            return target if target.endswith("/zoo.cfg") else zoo_cfg
    except OSError:
        pass
    return zoo_cfg


def encoded(path: str) -> bytes:
    """The path as zkprov's machine writes it, whatever locale sshd has set here."""
    return path.encode("utf-8", "surrogateescape")


def joined(folder: str, path: str) -> str:
    """`path` relative to `folder`, without empty and `.` parts, as pathlib writes it."""
    whole = path if path.startswith("/") else folder + "/" + path
    return "/" + "/".join(part for part in whole.split("/") if part not in ("", "."))


class FileSurvey:
    """Reads the requested files, and those that zoo.cfg names.

    `paths`: path → its `record`. `settings`: those of zoo.cfg, `with_full_paths`.
    `folder`: the server's working folder; empty if it is unknown, or if `settings` do not need it.
    """

    __slots__ = ("budget", "folder", "paths", "settings", "wanted", "zoo_cfg")

    def __init__(self, wanted: "Facts", zoo_cfg: str) -> None:
        self.wanted = wanted
        self.zoo_cfg = zoo_cfg
        self.budget = AnswerBudget(wanted["max_bytes"], left=BUDGET)
        self.folder = ""
        self.settings = {}  # type: dict[str, str]
        self.paths = {}  # type: dict[str, dict[str, Any]]

    def read(self) -> None:
        self.read_configuration()
        self.read_data_folders()
        for path in self.wanted["more"]:
            self.add_named(path)

    def data_folders(self) -> "tuple[str, str]":
        """dataDir and dataLogDir of zoo.cfg; those of the inventory if it has none."""
        if not self.settings.get("dataDir"):
            return self.wanted["data"][0], self.wanted["data"][-1]
        data_dir = self.settings["dataDir"]
        data_log_dir = self.settings.get("dataLogDir") or data_dir
        return self.full_path(data_dir), self.full_path(data_log_dir)

    def read_configuration(self) -> None:
        self.add(self.wanted["config"])
        # zkprov may have moved zoo.cfg to a folder where the server can write, and left a link
        real_zoo_cfg = real_path(self.zoo_cfg)
        for name in self.wanted["config_files"]:
            path = self.full_path(name)
            # each name begins with that of zoo.cfg
            suffix = path[len(self.zoo_cfg) :]
            self.paths[path] = record(real_zoo_cfg + suffix, self.budget, self.wanted["hidden"])

        zoo_cfg_record = self.paths[self.zoo_cfg]
        if "data" in zoo_cfg_record:
            self.settings = properties(binascii.a2b_base64(zoo_cfg_record["data"]).decode("latin-1"))
        if has_relative_path(self.settings):
            self.folder = self.working_folder()
            self.settings = with_full_paths(self.settings, self.folder or self.wanted["config"])
        dynamic_file = self.settings.get("dynamicConfigFile")
        if dynamic_file:
            self.add_named(self.full_path(dynamic_file))
        elif self.settings:
            self.read_superseded()

    def working_folder(self) -> str:
        wanted = self.wanted
        server = next(servers_on(self.zoo_cfg, server_users(self.zoo_cfg, wanted["user"], wanted["data"])), None)
        unit = read_unit(start_unit_query(wanted["unit"])) or {}
        return working_folder(server.pid if server else 0, unit.get("folder", ""), self.settings, wanted["data"][0])

    def read_superseded(self) -> None:
        places = self.wanted["zoo_cfg_places"]
        newest = newest_dynamic_file([path for place in places for path in paths_beside(place)], places)
        if newest:
            self.add_named(newest)

    def read_data_folders(self) -> None:
        named = [self.full_path(self.settings[key]) for key in ("dataDir", "dataLogDir") if self.settings.get(key)]
        for folder in [*self.wanted["data"], *named]:
            self.add(joined(folder, ""))
            for name in self.wanted["data_files"]:
                self.add(joined(folder, name))

    def read_stores(self, server: "dict[str, Any] | None") -> "dict[str, Any]":
        """`present`: the stores by zoo.cfg and the flags of the running `server`. `planned`: those that differ by the inventory."""
        planned = dict(self.wanted["store_settings"])
        named = [*self.settings, *planned, *(server["flags"] if server else ())]
        if not any("Store.location" in word for word in named):
            return {}
        planned.update((key, self.settings[key]) for key in self.wanted["kept_settings"] if key in self.settings)

        pid = server["pid"] if server else 0
        present = self.stores_by(self.settings, pid)
        future = self.stores_by(planned, pid) if planned else {}
        differing = {name: store for name, store in future.items() if store != present.get(name)}
        return {"present": present, "planned": differing}

    def stores_by(self, settings: "dict[str, str]", pid: int) -> "dict[str, Any]":
        # Imported late, because most servers do not need them, and compiling them takes time.
        from ..stores.settings import flags_of_server
        from .key_stores import read_stores

        folder = working_folder(pid) or self.working_folder() or self.wanted["config"]
        return read_stores(settings, flags_of_server(pid), folder, self.budget)

    def add(self, path: str) -> None:
        if path not in self.paths:
            self.paths[path] = record(path, self.budget, self.wanted["hidden"])

    def add_named(self, path: str) -> None:
        """Adds a file that zoo.cfg names, if the owner of zoo.cfg may read it."""
        if path not in self.paths:
            refusal = with_advice_owner(path, self.zoo_cfg)
            self.paths[path] = refusal or record(path, self.budget, self.wanted["hidden"])

    def full_path(self, path: str) -> str:
        """A bare name is that of a file in the folder of the configuration."""
        return joined(self.wanted["config"], path)


def record(path: str, budget: AnswerBudget, hidden: str = "") -> "dict[str, Any]":
    """What is at `path`. A folder that has only the name `hidden` counts as empty.

    `errno`: it cannot be seen; `closed` (errno): it exists, but cannot be opened; `refused`: the reason.
    """
    try:
        return record_by_kind(path, status_of(path).st_mode, budget, hidden)
    except Refused as error:
        return {"errno": error.errno, "refused": error.advice}
    except OSError as error:
        return {"errno": error.errno}
    except ValueError:
        return {"errno": errno.ENOENT}


def record_by_kind(path: str, mode: int, budget: AnswerBudget, hidden: str) -> "dict[str, Any]":
    """The `record` of a path that exists. Raises `Refused`."""
    try:
        if stat.S_ISDIR(mode):
            names = without_barrier(path, list_folder(path))
            return {"kind": "folder", "filled": any(name != hidden for name in names)}
        if not stat.S_ISREG(mode):
            return {"kind": "other"}
        return record_of_file(path, budget)
    except Refused:
        raise
    except OSError as error:
        return {"kind": "folder" if stat.S_ISDIR(mode) else "file", "closed": error.errno}


def with_advice_owner(path: str, zoo_cfg: str) -> "dict[str, Any] | None":
    """The `record` of a file that the owner of zoo.cfg may not read; otherwise None."""
    try:
        if may_read(path, status_of(zoo_cfg)):
            return None
        return {"errno": errno.EPERM, "refused": "the owner of zoo.cfg may not read it; correct dynamicConfigFile"}
    except (OSError, ValueError):
        # `record` reports the same error
        return None


def record_of_file(path: str, budget: AnswerBudget) -> "dict[str, Any]":
    """It has `data` only if the file fits into the budget."""
    with open_file(path) as file:
        status = os.fstat(file.fileno())
        if status.st_size > budget.max_bytes:
            return {"kind": "file", "size": status.st_size}
        data = file.read(budget.max_bytes)
    if not budget.take(len(data)):
        return {"kind": "file", "size": len(data)}
    text = binascii.b2a_base64(data, newline=False).decode("ascii")
    return {"kind": "file", "size": len(data), "mtime": status.st_mtime, "data": text}


def running_servers(zoo_cfg: str, others: "list[str]", users: "set[int] | None") -> "tuple[list[dict[str, Any]], bool]":
    """The running ZooKeeper servers, and whether the host hides processes of other users from us.

    `others`: zoo.cfg of the known servers of other hosts. `users`: owners of processes that can be the server on `zoo_cfg`. Processes of
    other users on that file are left out.
    """
    try:
        commands = list_server_commands()
    except OSError:
        return [], True

    servers = []
    for command in commands:
        here = command.runs_on(zoo_cfg)
        try:
            if here and not belongs_to(command.pid, users):
                continue
        except OSError:
            continue
        since = java_started_at(command.pid, command.started)
        server = {
            "pid": command.pid,
            "started": command.started,
            "since": since,
            "zoo_cfg": command.argument.decode("utf-8", "replace"),
            "path": full_path(command.pid, command.argument).decode("utf-8", "replace"),
            "here": here,
            "known": any(command.runs_on(other) for other in others),
            "unit": unit_of(command.pid),
        }
        if here:
            server.update(facts_of_own_server(command, zoo_cfg))
        elif is_contained(command.pid):
            server.update(contained=True, mounts_ours=command.sees_as_its_own(zoo_cfg))
        servers.append(server)

    return servers, hides_processes()


def facts_of_own_server(command: ServerCommand, zoo_cfg: str) -> "dict[str, Any]":
    """The facts that are read only for the server on `zoo_cfg`."""
    pid = command.pid
    started_with = full_path(pid, command.argument)
    real = encoded(real_path(zoo_cfg))
    # ZooKeeper writes next to the path that it was given, which may be a link
    folders = {os.path.dirname(path) for path in (started_with, real) if path.startswith(b"/")}
    return {
        "flags": public_flags(started_options(command)),
        "bytes_read": bytes_read(pid),
        "sockets": sockets_of(pid),
        "writes": may_write_all(pid, folders),
        "displaced": runs_on_moved_file(pid, command.argument, zoo_cfg) and started_with != real,
    }


def may_write_all(pid: int, folders: "set[bytes]") -> "bool | None":
    """None if unknown."""
    answers = {may_write(pid, folder) for folder in folders}
    if False in answers:
        return False
    return None if None in answers else True


def as_json(value: "Any") -> str:
    if value is None or value is True or value is False:
        return {None: "null", True: "true", False: "false"}[value]
    if isinstance(value, (int, float)):
        return repr(value)
    if isinstance(value, str):
        return quoted(value)
    if isinstance(value, dict):
        return "{" + ", ".join(quoted(key) + ": " + as_json(item) for key, item in value.items()) + "}"
    return "[" + ", ".join(as_json(item) for item in value) + "]"


def quoted(text: str) -> str:
    try:
        from _json import encode_basestring_ascii
    except ImportError:
        from json.encoder import py_encode_basestring_ascii as encode_basestring_ascii
    return encode_basestring_ascii(text)


if "ARGUMENTS" in globals():
    sys.stdout.write(as_json(main(globals()["ARGUMENTS"])))
