"""Prints the facts that a survey needs from a host: files, processes, disks and connections. It changes nothing.

`zkprov.observe.host.remote` has the arguments and interprets the answer.
"""

# Without json, subprocess, pathlib and typing: each survey of a host starts this, and their import takes longer than all else here.

import binascii
import errno
import os
import stat
import sys
import time

from ..files.disk_space import room_at, unwritten
from ..files.history import history_at
from ..files.safe_files import Refused, list_folder, may_read, open_file, status_of
from ..files.zoo_cfg import properties
from ..process.command_user import ServerFiles, as_right_user
from ..process.server_owner import belongs_to, may_write, server_users
from ..process.server_processes import (
    bytes_read,
    flags,
    full_path,
    is_zoo_cfg,
    runs_on_moved_file,
    server_commands,
    unit_of,
)
from ..process.tcp_peers import connected, established
from .host_commands import read_unit, split, start, start_unit_query, wait_for

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


BUDGET = 2_900_000
"""Bytes of all files together. In base64 and JSON, they stay below the limit for an answer."""
MOST_FLAG_BYTES = 65536
MOST_FENCE_BYTES = 100
START_UNCERTAIN_S = 0.05
"""The start of a process is known in clock ticks."""


def main(wanted: "dict[str, Any]") -> "dict[str, Any]":
    # programs that take time are started first
    unit = start_unit_query(wanted["unit"])
    command = start_is_active(wanted) if wanted["is_active_command"] else None
    found = {"paths": {}, "stores": {}}  # type: dict[str, Any]
    data = look_at(wanted, found["paths"], found["stores"])
    zoo_cfg = joined(wanted["config"], wanted["config_files"][0])
    users = server_users(zoo_cfg, wanted["user"], wanted["data"])
    found["servers"], found["hidden"] = running_servers(zoo_cfg, wanted["others"], users)
    # the newest log is read completely only if no server writes to it
    runs = found["hidden"] or any(server["here"] for server in found["servers"])
    found["history"] = history_at(data[0] + "/version-2", data[1] + "/version-2", not runs)
    found["room"] = {path: room_at(path) for path in data}
    found["unwritten"] = unwritten(wanted["log"], time.time())
    found["connected"] = connected(wanted["ports"], established(wanted["ports"], users=users))
    found["fence"] = record(wanted["fence"], "", MOST_FENCE_BYTES, [MOST_FENCE_BYTES])
    found["unit"] = read_unit(unit)
    found["command"] = wait_for(command)
    return found


def start_is_active(wanted: "dict[str, Any]") -> "Any":
    """Starts the operator's command for `wait_for`."""
    server = ServerFiles(joined(wanted["config"], wanted["config_files"][0]), wanted["user"], wanted["data"])
    try:
        return start(as_right_user(split(wanted["is_active_command"]), server))
    except OSError as error:
        return error


def real_path(zoo_cfg: "str") -> "str":
    """Where the file is if zoo.cfg is a link that zkprov may follow; otherwise `zoo_cfg`."""
    try:
        if os.path.islink(encoded(zoo_cfg)) and status_of(zoo_cfg):
            found = os.path.realpath(encoded(zoo_cfg)).decode("utf-8", "surrogateescape")
            return found if found.endswith("/zoo.cfg") else zoo_cfg
    except OSError:
        pass
    return zoo_cfg


def encoded(path: "str") -> "bytes":
    """The path as zkprov's machine writes it, whatever locale sshd has set here."""
    return path.encode("utf-8", "surrogateescape")


def joined(folder: "str", path: "str") -> "str":
    """`path` relative to `folder`, without empty and `.` parts, as pathlib writes it."""
    whole = path if path.startswith("/") else folder + "/" + path
    return "/" + "/".join(part for part in whole.split("/") if part not in ("", "."))


