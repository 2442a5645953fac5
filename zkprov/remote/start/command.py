"""Finds the command that would start the server after a step: its Java, its jars, its options and its zoo.cfg. It runs nothing."""

import copy
import os
import re
import shlex

from ..files.records import plain_record
from ..files.safe_files import read_file
from ..files.start_paths import (
    links_unit_path,
    parked_drop_in_path,
    plain_folder,
    release_link,
    start_folder,
    with_own_link,
)
from ..files.zoo_cfg import properties, settings_in, zoo_cfg_in_use
from ..process.java_options import expanded, options_in_file
from ..process.proc import open_by
from ..process.server_owner import server_users
from ..process.server_processes import servers_on
from ..process.shared_unit import why_not_stopped
from ..process.systemd import runs_systemd, systemctl
from ..process.working_folder import has_relative_path, with_full_paths, working_folder
from ..server.unit_flags import planned_drop_in
from ..shell.words import UNKNOWN, file_test
from ..software.jar_places import RELEASE_DROP_IN, RELEASE_DROP_INS, jar_places, jars_in_folder, places_of_unit
from ..software.releases import folder_of, is_installed, starts_current
from ..software.start_software import (
    is_server_jar,
    jars_of_entry,
    java_major_of,
    release_of_jar,
    server_jars_of,
)
from ..software.unit_command import (
    OPTION_VARIABLES,
    JavaStart,
    files_named_by,
    start_of_command,
    start_of_unit,
    unit_variables,
)
from ..software.unit_files import drop_ins_of, fragment_of, service_name, unit_settings
from .mounted_jars import advice_for_list, classpath_with_release, listed_jars, reaches_mount, replace_release
from .options import words_of
from .preparation import UNLESS_PREPARED, Preparation
from .replaced_jars import replaced_jars

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Set

    from ..requests.reads import NextStart


MOUNT_SETTINGS = ("BindPaths", "BindReadOnlyPaths", "TemporaryFileSystem")
MEMBER_KEYS = ("server.", "group", "weight")
UNKNOWN_JARS = "the start command does not show which jars it uses"
UNKNOWN_OPTION = re.compile(r"\A(?:-|-D|-X(?!log)[^=]*|@.*|-Djute\.maxbuffer=.*)?" + UNKNOWN)


