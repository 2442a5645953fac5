"""Prints what would start on this host now: Java, the release, and what would make that start fail. Nothing remains of it.

`zkprov.model.host.start_facts` describes the answer.
"""

import base64
import os
import re
import subprocess

from ..files.safe_files import read_file
from ..links.ports import listeners_beside
from ..logins.names import LOGIN_CONFIG, jaas_path, login_properties, properties_in, setting_of
from ..problem import Problem
from ..process.java import memory_kb
from ..process.proc import account_of_process, working_folder_of
from ..process.server_processes import unit_of
from ..process.systemd import runs_systemd
from ..read.at_boot import NAMES_SERVER, may_start_at_boot
from ..read.jvm import describe_flags
from ..read.volatile_places import volatile_places
from ..secrets.disclosure import public_flag, public_value
from ..server.unit_flags import JAVA_DROP_IN, VARIABLE, variable_in
from ..shell.trace import SERVER_CLASS
from ..shell.words import UNKNOWN, file_test
from ..software.server_software import variables_of_process
from ..software.start_software import (
    is_damaged_jar,
    jars_of_entry,
    java_major_of,
    server_jars_of,
)
from ..software.unit_command import JavaStart, start_of_command, with_specifiers
from ..software.unit_files import drop_ins_of, fragment_of
from .access import (
    MAY_CHANGE,
    MAY_READ,
    OUT_OF_REACH,
    account_of_unit,
    data_folders_in,
    needed_files,
    why_closed,
    why_no_user_writes,
)
from .command import StartCommand
from .data import read_data
from .data_settings import read_data_settings
from .logins import LoginFiles, account_of_user, uses_kerberos, why_unreadable
from .mounted_jars import listed_jars, why_list_fails
from .options import LEFT_OUT, for_trial, limiting_options, log_places, running_options, start_time
from .preparation import UNLESS_PREPARED
from .stopped_user import account_of_start
from .trial import Trial, own_folders, sandbox_of
from .trial_inputs import (
    any_changed,
    files_in,
    files_of_java,
    fingerprint,
    library_variables,
    nearest_folder,
    runs_java,
)
from .unit_job import job_properties, supervision_by, too_low_limits, why_no_job

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Tuple

    from ..files.data_needs import Search
    from ..requests.reads import NextStart
    from .access import Account


OF_PORTS = re.compile(r"^.*(Port|Address|jmxremote(\.rmi)?\.port)|metricsProvider\.(className|httpHost)")
JAVA_TMPDIR = "/tmp"  # noqa: S108 - only its mount is read
OF_TRIAL = ("zoo.cfg.dynamic", "myid", "jaas.conf")
"""The planned files that a trial gets besides zoo.cfg."""
NO_SANDBOX = "its start was tried without the sandbox of its unit"
UNCONFINED = "-unconfined"
"""Follows the checksum of a trial that has passed only in that way."""
LACKS_CLASS = re.compile("ClassNotFoundException|NoClassDefFoundError")


