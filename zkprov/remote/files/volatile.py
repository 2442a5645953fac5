"""Tells whether a folder is volatile: whether the stop of a unit, a boot or a cleaner empties it."""

import os
import re

from .tmpfiles import read_rules, rule_at_boot, rule_by_age

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, List, Optional, Tuple

    Emptying = Tuple[str, str]
    """When a folder is emptied, and why."""

STOP = "stop"
BOOT = "boot"
AGE = "age"
TMP = "/tmp"  # noqa: S108
VAR_TMP = "/var/tmp"  # noqa: S108
TEMPORARY = (TMP, "/run", "/dev/shm")  # noqa: S108
"""Init scripts and cron jobs empty these too, so they need no rule."""
IN_MEMORY = ("tmpfs", "ramfs", "devtmpfs")
RAM_DISK = re.compile(r"/dev/z?ram\d+")
YES = ("1", "yes", "true", "on", "disconnected")
MOUNTS = "/proc/self/mounts"
MOST_LINKS = 40


class Cleaners:
    """All that empties folders on this host. `unit`: the settings of the unit that uses the folders."""

    def __init__(self, unit: "Optional[Dict[str, List[str]]]" = None) -> None:
        self.unit = unit or {}
        self.mounts = read_mounts()
        self.rules = read_rules()

    def emptying_of(self, path: str) -> "Optional[Emptying]":
        """The earliest loss of the folder, or of a link on the way to it. The folder need not exist."""
        links = [link for link in links_to(path) if not self.is_made_at_boot(link)]
        places = [os.path.realpath(path), *links]
        for when, why_emptied in ((STOP, self.why_at_stop), (BOOT, self.why_at_boot), (AGE, self.why_by_age)):
            for why in filter(None, map(why_emptied, places)):
                return when, why
        return None

    def is_made_at_boot(self, link: str) -> bool:
        return any(rule.kind == "L" and rule.path == link for rule in self.rules)

    def why_at_stop(self, path: str) -> str:
        folders = {word.partition(":")[0]: "TemporaryFileSystem" for word in self.words_of("TemporaryFileSystem")}
        for key in filter(self.is_on, ("DynamicUser", "PrivateTmp")):
            folders.update(dict.fromkeys((TMP, VAR_TMP), key))
        if not self.is_on("RuntimeDirectoryPreserve"):
            folders.update(("/run/" + name, "RuntimeDirectory") for name in self.words_of("RuntimeDirectory"))

        from_host = ["/var/lib/" + name for name in self.words_of("StateDirectory")]
        for word in self.words_of("BindPaths"):
            source, _, rest = word.lstrip("-").partition(":")
            from_host.append(os.path.normpath(rest.partition(":")[0] or source))
        for folder in upwards(path):
            if folder in from_host:
                break
            if folder in folders:
                return "its unit has " + folders[folder]
        return ""

    def why_at_boot(self, path: str) -> str:
        folders = self.up_to_mount(path)
        mount_point = folders[-1]
        if self.mounts.get(mount_point):
            return mount_point + " is in memory"
        rule = rule_at_boot(self.rules, folders)
        if rule:
            return "a rule in " + rule.file
        return next((folder + " is for temporary files" for folder in folders if folder in TEMPORARY), "")

    def why_by_age(self, path: str) -> str:
        folders = self.up_to_mount(path)
        rule = rule_by_age(self.rules, folders)
        if rule and rule.age:
            return "after {}, by a rule in {}".format(rule.age, rule.file)
        is_exempt = rule is not None and rule.path.startswith(VAR_TMP + "/")
        return VAR_TMP + " is for temporary files" if VAR_TMP in folders and not is_exempt else ""

    def up_to_mount(self, path: str) -> "List[str]":
        """The path and the folders above it on its own mount. No cleaner enters another mount."""
        folders = []
        for folder in upwards(path):
            folders.append(folder)
            if folder in self.mounts:
                break
        return folders

    def words_of(self, key: str) -> "List[str]":
        return " ".join(self.unit.get(key, [])).split()

    def is_on(self, key: str) -> bool:
        return any(word.lower() in YES for word in self.words_of(key)[-1:])


def lasting_folder(usual: str, instead: str) -> str:
    """Where zkprov puts files of its own: in `usual`, unless that is volatile and `instead` is usable."""
    if not instead or not os.access(os.path.dirname(instead), os.W_OK):
        return usual
    cleaners = Cleaners()
    return instead if cleaners.emptying_of(usual) and not cleaners.emptying_of(instead) else usual


def read_mounts() -> "Dict[str, bool]":
    """Mount point → whether its files are in memory. Empty on a system without /proc."""
    mounts = {}
    if os.path.exists(MOUNTS):
        with open(MOUNTS, "rb") as file:
            for line in file:
                device, escaped, kind = os.fsdecode(line).split(" ")[:3]
                mount_point = re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), escaped)
                mounts[mount_point] = kind in IN_MEMORY or bool(RAM_DISK.fullmatch(device))
    return mounts


def upwards(path: str) -> "List[str]":
    """The path, and each folder above it."""
    folders = [os.path.normpath(path)]
    while os.path.dirname(folders[-1]) != folders[-1]:
        folders.append(os.path.dirname(folders[-1]))
    return folders


def links_to(path: str) -> "List[str]":
    """The real places of all links on the way to `path`."""
    links = []  # type: List[str]
    pending = [path]
    while pending and len(links) < MOST_LINKS:
        for link in filter(os.path.islink, upwards(pending.pop())):
            folder = os.path.realpath(os.path.dirname(link))
            links.append(os.path.join(folder, os.path.basename(link)))
            pending.append(os.path.join(folder, os.readlink(link)))
    return links
