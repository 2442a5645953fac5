"""Finds the servers that are installed on this host without their processes: by units, and by the places of zoo.cfg. It runs nothing."""

import glob
import os
import pwd
from typing import Dict, List, NamedTuple, Optional

from ..process.server_owner import writer_of
from ..shell.trace import SERVER_CLASS, java_calls
from ..shell.words import UNKNOWN
from ..software.unit_command import JavaStart, command_of_line, environment_of_unit, start_of_call, with_specifiers
from ..software.unit_files import list_units, may_start_server, unit_settings

USUAL_PLACES = ["/etc/zookeeper/zoo.cfg"] + [
    folder + "/conf/zoo.cfg" for folder in ("/etc/zookeeper", "/opt/*", "/usr/local/*", "/srv/*")
]


class Installation(NamedTuple):
    """`unit` and `user` are empty, and `start` shows nothing, if no unit is known to start a server on this file."""

    zoo_cfg: str
    unit: str
    user: str
    start: JavaStart


def find_installations(expected: List[str]) -> List[Installation]:
    """`expected`: paths of zoo.cfg to try first. Two units with one file are both returned."""
    found = [one for one in map(installation_of_unit, filter(may_start_server, list_units())) if one is not None]
    # the shorter path is mostly a link that outlives an upgrade
    usual = sorted((path for pattern in USUAL_PLACES for path in glob.glob(pattern)), key=len)
    for path in filter(os.path.isfile, expected + usual):
        if all(os.path.realpath(path) != os.path.realpath(one.zoo_cfg) for one in found):
            found.append(Installation(path, unit="", user="", start=JavaStart()))
    return found


def installation_of_unit(unit: str) -> Optional[Installation]:
    """None unless the unit's commands lead to a server on one known file."""
    try:
        settings = unit_settings(unit)
    except OSError:
        return None
    environment = environment_of_unit(unit, settings, {})
    commands = [command_of_line(with_specifiers(line, unit), environment) for line in settings.get("ExecStart", [])]
    calls = [call for command in commands for call in java_calls(command, environment)]
    files = {zoo_cfg_of_call(*call) for call in calls}
    if len(files) != 1 or "" in files:
        return None
    user = with_specifiers((settings.get("User") or [""])[-1], unit)
    return Installation(files.pop(), unit, user, start_of_call(*calls[0]))


def zoo_cfg_of_call(words: List[str], environment: Dict[str, str]) -> str:
    """Empty if it is unknown, or does not exist."""
    argument = "".join(words[words.index(SERVER_CLASS) + 1 :][:1])
    path = os.path.normpath(os.path.join(environment["PWD"], argument))
    return path if UNKNOWN not in path and os.path.isfile(path) else ""


def rights_for(installation: Installation) -> os.stat_result:
    """The user with whose rights its files are read: that of the unit, otherwise one who could replace zoo.cfg."""
    try:
        user = pwd.getpwnam(installation.user)
        uid, gid = user.pw_uid, user.pw_gid
    except (KeyError, ValueError):
        uid, gid = writer_of(installation.zoo_cfg) or (os.getuid(), os.getgid())
    return os.stat_result((0, 0, 0, 0, uid, gid, 0, 0, 0, 0))