def look_at(
    wanted: "dict[str, Any]", paths: "dict[str, dict[str, Any]]", stores: "dict[str, Any]"
) -> "tuple[str, str]":
    """Reads the requested files and those that zoo.cfg names into `paths`, key and trust stores into `stores`.

    Returns dataDir and dataLogDir of zoo.cfg.
    """
    config = wanted["config"]
    left = [BUDGET]
    settings = {}  # type: dict[str, str]

    def add(path: "str") -> "dict[str, Any]":
        if path not in paths:
            paths[path] = record(path, wanted["hidden"], wanted["max_bytes"], left)
        return paths[path]

    def add_named(path: "str") -> None:
        """A file that zoo.cfg names, if the owner of zoo.cfg may read it."""
        if path not in paths:
            problem = not_for_owner(path, joined(config, wanted["config_files"][0]))
            paths[path] = problem or record(path, wanted["hidden"], wanted["max_bytes"], left)

    add(config)
    # zkprov may have moved zoo.cfg to a folder where the server can write, and left a link
    written = joined(config, wanted["config_files"][0])
    real = real_path(written)
    for name in wanted["config_files"]:
        # each name begins with that of zoo.cfg
        path = joined(config, name)
        paths[path] = record(real + path[len(written) :], wanted["hidden"], wanted["max_bytes"], left)
    data = list(wanted["data"])
    cfg = add(joined(config, wanted["config_files"][0]))
    if "data" in cfg:
        settings = properties(binascii.a2b_base64(cfg["data"]).decode("latin-1"))
        data += [joined(config, settings[key]) for key in ("dataDir", "dataLogDir") if settings.get(key)]
        if settings.get("dynamicConfigFile"):
            add_named(joined(config, settings["dynamicConfigFile"]))
    for folder in data:
        add(joined(folder, ""))
        for name in wanted["data_files"]:
            add(joined(folder, name))
    for path in wanted["more"]:
        add_named(path)
    named = []  # type: list[tuple[str, bool]]
    for keys, some in (True, wanted["key_stores"]), (False, wanted["trust_stores"]):
        named += [(path, keys) for path in some["paths"]]
        named += [(joined(config, settings[key]), keys) for key in some["settings"] if settings.get(key)]
    if named:
        # Imported late, because most servers do not need it, and compiling it takes time.
        from .key_stores import store_at

        for path, keys in named:
            if path not in stores:
                stores[path] = store_at(path, keys, wanted["max_bytes"], left)
    if not settings.get("dataDir"):
        return wanted["data"][0], wanted["data"][-1]
    folder = joined(config, settings["dataDir"])
    return folder, joined(config, settings["dataLogDir"]) if settings.get("dataLogDir") else folder


def record(path: "str", hidden: "str", max_bytes: "int", left: "list[int]") -> "dict[str, Any]":
    """What is at `path`. `errno`: it cannot be seen; `closed` (errno): it exists, but cannot be opened; `refused`: the reason."""
    try:
        mode = status_of(path).st_mode
    except Refused as error:
        return {"errno": error.errno, "refused": error.advice}
    except OSError as error:
        return {"errno": error.errno}
    except ValueError:
        return {"errno": errno.ENOENT}
    try:
        if stat.S_ISDIR(mode):
            return {"kind": "folder", "filled": any(name != hidden for name in list_folder(path))}
        if not stat.S_ISREG(mode):
            return {"kind": "other"}
        return content(path, max_bytes, left)
    except Refused as error:
        return {"errno": error.errno, "refused": error.advice}
    except OSError as error:
        return {"kind": "folder" if stat.S_ISDIR(mode) else "file", "closed": error.errno}


def not_for_owner(path: "str", zoo_cfg: "str") -> "dict[str, Any] | None":
    try:
        if may_read(path, status_of(zoo_cfg)):
            return None
        return {"errno": errno.EPERM, "refused": "the owner of zoo.cfg may not read it; correct dynamicConfigFile"}
    except (OSError, ValueError):
        # `record` reports the same error
        return None


