"""Keeps the servers of one host from sharing a link to a release, because a switch would change all of them.

A server that is alone uses `current`. If another one uses that link, the server that is installed or switched gets `current-UNIT`.
So zkprov changes only the unit of its own run. After a crash, that unit may still name `current`; the next call corrects it.
"""

import contextlib
import os

from ..files.file_changes import replace_link
from ..files.records import OURS, text_in, write
from ..files.safe_files import read_file, status_of
from ..files.start_paths import UNIT_FOLDER, drop_in_path, release_link, start_folder
from ..process.proc import command_line_of, environment_of
from ..process.server_owner import statuses_along
from ..process.server_processes import is_contained, list_server_commands, unit_of
from ..process.systemd import show_unit, systemctl
from .unit_command import classpath_of_unit
from .unit_files import list_units, may_start_server, unit_settings


def sharing_servers(install_dir: str, unit: str) -> "list[str]":
    """The other units and processes that start a server from the unit's link. A script that only uses its jars does not count."""
    link = install_dir + "/current"
    if release_link(install_dir, unit) != link or not os.path.lexists(link):
        return []
    units = [other for other in list_units() if may_start_server(other)]
    names = {other + ".service" for other in units if other != unit and starts_from(other, link)}
    for server in list_server_commands():
        name = unit_of(server.pid)
        is_known = name == unit + ".service" or adopted_link(name[: -len(".service")])
        with contextlib.suppress(OSError):
            words = b" ".join([*command_line_of(server.pid), environment_of(server.pid)])
            if os.fsencode(link + "/") in words and not is_known and not is_contained(server.pid):
                names.add(name or f"process {server.pid}")
    return sorted(names)


def starts_from(unit: str, link: str) -> bool:
    paths = [adopted_link(unit)] if adopted_link(unit) else classpath_of_unit(unit)
    return any(os.path.samestat(status, os.lstat(link)) for path in paths for status in statuses_along(path))


def adopted_link(unit: str) -> str:
    """The link from which zkprov's drop-in takes the jars; empty if the unit has none."""
    path = start_folder(unit) + "/current"
    return os.readlink(path) if os.path.islink(path) else ""


def has_our_command(unit: str) -> bool:
    """Whether zkprov has written the unit, and no drop-in replaces its command."""
    is_ours = OURS in text_in(f"{UNIT_FOLDER}/{unit}.service")
    return is_ours and not unit_settings(unit, planned="[Service]").get("ExecStart")


def separate(install_dir: str, unit: str) -> None:
    """If the unit shares its link, gives it one of its own to the same release. The operator's files stay as they are."""
    shared = install_dir + "/current"
    if sharing_servers(install_dir, unit):
        replace_link(f"{shared}-{unit}", os.path.relpath(os.path.realpath(shared), os.path.realpath(install_dir)))
    own = release_link(install_dir, unit)
    if own == shared:
        return
    if adopted_link(unit) == shared:
        rewrite([start_folder(unit) + "/link-jars.sh", drop_in_path(unit)], shared + "\n", own + "\n")
        replace_link(start_folder(unit) + "/current", own)
    elif has_our_command(unit) and shared + "/" in show_unit(unit + ".service", ["ExecStart"]).get("ExecStart", ""):
        rewrite([f"{UNIT_FOLDER}/{unit}.service"], shared + "/", own + "/")


def rewrite(paths: "list[str]", old: str, new: str) -> None:
    for path in filter(os.path.exists, paths):
        write(path, read_file(path).replace(os.fsencode(old), os.fsencode(new)), status_of(path).st_mode & 0o777)
    systemctl("daemon-reload")
