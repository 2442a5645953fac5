"""Prints what would start on this host now: Java, the release, and what would make that start fail. It changes nothing.

`zkprov.observe.host.next_start` has the arguments, and `zkprov.model.host.start_facts` describes the answer.
"""

import json
import math
import os
import re
import shlex
import subprocess

from ..files.records import plain_record
from ..files.start_paths import links_unit_path, parked_drop_in_path, plain_folder, start_folder
from ..files.zoo_cfg import settings_in, zoo_cfg_in_use
from ..logins.names import LOGIN_CONFIG, jaas_path, login_properties, setting_of
from ..problem import Problem
from ..process.java import memory_kb
from ..process.java_command import expanded
from ..process.server_owner import server_users
from ..process.server_processes import servers_on
from ..process.shared_unit import why_not_stopped
from ..process.systemd import systemctl
from ..shell.words import UNKNOWN, file_test
from ..software.jar_places import RELEASE_DROP_IN, RELEASE_DROP_INS, jars_in_folder, places_of_unit
from ..software.releases import folder_of, starts_current
from ..software.start_software import (
    has_class,
    is_damaged_jar,
    is_server_jar,
    jars_of_entry,
    java_major_of,
    release_of_jar,
    server_jars_of,
)
from ..software.unit_command import JavaStart, files_named_by, start_of_command, start_of_unit, unit_variables
from ..software.unit_files import drop_ins_of, fragment_of, service_name, unit_settings
from ..stores.settings import files_in_use, settings_in_flags
from .access import (
    MAY_READ,
    OUT_OF_REACH,
    account_of_process,
    account_of_unit,
    data_folders_in,
    needed_files,
    why_closed,
)
from .data import read_data
from .logins import LoginTrial, uses_kerberos
from .options import limiting_options, running_options, runs_program, start_time, testable
from .ports import listeners_beside, open_by
from .trial import Trial, any_changed, files_of_java
from .unit_job import why_no_job

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Set

    from .access import Account


RUNNING_SYSTEMD = "/run/systemd/system"
NEEDED_LIBRARIES = ("zookeeper-jute", "slf4j-api", "metrics-core", "snappy-java", "commons-io")
"""A release that has loaded one of these does not start without it."""
MOUNT_SETTINGS = ("BindPaths", "BindReadOnlyPaths", "TemporaryFileSystem")
UNKNOWN_OPTION = re.compile(r"\A(?:-|-D|-X(?!log)[^=]*|@.*|-Djute\.maxbuffer=.*)?" + UNKNOWN)
CLASS_SETTINGS = {
    "metricsProvider.className": "org.apache.zookeeper.metrics.MetricsProvider",
    "serverCnxnFactory": "org.apache.zookeeper.server.ServerCnxnFactory",
}
"""Setting of zoo.cfg that names a class → a class of each release that reads the setting."""


