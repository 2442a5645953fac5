"""The ZooKeeper releases that are installed on a host, and the link to the one that a unit starts (`release_link`).

A release is unpacked under another name first, so a folder with the right name is complete.
"""

import os
import re
import stat

from ..files.file_changes import replace_link
from ..files.safe_files import entries, is_there, status_of
from ..files.start_paths import links_folder, release_link, start_folder, with_own_link
from ..problem import Command, Problem
from ..process.java import java_of
from ..process.proc import executable_of
from ..process.service import at_rest, servers
from ..process.systemd import show_unit
from .jar_places import places_of_unit
from .shared_link import adopted_link, has_our_command, separate, sharing_servers
from .unit_files import with_unprintable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, List


FOLDER = re.compile(r"apache-zookeeper-([0-9][A-Za-z0-9.-]*)-bin")


def folder_of(install_dir: str, release: str) -> str:
    return f"{install_dir}/apache-zookeeper-{release}-bin"


def has_release(install_dir: str, release: str) -> bool:
    return any(name.endswith(".jar") for name in entries(folder_of(install_dir, release) + "/lib"))


def needs_repair(top: str) -> bool:
    """Whether zkprov has unpacked the release in `top`, and its folders have the mode of a umask instead of 755.

    A release with a link, another owner or another mode of a file is the operator's.
    """
    if all(stat.S_IMODE(status_of(folder).st_mode) == 0o755 for folder in (top, top + "/lib")):
        return False
    paths = [os.path.join(above, name) for above, folders, files in os.walk(top) for name in folders + files]
    for status in map(os.lstat, [top, *paths]):
        has_our_mode = stat.S_ISDIR(status.st_mode) or status.st_mode in (stat.S_IFREG | 0o644, stat.S_IFREG | 0o755)
        if not has_our_mode or (status.st_uid, status.st_gid) != (os.geteuid(), os.getegid()):
            return False
    return True


def is_installed(install_dir: str, release: str) -> bool:
    """Whether an installation of the release would have nothing to do."""
    return has_release(install_dir, release) and not needs_repair(folder_of(install_dir, release))


def releases(install_dir: str, test: "Callable[[str, str], bool]" = is_installed) -> "List[str]":
    matches = [FOLDER.fullmatch(name) for name in entries(install_dir)]
    return sorted(match.group(1) for match in matches if match and test(install_dir, match.group(1)))


def current(install_dir: str, unit: str) -> str:
    """The release that the unit's link leads to; empty if it leads to none."""
    path = release_link(install_dir, unit)
    match = FOLDER.fullmatch(os.path.basename(os.path.realpath(path)))
    return match.group(1) if match and os.path.exists(path) else ""


def check_java_version(zoo_cfg: str, release: str, least: int) -> None:
    """Raises `Problem` if the server runs with an older Java than `release` needs. Java is unknown while the server is down."""
    for pid, _ in servers(zoo_cfg):
        java = java_of(executable_of(pid))
        if 0 < java["major"] < least:
            text = "{} is Java {}, and ZooKeeper {} needs Java {}".format(java["path"], java["major"], release, least)
            raise Problem("unhealthy", text, f"install Java {least} or later, and make the server's unit use it")


def starts_current(install_dir: str, unit: str) -> bool:
    """Whether the unit names its link in its command, or has zkprov's drop-in for the jars that it names now."""
    settings = with_unprintable(unit, show_unit(unit + ".service", ("ExecStart", "BindPaths", "BindReadOnlyPaths")))
    mounts = (settings.get("BindPaths", "") + " " + settings.get("BindReadOnlyPaths", "")).split()
    own_sources = (links_folder(unit) + "/jars:", start_folder(unit) + "/current.jar:")
    covered = {os.path.realpath(mount.split(":")[1]) for mount in mounts if mount.startswith(own_sources)}
    if not covered:
        command = " ".join(settings.values())
        if has_our_command(unit):
            command = with_own_link(command, install_dir, unit)  # a switch corrects such a unit
        return re.search(re.escape(release_link(install_dir, unit)) + r"(?=[/\s:;]|\Z)", command) is not None

    if os.path.dirname(adopted_link(unit)) != install_dir:
        return False
    places = places_of_unit(unit)
    if not places:
        return True
    paths = [path for path in (places["folder"], *places["files"]) if path]
    return all(os.path.realpath(path) in covered for path in paths)


def check_starts_current(install_dir: str, unit: str) -> None:
    """Raises `Problem` if the unit does not start the release in `current`. Then zkprov cannot switch it."""
    if not starts_current(install_dir, unit):
        link = release_link(install_dir, unit)
        text = f"{unit}.service does not start the release in {link}, so zkprov cannot switch it"
        remedy = "correct zkprov_unit or zkprov_install_dir"
        repair = [Command("adopt", "writes its drop-in again")] if adopted_link(unit) else []
        raise Problem("fixed", text, remedy, repair)


def inseparable_from(install_dir: str, unit: str) -> "List[str]":
    """`sharing_servers`, if the operator's own command names the link. Only the drop-in separates such a unit."""
    return [] if adopted_link(unit) or has_our_command(unit) else sharing_servers(install_dir, unit)


def check_switchable(install_dir: str, unit: str) -> None:
    """Raises `Problem` unless a switch would change the release of this unit, and of no other server."""
    check_starts_current(install_dir, unit)
    others = inseparable_from(install_dir, unit)
    if others:
        text = f"{unit}.service shares {install_dir}/current with {', '.join(others)}"
        raise Problem("fixed", text, "it needs a link of its own")


def point_current_to(install_dir: str, unit: str, release: str) -> None:
    """Makes the link of this unit alone lead to `release`, atomically and synced to disk."""
    separate(install_dir, unit)
    link = release_link(install_dir, unit)
    if is_there(link) and not stat.S_ISLNK(status_of(link, follow=False).st_mode):
        raise Problem("unhealthy", f"{link} is not a link", "move it elsewhere")
    replace_link(link, os.path.basename(folder_of(install_dir, release)))


def switch(install_dir: str, release: str, zoo_cfg: str, unit: str) -> None:
    """Makes the next start run `release`. Raises `Problem` while a server runs."""
    check_switchable(install_dir, unit)
    if not at_rest(zoo_cfg, unit):
        raise Problem("unhealthy", "a server is running here", "stop it first")
    if not has_release(install_dir, release):
        raise Problem("unhealthy", f"ZooKeeper {release} is not in {install_dir}", "install it first: release.yml")
    point_current_to(install_dir, unit, release)