def content(path: "str", max_bytes: "int", left: "list[int]") -> "dict[str, Any]":
    with open_file(path) as file:
        found = os.fstat(file.fileno())
        if found.st_size > max_bytes:
            return {"kind": "file", "size": found.st_size}
        data = file.read(max_bytes)
    if len(data) > left[0]:
        return {"kind": "file", "size": len(data)}
    left[0] -= len(data)
    text = binascii.b2a_base64(data, newline=False).decode("ascii")
    return {"kind": "file", "size": len(data), "mtime": found.st_mtime, "data": text}


def running_servers(
    zoo_cfg: "str", others: "list[str]", users: "set[int] | None"
) -> "tuple[list[dict[str, Any]], bool]":
    """The running ZooKeeper servers, and whether the host hides processes of other users from us.

    `others`: zoo.cfg of the known servers of other hosts. `users`: owners of processes that can be the server on `zoo_cfg`. Processes of
    other users on that file are left out.
    """
    try:
        with open("/proc/uptime") as file:
            booted = time.time() - float(file.read().split()[0])
        commands = server_commands()
    except OSError:
        return [], True
    found = []
    for pid, started, words, argument in commands:
        here = is_zoo_cfg(pid, argument, zoo_cfg)
        try:
            if here and not belongs_to(pid, users):
                continue
        except OSError:
            continue
        server = {
            "pid": pid,
            "started": started,
            "since": booted + started / os.sysconf("SC_CLK_TCK"),
            "zoo_cfg": argument.decode("utf-8", "replace"),
            "path": full_path(pid, argument).decode("utf-8", "replace"),
            "here": here,
            "known": any(is_zoo_cfg(pid, argument, other) for other in others),
            "unit": unit_of(pid),
            "flags": flags(words[1:]),
        }
        if here:
            server["flags"] = flags([one for word in words[1:] for one in as_started(word, pid, server["since"])])
            server["bytes_read"] = bytes_read(pid)
            given = full_path(pid, argument)
            real = encoded(real_path(zoo_cfg))
            # ZooKeeper writes next to the path that it was given, which may be a link
            places = {os.path.dirname(path) for path in (given, real) if path.startswith(b"/")}
            answers = {may_write(pid, folder) for folder in places}
            server["writes"] = False not in answers and (None if None in answers else True)
            server["displaced"] = runs_on_moved_file(pid, argument, zoo_cfg) and given != real
        found.append(server)
    # everybody may read every command line, unless /proc hides them (hidepid)
    return found, not os.access("/proc/1/cmdline", os.R_OK)


def as_started(word: "bytes", pid: "int", since: "Any") -> "list[bytes]":
    """The flags in the file that `@FILE` names, if it is plain and as old as the server. Otherwise the word itself."""
    if not word.startswith(b"@/"):
        return [word]
    try:
        if not may_read(word[1:], os.stat("/proc/%d" % pid)):
            return [word]
        with open_file(word[1:]) as file:
            text, written = file.read(MOST_FLAG_BYTES), os.fstat(file.fileno()).st_mtime
    except (OSError, ValueError):
        return [word]
    found = [flag for line in text.splitlines() for flag in line.partition(b"#")[0].split()]
    is_plain = len(text) < MOST_FLAG_BYTES and not any(sign in flag for flag in found for sign in (b'"', b"'", b"\\"))
    return found if is_plain and written < since + START_UNCERTAIN_S else [word]


def as_json(value: "Any") -> "str":
    if value is None or value is True or value is False:
        return {None: "null", True: "true", False: "false"}[value]
    if isinstance(value, (int, float)):
        return repr(value)
    if isinstance(value, str):
        return quoted(value)
    if isinstance(value, dict):
        return "{" + ", ".join(quoted(key) + ": " + as_json(one) for key, one in value.items()) + "}"
    return "[" + ", ".join(as_json(one) for one in value) + "]"


def quoted(text: "str") -> "str":
    try:
        from _json import encode_basestring_ascii
    except ImportError:
        from json.encoder import py_encode_basestring_ascii as encode_basestring_ascii
    return encode_basestring_ascii(text)


sys.stdout.write(as_json(main(globals()["ARGUMENTS"])))