class StartSurvey:
    """`facts`: the fields of `StartFacts`, as far as they have been read."""

    def __init__(self, wanted: "Dict[str, Any]") -> None:
        self.wanted = wanted
        self.zoo_cfg = zoo_cfg_in_use(wanted)
        users = server_users(self.zoo_cfg, wanted["user"], wanted["data_folders"])
        self.server = next(servers_on(self.zoo_cfg, users), None)
        self.pid = self.server.pid if self.server else 0
        self.start = JavaStart()
        self.unit = ""
        self.account: "Optional[Account]" = None
        self.java_files = []  # type: List[str]
        self.opened = open_by(self.pid) if self.pid else None
        self.settings = {}  # type: Dict[str, List[str]]
        self.facts = {"obstacles": [], "unknown": []}  # type: Dict[str, Any]

    def add_obstacle(self, part: str, text: str) -> None:
        if all(obstacle["text"] != text for obstacle in self.facts["obstacles"]):
            self.facts["obstacles"].append({"part": part, "text": text})

    def add_unknown(self, text: str) -> None:
        if text not in self.facts["unknown"]:
            self.facts["unknown"].append(text)

    def read(self) -> "Dict[str, Any]":
        parts = [self.read_software, self.read_ports, self.read_access, self.read_logins, self.read_history]
        if self.server:
            parts += [self.read_unit, self.read_options, self.read_settings, self.read_lost_flags]
        for read_part in parts:
            try:
                read_part()
            except OSError as error:
                text = "{} cannot be read: {}".format(error.filename or "a file", error.strerror)
                if error.errno in OUT_OF_REACH:
                    self.add_unknown(text)
                else:
                    self.add_obstacle("unanswered", text)
            except Problem as problem:
                self.add_obstacle("unanswered", problem.text)
            except subprocess.TimeoutExpired as late:
                self.add_obstacle("unanswered", "{} did not end within {:.0f} s".format(late.cmd[0], late.timeout))
        return self.facts

    def read_software(self) -> None:
        start = self.start_of_host()
        if start is None:
            return
        self.start = start
        if not self.wanted["new_options"] and not self.settings.get("ExecStartPre"):
            self.java_files = files_named_by([option for word in start.options for option in expanded(word)])
        needed = [path for path in dict.fromkeys(start.needs + self.java_files) if path not in self.wanted["written"]]
        missing = [path for path in needed if file_test("-e", path) is False]
        for path in missing:
            self.add_obstacle("files", path + " does not exist")
        if not start.java and not start.classpath:
            if not missing:
                self.add_unknown("the start command does not show which Java and jars it uses")
            return
        self.read_java(start)
        self.read_jars(start)

    def start_of_host(self) -> "Optional[JavaStart]":
        """None if an obstacle or the reason why the start is unknown has been noted."""
        wanted = self.wanted
        if wanted["unknown_start"]:
            self.add_unknown(wanted["unknown_start"])
            return None
        if wanted["unit"] and not self.has_usable_unit(wanted["unit"]):
            return None
        environment = dict(os.environ, PWD=os.getcwd())
        if wanted["java_command"]:
            return start_of_command(wanted["java_command"], environment)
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

    def start_by_unit(self, unit: str) -> "Optional[JavaStart]":
        self.unit = unit
        own_settings = unit_settings(unit, without=RELEASE_DROP_INS)
        if self.wanted["as_before_adoption"]:
            self.settings = unit_settings(unit, without=[RELEASE_DROP_IN], also=[parked_drop_in_path(unit)])
        else:
            self.settings = unit_settings(unit)
        if any(own_settings.get(key) for key in MOUNT_SETTINGS):
            self.add_unknown(service_name(unit) + " sees other files than the host, because it has mounts of its own")
            return None
        start = start_of_unit(unit, self.settings, manager_environment())
        has_mounts = any(self.settings.get(key) for key in MOUNT_SETTINGS)
        has_drop_in = RELEASE_DROP_IN in map(os.path.basename, drop_ins_of(unit))
        is_adopted = has_drop_in and not self.wanted["as_before_adoption"]
        if has_mounts and is_adopted:
            self.apply_drop_in(start, unit)
        elif has_mounts:
            apply_plain_drop_in(start, unit, self.settings)
        elif is_adopted:
            # an earlier zkprov wrote it, with a command line
            self.facts["outdated_drop_in"] = True
        if self.wanted["release"] and start.classpath:
            self.switch_release(start, unit)
        return start

    def apply_drop_in(self, start: "JavaStart", unit: str) -> None:
        """Changes `start` to what the unit sees through the mounts of zkprov's drop-in."""
        missing = missing_parts_of_drop_in(unit, self.settings)
        if missing:
            start.needs += missing
            self.facts["outdated_drop_in"] = True

        install_dir = self.wanted["install_dir"]
        if starts_current(install_dir, unit):
            start.classpath = [install_dir + "/current/lib/*"]
            start.complete = True
        else:
            self.facts["outdated_drop_in"] = True

    def switch_release(self, start: "JavaStart", unit: str) -> None:
        """Changes the classpath to the one after `current` has been switched."""
        link = self.wanted["install_dir"] + "/current/"
        folder = folder_of(self.wanted["install_dir"], self.wanted["release"]) + "/"
        if not any(entry.startswith(link) for entry in start.classpath) and start.complete:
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
        named = {os.path.realpath(jar) for entry in start.classpath for jar in jars_of_entry(entry)}
        in_use = {path.replace(" (deleted)", "") for path in self.opened or ()}
        present = " ".join([*named, *jars_of_entry(os.path.dirname(jars[0]) + "/*")])
        for library in NEEDED_LIBRARIES if self.facts["same_jar"] else ():
            if any("/" + library + "-" in path for path in in_use) and "/" + library not in present:
                self.add_obstacle("jars", "{} is missing in {}".format(library, os.path.dirname(jars[0])))

        self.java_files += sorted(named & in_use)
        started = start_time(self.server) if self.server else math.inf
        for jar in sorted(named):
            if (jar in in_use or any_changed([jar], started)) and is_damaged_jar(jar):
                self.add_obstacle("jars", jar + " is damaged")

    def note_no_jar(self, start: "JavaStart") -> None:
        link = self.wanted["install_dir"] + "/current"
        folders = [entry[:-2] for entry in start.classpath if entry.endswith("/*")]
        hidden = any(os.path.exists(folder) and not os.access(folder, os.R_OK) for folder in folders)
        hidden = hidden or any(file_test("-e", entry) is None for entry in start.classpath)
        # a vendor may have ZooKeeper in a jar of another name
        had_one = had_server_jar(self.opened) and not self.wanted["release"]
        expected = had_one or not any(jars_of_entry(entry) for entry in start.classpath)
        if hidden or not start.complete or not expected:
            self.add_unknown("the start command does not show which jars it uses")
        elif any(folder.startswith(link + "/") for folder in folders):
            self.add_obstacle("jars", link + " does not lead to ZooKeeper's jars")
        else:
            places = [entry for entry in start.classpath if entry.endswith(("/*", ".jar"))]
            likely = [place for place in places if os.path.exists(os.path.dirname(place))] or places
            searched = ":".join(likely[:3]) or "its classpath"
            self.add_obstacle("jars", "ZooKeeper's jar is not in " + searched)

    def read_options(self) -> None:
        """Judges only what differs from the running server, which proves that its own options work."""
        start = self.start
        if self.wanted["new_options"] or not self.server or not self.account or "java" not in self.facts:
            return
        files = [word[1:] for word in start.options if word.startswith("@")]
        if any(map(UNKNOWN_OPTION.match, start.options)) or not all(os.access(file, os.R_OK) for file in files):
            self.add_unknown("the start command does not show all options of Java")
            return
        options = [option for word in start.options for option in expanded(word)]
        running = running_options(self.server)
        if running is None:
            self.add_unknown("its running jute.maxbuffer is unknown, because its file of flags has changed")
        former = None if running is None else limiting_options(running)
        if former != limiting_options(options):
            self.facts["limits"] = {"next": limiting_options(options), "running": former, "memory_kb": memory_kb()}

        started = start_time(self.server)
        has_other_options = running is None or testable(running) != testable(options)
        has_other_java = not runs_program(self.pid, start.java_path) or any_changed(
            files_of_java(start.java_path), started
        )
        has_other_unit = bool(self.unit) and any_changed([fragment_of(self.unit), *drop_ins_of(self.unit)], started)
        if has_other_options or has_other_java or has_other_unit:
            jars = [jar for entry in start.classpath for jar in jars_of_entry(entry) if os.path.isfile(jar)]
            knows_jars = start.complete and self.facts.get("same_jar")
            self.try_start(
                Trial(start.java_path, testable(options), jars if knows_jars else (), self.account), has_other_unit
            )

    def try_start(self, trial: Trial, in_sandbox: bool) -> None:
        why = trial.why_java_fails()
        if why is None:
            self.add_unknown("Java cannot be asked whether it accepts its options")
        elif not why and in_sandbox:
            why = trial.why_sandbox_fails(self.settings, data_folders_in(settings_in(self.zoo_cfg)) or ())
            if why is None:
                self.add_unknown("its unit has changed since its start, and its sandbox cannot be tried")
        if why:
            self.add_obstacle("settings", why)

    def read_unit(self) -> None:
        if self.unit and os.path.isdir(RUNNING_SYSTEMD) and not self.wanted["new_options"]:
            for why in why_no_job(self.unit):
                self.add_obstacle("settings", why)

    def read_settings(self) -> None:
        if self.wanted["new_zoo_cfg"]:
            return
        settings = settings_in(self.zoo_cfg)
        tick, limit = settings.get("tickTime", "3000"), settings.get("syncLimit", "")
        if re.fullmatch(r"[0-9]{1,9} [0-9]{1,9}", tick + " " + limit):
            self.facts["sync_limit_ms"] = int(tick) * int(limit)
        for key, base in CLASS_SETTINGS.items():
            name = settings.get(key, "")
            found = has_class(self.start.classpath, name) if name and "jars" in self.facts else True
            if found is None or (not found and not self.start.complete):
                self.add_unknown("the class of {} in zoo.cfg was not found".format(key))
            elif not found and has_class(self.start.classpath, base):
                self.add_obstacle("settings", "no jar of its classpath has the class of {} in zoo.cfg".format(key))

    def next_flags(self) -> "Optional[List[str]]":
        """The options of Java at the next start, with those in its files; None if some of them are unknown."""
        if any(map(UNKNOWN_OPTION.match, self.start.options)):
            return None
        own_file = "@" + self.wanted["config_dir"] + "/jvm_flags"
        words = list(self.start.options)
        if self.wanted["new_flags"] is not None:
            words = [word for word in words if word != own_file] + self.wanted["new_flags"]
        elif self.wanted["new_options"]:
            words.append(own_file)  # zkprov's unit names it
        return [flag for word in words for flag in expanded(word)]

    def present_flags(self) -> "List[str]":
        """The options of the running server, with those that its files have now."""
        words = self.server.words[1:] if self.server else []
        return [flag for word in words for flag in expanded(os.fsdecode(word))]

    def read_logins(self) -> None:
        if self.wanted["writes_jaas"]:
            return
        flags = self.next_flags()
        if flags is None or UNKNOWN in "".join(login_properties(flags).values()):
            flags = self.present_flags()
        if not jaas_path(flags):
            return
        if self.account is None:
            self.add_unknown("its logins are not tried, because the server's user is unknown")
            return

        # a change of SASL takes several restarts, in which the present and the new settings both apply
        settings = dict(settings_in(self.zoo_cfg), **self.wanted["new_settings"])
        trial = LoginTrial(flags, settings, self.account)
        trial.run()
        self.facts["learner"] = trial.learner
        for why in trial.unreadable:
            if self.settings.get("ExecStartPre"):
                self.add_unknown(why + ", unless ExecStartPre corrects that")
            else:
                self.add_obstacle("logins", why)
        for why in trial.failures:
            self.add_obstacle("logins", why)
        for why in trial.unknown:
            self.add_unknown(why)

    def read_lost_flags(self) -> None:
        """Notes each flag about logins that the running server has, and that zkprov would not give it again."""
        decides_flags = self.wanted["new_options"] or self.wanted["java_command"]
        flags = self.next_flags()
        if not decides_flags or flags is None:
            return
        present = self.present_flags()
        kept = set(login_properties(flags))
        own_jaas = self.wanted["config_dir"] + "/jaas.conf"
        if jaas_path(present) == own_jaas and not uses_kerberos(own_jaas):
            kept.add(LOGIN_CONFIG)  # the variables for SASL decide this flag
        settings = self.wanted["new_settings"] if self.wanted["new_zoo_cfg"] else settings_in(self.zoo_cfg)
        for name in login_properties(present):
            if name not in kept and setting_of(name) not in settings:
                self.add_obstacle("login-flags", "-D" + name)

    def read_ports(self) -> None:
        if self.pid:
            self.facts["listeners"] = listeners_beside(self.pid, self.opened)

    def read_history(self) -> None:
        folders = data_folders_in(settings_in(self.zoo_cfg))
        if folders is None:
            self.add_unknown("its data is not checked, because zoo.cfg has no absolute dataDir and dataLogDir")
            return
        self.facts["data"], unknown, unanswered = read_data(folders[0], folders[1], self.pid)
        for text in unanswered:
            self.add_obstacle("unanswered", text)
        for text in unknown:
            self.add_unknown(text)

    def store_files(self) -> "List[str]":
        """The key and trust stores of the next start, with the files of their passwords."""
        new_settings = {key: value for key, value in self.wanted["new_settings"].items() if value}
        settings = dict(settings_in(self.zoo_cfg), **new_settings)
        flags = settings_in_flags(self.next_flags() or self.present_flags())
        return files_in_use(settings, flags, self.wanted["config_dir"])

    def read_access(self) -> None:
        try:
            account = account_of_unit(self.settings)
            if account is None and self.pid:
                account = account_of_process(self.pid)
        except KeyError:
            self.add_obstacle("files", "the user or a group of its unit does not exist")
            return
        if account is None:
            return

        self.account = account
        uid, _ = account
        if os.geteuid() not in (0, uid):
            self.add_unknown("only root can determine whether the server's user can read its data")
        needed = needed_files(self.zoo_cfg, data_folders_in(settings_in(self.zoo_cfg)))
        closed = [("data", why_closed(path, access, account)) for path, access in needed]
        files = [path for path in self.java_files + self.store_files() if UNKNOWN not in path]
        closed += [("files", why_closed(path, MAY_READ, account)) for path in files]
        prepares = " ".join(self.settings.get("ExecStartPre", []))
        for part, why in closed:
            if why and ("chown" in prepares or "chmod" in prepares):
                self.add_unknown(why + ", unless ExecStartPre corrects that")
            elif why:
                self.add_obstacle(part, why)


