"""What the conversion of a standalone server needs on its host, besides lines in zoo.cfg: its ports, and its myid."""

import contextlib
import errno
import os
import re
import socket
from typing import TYPE_CHECKING, Any, Dict, Sequence

from ..files.file_changes import move, remove_file, sync_folder, write_file
from ..files.records import own_zoo_cfg, text_in
from ..files.safe_files import is_there, status_of
from ..files.zoo_cfg import properties, zoo_cfg_in_use
from ..problem import disk_problem, result_of
from ..process.fence import check_fence
from .server_files import POINTER, read_zoo_cfg, replace

if TYPE_CHECKING:
    from ..requests.acts import StandaloneRequest


def try_ports(address: str, ports: Sequence[int], on_all: bool) -> Dict[str, Any]:
    """Binds the ports for a moment, as the server will.

    `resolved`: the address as a number. `taken`: ports in use. `problem`: why the server cannot listen there.
    """
    try:
        resolved = socket.getaddrinfo(address, None, 0, socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return {"problem": "it does not resolve there"}
    # Java prefers IPv4
    family, _, _, _, place = min(resolved, key=lambda address_info: address_info[0] != socket.AF_INET)
    listen_at = "" if on_all else place[0]

    taken = []
    for port in ports:
        try:
            with socket.socket(family) as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind((listen_at, port))
        except OSError as error:
            if error.errno == errno.EADDRNOTAVAIL:
                return {"problem": "no network interface there has it"}
            if error.errno != errno.EADDRINUSE:
                return {"problem": error.strerror}
            taken.append(port)
    return {"resolved": place[0], "taken": taken}


def former_myid(data_dir: str, run: str) -> str:
    return f"{data_dir}/myid.before-{run}"


def write_myid(data_dir: str, server: int, run: str) -> None:
    """Another file or link of that name is moved aside."""
    path = data_dir + "/myid"
    if text_in(path) == str(server):
        return
    if is_there(path):
        move(path, former_myid(data_dir, run))
    folder = status_of(data_dir)
    write_file(path, f"{server}\n".encode(), 0o644, (folder.st_uid, folder.st_gid))


def restore_myid(data_dir: str, server: int, run: str) -> None:
    """Undoes `write_myid`."""
    path = data_dir + "/myid"
    former = former_myid(data_dir, run)
    if is_there(former):
        move(former, path)
    elif text_in(path) == str(server):
        remove_file(path)
    sync_folder(data_dir)


def forget_dynamic_config(zoo_cfg: str) -> None:
    """Removes the dynamic configuration that the server has written, so that the former zoo.cfg may return."""
    text = read_zoo_cfg(zoo_cfg)
    named = os.path.basename(properties(text).get("dynamicConfigFile", ""))
    if named:
        replace(zoo_cfg, POINTER.sub(b"", text.encode("latin-1")))
    # the server's user can write zoo.cfg, so only the version is taken from there
    version = re.search(r"\.dynamic\.[0-9a-f]{1,16}\Z", named)
    endings = [".dynamic.next"]
    if version:
        endings.append(version.group())
    for ending in endings:
        with contextlib.suppress(FileNotFoundError):
            remove_file(zoo_cfg + ending)


def answer(arguments: "StandaloneRequest") -> Dict[str, Any]:
    def act() -> Any:
        if arguments["act"] == "try_ports":
            return try_ports(arguments["address"], arguments["tried_ports"], arguments["on_all"])
        check_fence(arguments["control"], arguments["run"], arguments["attempt"])
        if arguments["act"] == "write_myid":
            write_myid(arguments["data_dir"], arguments["server"], arguments["run"])
        elif arguments["act"] == "restore_myid":
            restore_myid(arguments["data_dir"], arguments["server"], arguments["run"])
        else:
            forget_dynamic_config(own_zoo_cfg(arguments["control"], zoo_cfg_in_use(arguments)))
        return True

    return result_of(act, disk_problem)