class StartCommand:
    """`facts`: the fields of `StartFacts`, as far as they have been read. `planned`: name → text of each file that the step writes.

    `own_start`: the unit's start without any mounts. `mounts_release`: whether zkprov's drop-in shows it other jars.
    `awaits_install`: whether an installation comes first, which writes the planned unit and creates the folders.
    """

    def __init__(self, wanted: "NextStart") -> None:
        self.wanted = wanted
        self.link = release_link(wanted["install_dir"], wanted["unit"])
        self.planned = dict(wanted["files"])
        if "unit" in self.planned:
            self.planned["unit"] = with_own_link(self.planned["unit"], wanted["install_dir"], wanted["unit"])
        self.awaits_install = wanted["is_new"] and "unit" in self.planned
        self.zoo_cfg = zoo_cfg_in_use(wanted)
        users = server_users(self.zoo_cfg, wanted["user"], wanted["data_folders"])
        self.server = next(servers_on(self.zoo_cfg, users), None)
        self.pid = self.server.pid if self.server else 0
        self.start = JavaStart()
        self.unit = ""
        self.has_own_mounts = False
        self.own_start = JavaStart()
        self.mounts_release = False
        self.java_files = []  # type: List[str]
        self.option_files = []  # type: List[str]
        self.opened = open_by(self.pid) if self.pid else None
        self.settings = {}  # type: Dict[str, List[str]]
        self.preparation = Preparation("", {})
        self.facts: "Dict[str, Any]" = {"obstacles": [], "unknown": []}

    def add_obstacle(self, part: str, text: str) -> None:
        if all(obstacle["text"] != text for obstacle in self.facts["obstacles"]):
            self.facts["obstacles"].append({"part": part, "text": text})

    def add_unknown(self, text: str) -> None:
        if text not in self.facts["unknown"]:
            self.facts["unknown"].append(text)

    def add_fault(self, part: str, text: str, may_be_prepared: bool) -> None:
        if may_be_prepared:
            self.add_unknown(text + UNLESS_PREPARED)
        else:
            self.add_obstacle(part, text)

    def read_software(self) -> None:
        start = self.start_of_host()
        if start is None:
            return
        self.start = start
        named = files_named_by(start.options)
        start.options = [option for word in start.options for option in self.flags_of(word)]
        self.java_files = self.option_files + files_named_by(start.options)
        written = [self.wanted["config_dir"] + "/" + name for name in self.planned]
        self.java_files = [path for path in self.java_files if path not in written]
        needed = [path for path in dict.fromkeys(start.needs + self.java_files) if path not in written]
        missing = [path for path in needed if file_test("-e", path) is False]
        for path in missing:
            naming = [name for name in OPTION_VARIABLES if path in start.environment.get(name, "")]
            text = path + " does not exist" + "".join("; %s names it" % name for name in naming)
            may_be_generated = path in named + self.java_files and not path.endswith(".jar")
            self.add_fault("files", text, may_be_generated and self.preparation.may_write_files)
        if not start.java and not start.classpath:
            if not missing:
                self.add_unknown("the start command does not show which Java and jars it uses")
            return
        self.read_java(start)
        self.read_jars(start)
        if self.mounts_release:
            # `read_jars` has seen only the release, but the trial also needs the operator's jars
            lib = os.path.dirname(start.classpath[0])
            mounted_jar = "" if self.wanted["as_before_adoption"] else start_folder(self.unit) + "/current.jar"
            start.classpath = classpath_with_release(self.own_start, lib, mounted_jar)
            if not self.wanted["release"]:
                self.facts["replaced_jars"] = replaced_jars(self.unit, self.own_start.classpath, lib)

    def flags_of(self, word: str) -> "List[str]":
        """The word, or the flags that its file will have."""
        word = re.sub(r"\A-XX:VMOptionsFile=", "@", word)
        if word.startswith("@") and UNKNOWN not in word:
            word = "@" + os.path.join(self.start.working_folder, word[1:])
        if word == "@" + self.wanted["config_dir"] + "/jvm_flags" and "jvm_flags" in self.planned:
            return options_in_file(self.planned["jvm_flags"])
        is_hidden = word.startswith("@") and (UNKNOWN in word or not os.access(word[1:], os.R_OK))
        if word.startswith("@") and not is_hidden:
            self.option_files.append(word[1:])
        return [UNKNOWN] if is_hidden else expanded(word)

    def start_of_host(self) -> "Optional[JavaStart]":
        """None if an obstacle or the reason why the start is unknown has been noted."""
        wanted = self.wanted
        if wanted["unknown_start"]:
            self.add_unknown(wanted["unknown_start"])
            return None
        if self.awaits_install:
            return self.start_by_new_unit(wanted["unit"])
        if wanted["unit"] and not self.has_usable_unit(wanted["unit"]):
            return None
        return self.start_by_present_means()

    def start_by_present_means(self) -> "Optional[JavaStart]":
        wanted = self.wanted
        environment = dict(os.environ, PWD=os.getcwd())
        if wanted["java_command"]:
            return start_of_command(wanted["java_command"], dict(environment, PWD=wanted["log_dir"]))
        command = shlex.split(wanted["start_command"])
        if len(command) == 3 and (os.path.basename(command[0]), command[1]) == ("systemctl", "start"):
            return self.start_by_unit(command[2]) if fragment_of(command[2]) else JavaStart()
        if not command:
            return self.start_by_unit(wanted["unit"])
        start = start_of_command(command, environment)
        # the command may get another PATH than this program
        if not start.java_path:
            start.java = ""
        return start

    def has_usable_unit(self, unit: str) -> bool:
        name = service_name(unit)
        fragment = fragment_of(unit)
        shared = why_not_stopped(unit, self.pid)
        if shared:
            self.add_obstacle("starter", shared)
        elif not fragment:
            self.add_obstacle("starter", "there is no unit {}, and no zkprov_start_command".format(name))
        elif not os.path.getsize(fragment):
            self.add_obstacle("masked", name + " is masked")
        else:
            return True
        return False

    def start_by_new_unit(self, unit: str) -> "JavaStart":
        """A new server loses the drop-ins of an adoption. Its folders need not exist yet."""
        self.unit = unit
        self.settings = unit_settings(unit, without=RELEASE_DROP_INS, planned=self.planned["unit"])
        writable = " ".join(self.settings.get("ReadWritePaths", [])).split()
        self.settings["ReadWritePaths"] = ["-" + path.lstrip("-") for path in writable]
        self.settings["WorkingDirectory"] = ["/"]
        self.preparation = Preparation(unit, self.settings)
        start = start_of_unit(unit, self.settings, manager_environment())
        if self.wanted["release"] and start.classpath:
            self.switch_release(start, unit)
        return start

    def start_by_unit(self, unit: str) -> "Optional[JavaStart]":
        self.unit = unit
        own_settings = unit_settings(unit, without=RELEASE_DROP_INS)
        texts = planned_drop_in(unit, self.planned)
        if self.wanted["as_before_adoption"]:
            parked = [parked_drop_in_path(unit)]
            self.settings = unit_settings(unit, without=[RELEASE_DROP_IN], also=parked, texts=texts)
        else:
            self.settings = unit_settings(unit, planned=self.planned.get("unit", ""), texts=texts)
        self.preparation = Preparation(unit, self.settings)
        self.has_own_mounts = any(own_settings.get(key) for key in (*MOUNT_SETTINGS, "RootDirectory", "RootImage"))
        if self.has_own_mounts:
            self.add_unknown(service_name(unit) + " sees other files than the host, because it has mounts of its own")
            return None
        start = start_of_unit(unit, self.settings, manager_environment())
        self.own_start = copy.deepcopy(start)
        has_mounts = any(self.settings.get(key) for key in MOUNT_SETTINGS)
        has_drop_in = RELEASE_DROP_IN in map(os.path.basename, drop_ins_of(unit))
        is_adopted = has_drop_in and not self.wanted["as_before_adoption"]
        if has_mounts and is_adopted:
            self.apply_drop_in(start, unit)
        elif has_mounts:
            apply_plain_drop_in(start, unit, self.settings)
        elif is_adopted:
            # the drop-in has Java's command line in place of the mounts
            self.facts["outdated_drop_in"] = True
        if self.wanted["release"] and start.classpath:
            self.switch_release(start, unit)
        if has_mounts or self.mounts_release:
            self.check_own_classpath(unit)
        if self.wanted["release"] and (self.mounts_release or self.wanted["as_before_adoption"]):
            self.check_list_of_jars()
        return start

    def check_list_of_jars(self) -> None:
        """This needs no installed release, so that a plan shows it."""
        listed = listed_jars(self.own_start.classpath)
        if listed and self.own_start.complete:
            self.add_obstacle("files", "the jars of another release have other names; " + advice_for_list(listed))

    def check_own_classpath(self, unit: str) -> None:
        """A drop-in only replaces jars, so the unit's own classpath must still lead to them."""
        own = self.own_start
        follows_link = any(entry.startswith(self.link + "/") for entry in own.classpath)
        if follows_link or jar_places(own.classpath) or reaches_mount(own.classpath, mounts_in(unit_settings(unit))):
            return
        if own.complete and not has_hidden_entry(own.classpath):
            self.add_obstacle("jars", describe_missing_jar(own.classpath))
        else:
            self.add_unknown(UNKNOWN_JARS)

    def apply_drop_in(self, start: "JavaStart", unit: str) -> None:
        """Gives `start` the release that the unit sees through the mounts of zkprov's drop-in."""
        missing = missing_parts_of_drop_in(unit, self.settings)
        if missing:
            start.needs += missing
            self.facts["outdated_drop_in"] = True

        if starts_current(self.wanted["install_dir"], unit):
            self.mounts_release = True
            start.classpath = [self.link + "/lib/*"]
            start.complete = True
        else:
            self.facts["outdated_drop_in"] = True

    def switch_release(self, start: "JavaStart", unit: str) -> None:
        """Changes the classpath to the one after `current` has been switched."""
        link = self.link + "/"
        start.classpath = [with_own_link(entry, self.wanted["install_dir"], unit) for entry in start.classpath]
        folder = folder_of(self.wanted["install_dir"], self.wanted["release"]) + "/"
        if not is_installed(self.wanted["install_dir"], self.wanted["release"]):
            self.add_obstacle("jars", "{} is not installed in {}".format(self.wanted["release"], folder[:-1]))
        elif self.wanted["as_before_adoption"]:
            self.mounts_release = True
            start.classpath = [folder + "lib/*"]
        follows_link = self.wanted["as_before_adoption"] or any(entry.startswith(link) for entry in start.classpath)
        if start.complete and not follows_link:
            self.add_obstacle("release", "{} does not start the release in {}".format(service_name(unit), link[:-1]))
        for at, entry in enumerate(start.classpath):
            if entry.startswith(link):
                start.classpath[at] = folder + entry[len(link) :]

    def read_java(self, start: "JavaStart") -> None:
        runs = file_test("-x", start.java_path) if start.java_path else False
        if not start.java or runs is None:
            self.add_unknown("the start command does not show which Java it uses")
        elif not start.java_path:
            self.add_obstacle("java", "no folder of its PATH has " + start.java)
        elif not runs:
            state = "is not executable" if os.path.exists(start.java_path) else "does not exist"
            self.add_obstacle("java", "{} {}".format(start.java_path, state))
        else:
            self.facts["java"] = start.java_path
            self.facts["java_major"] = java_major_of(start.java_path)

    def read_jars(self, start: "JavaStart") -> None:
        jars = server_jars_of(start.classpath)
        if not jars:
            self.note_no_jar(start)
            return
        self.facts["jars"] = [{"path": jar, "release": release_of_jar(jar)} for jar in jars]
        self.facts["same_jar"] = self.opened is not None and self.opened.issuperset(jars)

    def note_no_jar(self, start: "JavaStart") -> None:
        folders = [entry[:-2] for entry in start.classpath if entry.endswith("/*")]
        # a vendor may have ZooKeeper in a jar of another name
        had_one = had_server_jar(self.opened) and not self.wanted["release"]
        expected = had_one or self.mounts_release or not any(jars_of_entry(entry) for entry in start.classpath)
        if has_hidden_entry(start.classpath) or not start.complete or not expected:
            self.add_unknown(UNKNOWN_JARS)
        elif any(folder.startswith(self.link + "/") for folder in folders):
            self.add_obstacle("jars", self.link + " does not lead to ZooKeeper's jars")
        else:
            self.add_obstacle("jars", describe_missing_jar(start.classpath))

    def next_zoo_cfg(self) -> bytes:
        """Of two lines with the same key, the later one counts."""
        text = self.planned["zoo.cfg"].encode() if "zoo.cfg" in self.planned else read_file(self.zoo_cfg)
        lines = self.wanted["new_lines"]
        if "dynamicConfigFile" in properties(text.decode("latin-1")):
            # an earlier attempt has started the server, which has moved its members; the step does not add them again
            lines = [line for line in lines if not line.startswith(MEMBER_KEYS)]
        return b"\n\n".join([text, *(line.encode() for line in lines)])

    def next_settings(self) -> "Dict[str, str]":
        return self.as_read(properties(self.next_zoo_cfg().decode("latin-1") + "\n"))

    def present_settings(self) -> "Dict[str, str]":
        return self.as_read(settings_in(self.zoo_cfg))

    def as_read(self, settings: "Dict[str, str]") -> "Dict[str, str]":
        """With the paths that ZooKeeper would use."""
        return with_full_paths(settings, self.folder_of_paths(settings)) if has_relative_path(settings) else settings

    def folder_of_paths(self, settings: "Dict[str, str]") -> str:
        """Where the server's relative paths begin; empty if that is unknown."""
        of_start = self.start.environment.get("PWD", "")
        return working_folder(self.pid, of_start, settings, next(iter(self.wanted["data_folders"]), ""))

    def next_flags(self) -> "Optional[List[str]]":
        """The options of Java at the next start, with those in its files; None if some of them are unknown."""
        return None if any(map(UNKNOWN_OPTION.match, self.start.options)) else self.start.options

    def present_flags(self) -> "List[str]":
        """The options of the running server, with those that its files have now."""
        return [flag for word in (words_of(self.server) if self.server else []) for flag in expanded(word)]