class StartSurvey(StartCommand):
    """Adds what would make that command fail."""

    def __init__(self, wanted: "NextStart") -> None:
        super().__init__(wanted)
        self.account: "Optional[Account]" = None
        self.logins: "Optional[LoginFiles]" = None
        self.search: "Optional[Search]" = None
        self.lacked_sandbox = False

    def read(self) -> "Dict[str, Any]":
        parts = [self.read_software, self.read_account, self.read_access, self.read_logins]
        if self.wanted["is_tried"] or self.wanted["is_routine"]:
            parts.append(self.try_start)
        if not self.wanted["is_new"]:
            parts += [self.read_ports, self.read_settings, self.read_history, self.read_places, self.read_flags]
        if self.server:
            parts += [self.read_unit, self.read_limits, self.read_lost_flags]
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

    def read_flags(self) -> None:
        flags = self.next_flags()
        if flags is not None and not self.server and "java" in self.facts:
            self.facts["jvm"] = describe_flags([public_flag(flag) for flag in flags if UNKNOWN not in flag])
        elif flags is not None and self.server and self.unit:
            both = (self.present_flags(), [flag.replace(UNKNOWN, "?") for flag in flags])
            self.facts["flags"] = [[public_flag(flag) for flag in one if flag.startswith("-")] for one in both]

    def read_limits(self) -> None:
        """The options for the heap, and whether they differ from those of the running server."""
        options = self.next_flags()
        if options is None or not self.server:
            return
        running = running_options(self.server)
        if running is None:
            self.add_unknown("its running jute.maxbuffer is unknown, because its file of flags has changed")
        is_same = running is not None and limiting_options(running) == limiting_options(options)
        field = "unchanged_limits" if is_same else "limits"
        self.facts[field] = {"next": limiting_options(options), "memory_kb": memory_kb()}

    def try_start(self) -> None:
        """Checks what the command of Java needs. Then runs the trial, if that is wanted and no obstacle is known."""
        if self.has_obstacle() or self.has_own_mounts or self.account is None:
            return
        start = self.start_to_try()
        if start is None:
            return
        if any(why_closed(path, MAY_READ, self.account) for path in self.option_files):
            # otherwise that user would get the content
            self.add_unknown("its start is not tried, because the server's user cannot read its file of flags")
            return
        if os.geteuid() not in (0, self.account[0]):
            self.add_unknown("only root can try its start as the server's user")
            return

        self.note_left_out_options(start)
        data = [folder for folder in data_folders_in(self.next_settings()) or () if os.path.exists(folder)]
        # the trial would end at a folder that is still closed, and hide all other faults
        folders = [folder for folder in data if not (self.awaits_install or self.awaits_access(folder, self.account))]
        folders += self.check_log_places(start, self.account)
        if self.wanted["is_tried"] and not self.has_obstacle():
            self.judge_trial(Trial(start, self.account, self.files_of_trial(), folders))

    def has_obstacle(self) -> bool:
        # the operator may accept another release
        return any(obstacle["part"] != "release" for obstacle in self.facts["obstacles"])

    def note_left_out_options(self, start: "JavaStart") -> None:
        present = self.present_flags()
        for option in filter(LEFT_OUT.match, start.options):
            if self.server and option not in present and UNKNOWN not in option:
                self.add_unknown("a trial cannot have its new option " + option.partition("=")[0])

    def check_log_places(self, start: "JavaStart", account: "Account") -> "List[str]":
        """Reports each place in which Java cannot write its log. Returns the others, which the sandbox may still close."""
        java_major = java_major_of(start.java_path)
        if 0 < java_major < 9:
            return []
        made_later = [os.path.normpath(with_specifiers(folder, self.unit)) for folder in own_folders(self.settings)]
        if self.awaits_install:
            made_later.append(self.wanted["log_dir"])
        usable = []
        for place in log_places(start.options, start.working_folder):
            if os.path.normpath(place) in made_later:
                continue
            is_missing = file_test("-e", place) is False
            why = place + " does not exist" if is_missing else why_closed(place, MAY_CHANGE, account)
            if not why:
                usable.append(place)
            elif java_major:
                self.add_fault("files", "Java cannot open its log: " + why, self.preparation.may_correct(place))
            else:
                self.add_unknown("Java cannot open its log, which only Java 8 tolerates: " + why)
        return usable

    def judge_trial(self, trial: Trial) -> None:
        """Runs it, unless the running server or an earlier trial had the same inputs."""
        start = trial.start
        jars = [jar for entry in start.classpath for jar in jars_of_entry(entry)]
        named, missing = self.files_named_for(start)
        read = list(dict.fromkeys([start.java_path, *jars, *named]))
        closed = [path for path in read if why_closed(path, MAY_READ, trial.account)]
        paths = [*read, *set(map(os.path.dirname, jars)), *files_of_java(start.java_path), *self.files_of_command()]
        needs_kdc = self.logins is not None and self.logins.needs_kdc
        if not closed and not needs_kdc and self.runs_with(start, [*paths, *map(nearest_folder, missing)]):
            return

        command = (start.options, jars, start.working_folder, sorted(trial.environment.items()))
        files = (sorted(trial.files.items()), trial.folders, closed, missing, self.wanted["trial_jar"])
        inputs = fingerprint(paths, (command, files, trial.account, sandbox_of(self.settings)))
        if inputs in self.wanted["passed"]:
            return
        if inputs + UNCONFINED in self.wanted["passed"]:
            self.add_unknown(NO_SANDBOX)
            return

        why = self.why_trial_fails(trial)
        if not why:
            inputs += UNCONFINED if self.lacked_sandbox else ""
            self.facts["passed"] = {"inputs": inputs, "needs_kdc": needs_kdc}
        elif self.may_be_cured(why, closed, missing):
            self.add_unknown("its trial fails{}: {}".format(UNLESS_PREPARED, why))
        else:
            causes = [why_closed(jar, MAY_READ, trial.account) for jar in jars if jar in closed]
            causes += filter(None, [why_list_fails(listed_jars(self.own_start.classpath), jars)])
            self.add_obstacle("trial", with_likely_cause(why, causes, jars))

    def files_of_trial(self) -> "Dict[str, bytes]":
        files = {name: self.planned[name].encode() for name in OF_TRIAL if name in self.planned}
        files["zoo.cfg"] = self.next_zoo_cfg()
        if os.path.isfile(self.zoo_cfg + ".dynamic.next") and not self.wanted["is_new"]:
            files["zoo.cfg.dynamic.next"] = read_file(self.zoo_cfg + ".dynamic.next")
        if self.server or self.wanted["is_new"]:
            # the members of a server that is down may all have moved
            files["checks-routes"] = b""
        return files

    def may_get_access(self, path: str) -> bool:
        """Whether the unit may open this path to the server's user. A running server's files are made already."""
        return self.preparation.may_give_access(path) if self.server else self.preparation.may_correct(path)

    def awaits_access(self, folder: str, account: "Account") -> bool:
        return self.may_get_access(folder) and bool(why_closed(folder, MAY_CHANGE, account))

    def may_be_cured(self, why: str, closed: "List[str]", missing: "List[str]") -> bool:
        """Whether `ExecStartPre` may end this failure of a trial. A doubt must not keep a server down."""
        if not self.server:
            return self.preparation.may_write_files or any(map(self.preparation.may_correct, closed + missing))
        causes = [path for path in closed if is_cause(path, why)]
        return bool(causes) and all(map(self.preparation.may_give_access, causes))

    def start_to_try(self) -> "Optional[JavaStart]":
        """The next start, with the parts of the running server's command for those that are unknown."""
        start = self.start
        knows_jars = start.complete and "jars" in self.facts
        if "java" in self.facts and knows_jars and self.next_flags() is not None:
            return start
        if "java" in self.facts and "jars" in self.facts:
            self.add_unknown("the start command does not show all options and jars of Java")
        if not self.server or self.wanted["release"] or self.opened is None:
            return None

        variables = dict(variables_of_process(self.pid), PWD=working_folder_of(self.pid))
        if JAVA_DROP_IN in self.planned:
            variables[VARIABLE] = with_specifiers(" ".join(variable_in(self.settings)), self.unit)
        running = start_of_command([*map(os.fsdecode, self.server.words), SERVER_CLASS], variables)
        running.java_path = self.facts.get("java") or running.java_path
        running.classpath = start.classpath if knows_jars else running.classpath
        running.options = self.next_flags() or [option for word in running.options for option in self.flags_of(word)]
        return running if os.path.isfile(running.java_path) and server_jars_of(running.classpath) else None

    def files_named_for(self, start: "JavaStart") -> "Tuple[List[str], List[str]]":
        """The files that the server is told to read, and the paths that it is told and that do not exist."""
        settings = self.next_settings()
        words, properties = for_trial(start.options, UNKNOWN)
        values = [*words, *properties.values(), *start.classpath, *library_variables(start.environment).values()]
        values += [*settings.values(), settings.get("dataDir", "") + "/myid"]
        files, missing = files_in(values, start.working_folder)
        return files + (self.logins.files if self.logins else []), missing

    def files_of_command(self) -> "List[str]":
        """The files that decide the command and its sandbox."""
        if not self.unit:
            return self.option_files
        drop_ins = drop_ins_of(self.unit)
        return [*self.option_files, fragment_of(self.unit), *drop_ins, *set(map(os.path.dirname, drop_ins))]

    def runs_with(self, start: "JavaStart", paths: "List[str]") -> bool:
        """Whether the running server has started in this very way, and the caller takes that as proof."""
        if not self.wanted["trusts_running"] or not self.server or not self.facts.get("same_jar"):
            return False
        if not runs_java(self.pid, start.java_path):
            return False
        if library_variables(start.environment) != library_variables(variables_of_process(self.pid)):
            return False
        words, later = for_trial(start.options, "")
        running_words, running_later = for_trial(running_options(self.server) or [], "")
        # the running server also has those whose values a program gives, or zkprov itself
        has_lost_one = not self.wanted["java_command"] and running_later.keys() - properties_in(start.options).keys()
        has_same_options = words == running_words and later.items() <= running_later.items() and not has_lost_one
        return has_same_options and not any_changed([self.zoo_cfg, *paths], start_time(self.server))

    def why_trial_fails(self, trial: Trial) -> str:
        jar = base64.b64decode(self.wanted["trial_jar"])
        is_confined = any(not line.startswith(("User=", "Group=", "Limit")) for line in sandbox_of(self.settings))
        why = trial.why_fails_in_sandbox(jar, self.settings) if self.unit and runs_systemd() else None
        if why is None:
            if is_confined:
                self.lacked_sandbox = True
                self.add_unknown(NO_SANDBOX)
            return trial.why_fails(jar)
        if why and not trial.why_fails(jar):
            return "in the sandbox of its unit, " + why
        return why

    def read_unit(self) -> None:
        if self.unit and runs_systemd() and "unit" not in self.planned:
            shown = job_properties(self.unit)
            self.facts["supervision"] = supervision_by(self.unit, shown, self.pid)
            for why in why_no_job(self.unit, shown):
                self.add_obstacle("settings", why)
        elif not self.unit and self.wanted["start_command"] and self.start.classpath:
            # the command starts Java itself, and asks no supervisor
            is_from_boot = unit_of(self.pid) == "rc-local.service"
            self.facts["supervision"] = {"starts_at_boot": is_from_boot or may_start_at_boot(NAMES_SERVER)}
        if self.settings and self.opened is not None:
            for why in too_low_limits(self.settings, self.pid):
                self.add_obstacle("settings", why)

    def read_logins(self) -> None:
        flags = self.next_flags()
        if flags is None or UNKNOWN in "".join(login_properties(flags).values()):
            flags = self.present_flags()
        if self.account is None or "jaas.conf" in self.planned:
            return
        self.logins = LoginFiles(flags, self.next_settings(), self.account, self.folder_of_paths({}))
        self.facts["learner"] = self.logins.learner
        for path in self.logins.files:
            why = why_unreadable(path, self.account)
            if why:
                self.add_fault("logins", why, self.preparation.may_correct(path))

    def read_lost_flags(self) -> None:
        """Notes each flag about logins that the running server has, and that zkprov would not give it again."""
        decides_flags = self.planned.keys() & {"jvm_flags", "unit", JAVA_DROP_IN} or self.wanted["java_command"]
        flags = self.next_flags()
        if not decides_flags or flags is None:
            return
        present = self.present_flags()
        kept = set(login_properties(flags))
        own_jaas = self.wanted["config_dir"] + "/jaas.conf"
        if jaas_path(present) == own_jaas and not uses_kerberos(own_jaas):
            kept.add(LOGIN_CONFIG)  # the variables for SASL decide this flag
        settings = self.next_settings()
        for name in login_properties(present):
            if name not in kept and setting_of(name) not in settings:
                self.add_obstacle("login-flags", "-D" + name)

    def read_ports(self) -> None:
        if self.pid:
            self.facts["listeners"] = listeners_beside(self.pid, self.opened)
        settings = dict(properties_in(self.next_flags() or ()), **self.next_settings())
        self.facts["ports"] = {key: public_value(key, settings[key]) for key in filter(OF_PORTS.fullmatch, settings)}
        tick, limit = settings.get("tickTime", "3000"), settings.get("syncLimit", "")
        if re.fullmatch(r"[0-9]{1,9} [0-9]{1,9}", tick + " " + limit):
            self.facts["sync_limit_ms"] = int(tick) * int(limit)

    def read_settings(self) -> None:
        self.facts["settings"], self.search = read_data_settings(self)

    def read_history(self) -> None:
        folders = data_folders_in(self.present_settings())
        if folders is None:
            self.add_unknown("its data is not checked, because zoo.cfg has no absolute dataDir and dataLogDir")
            return
        self.facts["data"], unknown, unanswered = read_data(folders[0], folders[1], self.pid, self.search)
        if self.search:
            self.facts["settings"]["needs"] = self.search.finish()
        for text in unanswered:
            self.add_obstacle("unanswered", text)
        for text in unknown:
            self.add_unknown(text)

    def read_places(self) -> None:
        jars = [jar["path"] for jar in self.facts.get("jars", ())]
        self.facts["volatile"] = volatile_places(self.wanted["places"], self.settings, jars)

    def read_account(self) -> None:
        try:
            self.account = account_of_unit(self.settings)
        except KeyError:
            self.add_obstacle("files", "the user or a group of its unit does not exist")
            return
        if self.account is None and self.pid:
            self.account = account_of_process(self.pid)
        elif self.account is None and self.wanted["java_command"]:
            self.account = account_of_user("")
        elif self.account is None:
            self.account = account_of_start(self)
        if self.account is None and not self.facts["unknown"]:
            self.add_unknown("its start is not tried, because the server's user is unknown")

    def read_access(self) -> None:
        account = self.account
        if account is None or self.wanted["is_new"]:
            return
        uid, _ = account
        if os.geteuid() not in (0, uid):
            self.add_unknown("only root can determine whether the server's user can read its data")
        needed = needed_files(self.zoo_cfg, data_folders_in(self.present_settings()))
        for path, access in needed:
            why = why_closed(path, access, account)
            if why:
                # no owner and no mode helps on a read-only disk
                is_of_disk = access == MAY_CHANGE and self.server and why_no_user_writes(path, is_folder=True)
                self.add_fault("data", why, self.may_get_access(path) and not is_of_disk)
        for path in self.java_files:
            why = "" if UNKNOWN in path else why_closed(path, MAY_READ, account)
            if why:
                self.add_fault("files", why, self.preparation.may_correct(path))


def is_cause(closed: str, why: str) -> bool:
    """Whether Java blames this file for a failed trial. It names each file that it cannot open, except a jar."""
    return bool(LACKS_CLASS.search(why)) if closed.endswith(".jar") else os.path.basename(closed) in why


def with_likely_cause(why: str, closed: "List[str]", jars: "List[str]") -> str:
    """Java does not say why it lacks a class or a native library. `closed`: why the server's user cannot read a jar."""
    causes = closed + [jar + " is damaged" for jar in jars if is_damaged_jar(jar)]
    if "UnsatisfiedLinkError" in why and os.statvfs(JAVA_TMPDIR).f_flag & os.ST_NOEXEC:
        causes.insert(0, JAVA_TMPDIR + " is mounted with noexec, so set -Djava.io.tmpdir")
    return "; ".join([why, *causes[:1]])


def next_start_facts(wanted: "NextStart") -> "Dict[str, Any]":
    return StartSurvey(wanted).read()
