"""The jars of a running server: its classpath, their release, and the folder for zkprov's releases on its host."""

import glob
import os
import re
import subprocess

from ..files.start_paths import START_FOLDERS
from ..problem import Problem
from ..process.proc import environment_of, variables_in
from ..process.systemd import systemctl
from .releases import current, starts_current
from .shared_link import adopted_link
from .unit_command import classpath_of_call

DEFAULT_INSTALL_DIR = "/opt/zookeeper"
JAR_OF_RELEASE = re.compile(r"zookeeper-(\d+\.\d+\.\d+)\.jar")
FILES_OF_RELEASE = ("bin/zkServer.sh", "lib/zookeeper*.jar", "zookeeper*.jar")


def variables_of_process(pid: int) -> "dict[str, str]":
    """The environment of a process; empty if we may not read it."""
    try:
        return variables_in(environment_of(pid).decode("utf-8", "replace"))
    except OSError:
        return {}


def written_classpath(words: "list[bytes]", variables: "dict[str, str]") -> str:
    """The classpath as Java gets it: from the last option, otherwise from the environment, as since ZooKeeper 3.10."""
    options = [word.decode("utf-8", "replace") for word in words[1:]]
    return classpath_of_call(options, {"CLASSPATH": "", **variables})


def classpath_entries(classpath: str, folder: str) -> "list[str]":
    """The entries that exist, as full paths. `folder`: the working folder of the server.

    Java ignores the others too: folders of a source tree, or an entry with a line break that a template has left.
    """
    entries = []  # type: list[str]
    for entry in filter(None, classpath.split(":")):
        path = os.path.join(folder, entry)
        exists = os.path.exists(os.path.dirname(path) if path.endswith("/*") else path)
        if exists and path.startswith("/") and os.path.normpath(path) not in entries:
            entries.append(os.path.normpath(path))
    return entries


def release_of_jars(entries: "list[str]") -> str:
    """The release in the name of ZooKeeper's jar; empty if there is none."""
    for entry in entries:
        jars = sorted(glob.glob(entry)) if entry.endswith("/*") else [entry]
        for jar in jars:
            named = JAR_OF_RELEASE.fullmatch(os.path.basename(os.path.realpath(jar)))
            if named:
                return named.group(1)
    return ""


def text_of_unit(unit: str) -> str:
    """The unit's file and its drop-ins; empty if there are none. Raises `TimeoutExpired`."""
    try:
        return systemctl("cat", "--", unit + ".service")
    except (OSError, Problem):
        return ""


def install_dir_of_unit(unit: str) -> str:
    """The folder with the releases that zkprov has installed for the unit; empty if there is none."""
    if adopted_link(unit):
        return os.path.dirname(adopted_link(unit))
    paths = re.findall(r"/[\w./+@~-]*", text_of_unit(unit))
    matches = [re.match(r"(/.*?)/current\b", path) for path in paths]
    named = [match.group(1) for match in matches if match]
    return next((folder for folder in named if release_started_by(unit, folder)), "")


def release_started_by(unit: str, install_dir: str) -> str:
    """The release `current` in that folder, if the unit starts it; otherwise empty."""
    try:
        return current(install_dir, unit) if install_dir and starts_current(install_dir, unit) else ""
    except (OSError, Problem, subprocess.TimeoutExpired):
        return ""


def former_place(zoo_cfg: str, classpath: "list[str]", unit_text: str) -> str:
    """Where zoo.cfg was before an adoption moved it. A link leads from there; without one, `zoo_cfg` itself.

    The inventory must name that place, or `adopt --revert` could not return the file.
    """
    named = re.findall(r"/[\w./+@~-]+", unit_text)
    places = [*named, *(folder + "/zoo.cfg" for folder in (*classpath, *named))]
    links = (path for path in places if os.path.islink(path) and not path.startswith(START_FOLDERS))
    return next((os.path.normpath(link) for link in links if os.readlink(link) == zoo_cfg), zoo_cfg)


def is_foreign_release(folder: str) -> bool:
    """Whether the folder is a release that another tool has unpacked, or a link to one, without zkprov's releases."""
    return not current(folder, unit="") and any(glob.glob(os.path.join(folder, name)) for name in FILES_OF_RELEASE)