def has_hidden_entry(classpath: "List[str]") -> bool:
    folders = [entry[:-2] for entry in classpath if entry.endswith("/*")]
    has_closed_folder = any(os.path.exists(folder) and not os.access(folder, os.R_OK) for folder in folders)
    return has_closed_folder or any(file_test("-e", entry) is None for entry in classpath)


def describe_missing_jar(classpath: "List[str]") -> str:
    places = [entry for entry in classpath if entry.endswith(("/*", ".jar"))]
    likely = [place for place in places if os.path.exists(os.path.dirname(place))] or places
    return "ZooKeeper's jar is not in " + (":".join(likely[:3]) or "its classpath")


def mounts_in(settings: "Dict[str, List[str]]") -> "List[List[str]]":
    """The paths of each mount of a unit: first its source, last its target."""
    return [mount.split(":") for key in MOUNT_SETTINGS for mount in settings.get(key, [])]


def missing_parts_of_drop_in(unit: str, settings: "Dict[str, List[str]]") -> "List[str]":
    """The files of zkprov without which the unit with its drop-in does not start."""
    own = start_folder(unit)
    sources = [mount.partition(":")[0] for mount in settings.get("BindReadOnlyPaths", [])]
    needed = [links_unit_path(unit), own + "/link-jars.sh", *(path for path in sources if path.startswith(own))]
    return [path for path in needed if file_test("-e", path) is False]


