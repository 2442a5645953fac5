"""Decides how an operator's unit is made to start the release in `current`, from its files and its running server."""

import os
import re

from ..files.records import text_in
from ..files.selinux import has_closed_link
from ..problem import Problem
from ..process.proc import working_folder_of
from ..process.server_processes import read_server_command
from ..process.systemd import show_unit, systemctl
from ..software.jar_places import (
    RELEASE_DROP_INS,
    SERVER_JAR,
    can_be_redirected,
    fixed_part_of,
    jar_places,
    jars_in_folder,
    logging_jars_of,
    places_of_unit,
)
from ..software.server_software import classpath_entries, variables_of_process, written_classpath
from ..software.unit_files import unit_settings

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List

    from ..requests.parts import Server


LEAST_SYSTEMD = 239
"""Older ones may take the source of a bind mount from below another mount of the unit."""
PLAIN_PATH = re.compile(r"/[A-Za-z0-9_./+@~,-]*")
"""Needs no quotes in a unit or a script."""
ZOOCFG_OF_SYSTEMD = re.compile(r"(?<!\S)\$ZOOCFG(?!\S)|(?<!\$)\$\{ZOOCFG\}")
"""systemd expands these forms itself, from files that it reads outside the unit's mounts."""
APACHE_START = re.compile(r".*/zkServer\.sh +(--config +\S+ +)?start(-foreground)?")


def describe_start(request: "Server", places: "Dict[str, Any]", own_folder: str) -> "Dict[str, Any]":
    """The argument of `start_files`. Raises `Problem` if zkprov cannot change the unit's release.

    `places`: of the former release; `own_folder`: where zoo.cfg moves, empty if it stays
    """
    check_systemd_can_mount()
    check_install_dir(request["install_dir"])
    if not places:
        text = f"cannot determine which jars {request['unit']}.service starts"
        raise Problem("unhealthy", text, f"let the unit start the jars in {request['install_dir']}/current/lib")
    own_releases = os.path.realpath(request["install_dir"]) + "/apache-zookeeper-"
    if any(jar.startswith(own_releases) for jar in places["files"]):
        text = f"{request['unit']}.service names single jars of a release in {request['install_dir']}"
        raise Problem("unhealthy", text, f"set zkprov_install_dir: {request['install_dir']}-releases")

    folder = mount_point(places["folder"])
    fixed, rest = fixed_part_of(folder) if folder else ("", "")
    start = {
        "unit": request["unit"],
        "install_dir": request["install_dir"],
        "folder": folder,
        "files": places["files"],
        "fixed": fixed,
        "rest": rest,
        "logging": [jar for file in places["files"] for jar in logging_jars_of(file)],
        "own_folder": own_folder,
        "shell_files": [],
        "command": "",
        "sandboxed": is_sandboxed(request["unit"]),
    }
    if own_folder:
        start.update(pass_moved_zoo_cfg(request, places, own_folder + "/zoo.cfg"))

    folders = [request["install_dir"], folder, fixed + rest, own_folder]
    for path in folders + [*places["files"], *start["shell_files"]]:
        # the server's user may have chosen these names
        if path and not PLAIN_PATH.fullmatch(path):
            raise Problem("unhealthy", f"unusual characters in the path {path!r}", "use a path without them")
    return start


def mount_point(path: str) -> str:
    """A mount follows links, so that the operator may redirect them. SELinux may forbid that."""
    return os.path.realpath(path) if has_closed_link(path) else path


def is_sandboxed(unit: str) -> bool:
    """Whether the unit makes folders of the system read-only."""
    return show_unit(unit + ".service", ["ProtectSystem"]).get("ProtectSystem") != "no"


def former_places(unit: str, server: int, recorded: "Dict[str, Any]") -> "Dict[str, Any]":
    """`jar_places` of the release that the unit starts without zkprov; empty if unknown.

    `server`: its pid if it was started without zkprov's drop-in, otherwise 0. `recorded`: the places at the adoption.
    """
    places = places_of_unit(unit)
    command = read_server_command(server)
    if not places and command:
        places = jar_places(classpath_of_process(server, command.words))
    return places or recorded


def classpath_of_process(pid: int, words: "List[bytes]") -> "List[str]":
    """The entries of a running server's classpath, as full paths. `words`: its command line before the main class."""
    classpath = written_classpath(words, variables_of_process(pid))
    return classpath_entries(classpath, working_folder_of(pid))


def check_systemd_can_mount() -> None:
    version = re.match(r"systemd (\d+)", systemctl("--version"))
    if version and int(version.group(1)) < LEAST_SYSTEMD:
        text = f"systemd {version.group(1)} cannot show other jars to a unit; that needs {LEAST_SYSTEMD}"
        raise Problem("unhealthy", text, "let the unit start the jars in zkprov_install_dir/current/lib")


def check_install_dir(install_dir: str) -> None:
    """Raises `Problem` if the folder is reached by a link to a release. What is installed there vanishes when the link moves."""
    path = install_dir
    while path != "/":
        names = jars_in_folder(path) + jars_in_folder(path + "/lib")
        if os.path.islink(path) and any(map(SERVER_JAR.fullmatch, names)):
            text = f"{path} is a link to another release, so zkprov cannot install releases in it"
            raise Problem("unhealthy", text, f"set zkprov_install_dir: {path}-releases")
        path = os.path.dirname(path)


def pass_moved_zoo_cfg(request: "Server", places: "Dict[str, Any]", moved: str) -> "Dict[str, Any]":
    """`shell_files` or `command`, by which the server gets the moved zoo.cfg as its argument.

    A link is not enough: ZooKeeper writes its dynamic configuration next to the path that it was given.
    """
    commands = unit_settings(request["unit"], without=RELEASE_DROP_INS).get("ExecStart", [])
    command = commands[0] if len(commands) == 1 else ""
    with_moved = command_with_file(command, request["zoo_cfg"], moved)
    if with_moved != command:
        return {"command": with_moved}
    shell_files = shell_files_naming(request["zoo_cfg"], places)
    if shell_files:
        return {"shell_files": shell_files}
    if APACHE_START.fullmatch(command):
        return {"command": command + " " + moved}
    text = f"ZooKeeper cannot write next to {request['zoo_cfg']}, and {request['unit']}.service cannot be given another file"
    remedy = "let the server use a zoo.cfg in a folder that its user owns"
    raise Problem("unhealthy", text, remedy)


def command_with_file(command: str, zoo_cfg: str, moved: str) -> str:
    """The command, with `moved` in the place of each path that leads to `zoo_cfg`."""

    def replaced(word: "Any") -> str:
        return moved if os.path.realpath(word.group()) == os.path.realpath(zoo_cfg) else str(word.group())

    command = ZOOCFG_OF_SYSTEMD.sub(moved, command)
    return re.sub(r"(?<![^\s\"'=])" + PLAIN_PATH.pattern, replaced, command)


def shell_files_naming(zoo_cfg: str, places: "Dict[str, Any]") -> "List[str]":
    """The files from which start scripts take ZOOCFG: Debian's `environment`, and Apache's `zkEnv.sh`.

    Root may read them as a script, so they count only if no other user can redirect their paths.
    """
    home = os.path.dirname(places["folder"] or places["files"][0])
    known = (os.path.dirname(zoo_cfg) + "/environment", home + "/bin/zkEnv.sh", home + "/libexec/zkEnv.sh")
    files = {}  # type: Dict[str, str]
    for path in known:
        if os.path.isfile(path) and not can_be_redirected(path) and "ZOOCFG=" in text_in(path):
            files.setdefault(os.path.realpath(path), mount_point(path))
    return list(files.values())