def missing_parts_of_drop_in(unit: str, settings: "Dict[str, List[str]]") -> "List[str]":
    """The files of zkprov without which the unit with its drop-in does not start."""
    own = start_folder(unit)
    sources = [mount.partition(":")[0] for mount in settings.get("BindReadOnlyPaths", [])]
    needed = [links_unit_path(unit), own + "/link-jars.sh", *(path for path in sources if path.startswith(own))]
    return [path for path in needed if file_test("-e", path) is False]


def apply_plain_drop_in(start: "JavaStart", unit: str, settings: "Dict[str, List[str]]") -> None:
    """Changes `start` to what the unit sees through the mounts of the drop-in that `zkprov leave` writes."""
    plain = plain_folder(unit)
    mounts = [mount.split(":") for key in MOUNT_SETTINGS for mount in settings.get(key, [])]
    start.needs += [mount[0] for mount in mounts if mount[0].startswith(plain)]

    places = places_of_unit(unit)
    replaced = {os.path.realpath(path) for path in (places.get("folder"), *places.get("files", [])) if path}
    if not replaced <= {os.path.realpath(mount[-1]) for mount in mounts}:
        return  # the operator has given the unit other jars since

    record = plain_record(unit)
    linked = [os.path.realpath(f"{plain}/jars/{name}") for name in jars_in_folder(plain + "/jars")]
    # only inside the unit, `former` shows the folder that the mount hides
    jars = [jar.replace(os.path.realpath(plain) + "/former", record.get("fixed", ""), 1) for jar in linked]
    others = [
        entry
        for entry in start.classpath
        if replaced.isdisjoint(map(os.path.realpath, (entry, os.path.dirname(entry))))
    ]
    start.classpath = [*record.get("logging", []), *jars, *others]
    start.complete = True


def had_server_jar(opened: "Optional[Set[str]]") -> bool:
    return any(is_server_jar(path.replace(" (deleted)", "")) for path in opened or ())


def manager_environment() -> "Dict[str, str]":
    """The variables that systemd gives to all units."""
    if not os.path.isdir(RUNNING_SYSTEMD):
        return {}
    return unit_variables(systemctl("show-environment"))


def next_start_facts(wanted: "Dict[str, Any]") -> "Dict[str, Any]":
    return StartSurvey(wanted).read()


if "ARGUMENTS" in globals():
    print(json.dumps(next_start_facts(globals()["ARGUMENTS"])))