def apply_plain_drop_in(start: "JavaStart", unit: str, settings: "Dict[str, List[str]]") -> None:
    """Changes `start` to what the unit sees through the mounts of the drop-in that `zkprov leave` writes."""
    plain = plain_folder(unit)
    mounts = mounts_in(settings)
    start.needs += [mount[0] for mount in mounts if mount[0].startswith(plain)]

    places = places_of_unit(unit)
    replaced = {os.path.realpath(path) for path in (places.get("folder"), *places.get("files", [])) if path}
    if not replaced <= {os.path.realpath(mount[-1]) for mount in mounts}:
        return  # the operator has given the unit other jars since

    record = plain_record(unit)
    linked = [os.path.realpath(f"{plain}/jars/{name}") for name in jars_in_folder(plain + "/jars")]
    # only inside the unit, `former` shows the folder that the mount hides
    jars = [jar.replace(os.path.realpath(plain) + "/former", record.get("fixed", ""), 1) for jar in linked]
    start.classpath = replace_release(start.classpath, [*record.get("logging", []), *jars])
    start.complete = True


def had_server_jar(opened: "Optional[Set[str]]") -> bool:
    return any(is_server_jar(path.replace(" (deleted)", "")) for path in opened or ())


def manager_environment() -> "Dict[str, str]":
    """The variables that systemd gives to all units."""
    if not runs_systemd():
        return {}
    return unit_variables(systemctl("show-environment"))
