"""Prints what would start on this host now: Java, the release, and what would make that start fail. Nothing remains of it.

`zkprov.observe.host.next_start` has the arguments, and `zkprov.model.host.start_facts` describes the answer.
"""

import base64
import json
import os
import re
import subprocess

from ..files.zoo_cfg import settings_in
from ..links.ports import listeners_beside
from ..logins.names import LOGIN_CONFIG, jaas_path, login_properties, properties_in, setting_of
from ..problem import Problem
from ..process.java import memory_kb
from ..secrets.disclosure import public_value
from ..shell.trace import SERVER_CLASS
from ..shell.words import UNKNOWN
from ..software.server_software import variables_of_process
from ..software.start_software import (
    is_damaged_jar,
    jars_of_entry,
    java_major_of,
    server_jars_of,
)
from ..software.unit_command import JavaStart, start_of_command
from ..software.unit_files import drop_ins_of, fragment_of
from .access import (
    MAY_CHANGE,
    MAY_READ,
    OUT_OF_REACH,
    account_of_process,
    account_of_unit,
    data_folders_in,
    needed_files,
    why_closed,
)
from .command import RUNNING_SYSTEMD, StartCommand, content_of
from .data import read_data
from .logins import LoginFiles, account_of_user, uses_kerberos
from .options import LEFT_OUT, for_trial, limiting_options, log_folders, running_options, start_time
from .trial import Trial, sandbox_of
from .trial_inputs import any_changed, files_in, files_of_java, fingerprint
from .unit_job import too_low_limits, why_no_job

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional

    from .access import Account


OF_PORTS = re.compile(r"^.*(Port|Address|jmxremote(\.rmi)?\.port)|metricsProvider\.(className|httpHost)")
JAVA_TMPDIR = "/tmp"  # noqa: S108 - only its mount is read
OF_TRIAL = ("zoo.cfg.dynamic", "myid", "jaas.conf")
"""The planned files that a trial gets besides zoo.cfg."""


class StartSurvey(StartCommand):
    """Adds what would make that command fail."""

    def __init__(self, wanted: "Dict[str, Any]") -> None:
        super().__init__(wanted)
        self.account: "Optional[Account]" = None
        self.logins: "Optional[LoginFiles]" = None

    def read(self) -> "Dict[str, Any]":
        parts = [self.read_software, self.read_account, self.read_access, self.read_logins]
        if self.wanted["is_tried"]:
            parts.append(self.try_start)
        if not self.wanted["is_new"]:
            parts += [self.read_ports, self.read_history]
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

    def read_limits(self) -> None:
        """The options for the heap and the largest znode, if they differ from those of the running server."""
        options = self.next_flags()
        if options is None or not self.server:
            return
        running = running_options(self.server)
        if running is None:
            self.add_unknown("its running jute.maxbuffer is unknown, because its file of flags has changed")
        former = None if running is None else limiting_options(running)
        if former != limiting_options(options):
            self.facts["limits"] = {"next": limiting_options(options), "running": former, "memory_kb": memory_kb()}

    def try_start(self) -> None:
        """Runs the trial, unless an obstacle is known already, or the same start is known to work."""
        # the operator may accept another release
        has_obstacle = any(obstacle["part"] != "release" for obstacle in self.facts["obstacles"])
        if has_obstacle or self.has_own_mounts or self.account is None:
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

        files = self.files_of_trial()
        folders = [folder for folder in data_folders_in(self.next_settings()) or () if os.path.exists(folder)]
        if java_major_of(start.java_path) > 8 and not self.settings.get("ExecStartPre"):
            folders += log_folders(start.options)

        jars = [jar for entry in start.classpath for jar in jars_of_entry(entry)]
        paths = self.inputs_of(start, jars)
        closed = [why for why in (why_closed(jar, MAY_READ, self.account) for jar in jars) if why]
        values = (start.options, jars, closed, sorted(files.items()), self.account, sandbox_of(self.settings))
        inputs = fingerprint(paths, values)
        needs_kdc = self.logins is not None and self.logins.needs_kdc
        if inputs in self.wanted["passed"] or (not closed and not needs_kdc and self.runs_with(start, paths)):
            return

        why = self.why_trial_fails(Trial(start, self.account, files, folders))
        if why and self.may_be_prepared() and (not self.server or lacks_access(self.account, paths, folders)):
            self.add_unknown("its trial fails, unless ExecStartPre corrects that: " + why)
        elif why:
            self.add_obstacle("trial", with_likely_cause(why, closed, jars))
        else:
            self.facts["passed"] = {"inputs": inputs, "needs_kdc": needs_kdc}

    def files_of_trial(self) -> "Dict[str, bytes]":
        files = {name: self.planned[name].encode() for name in OF_TRIAL if name in self.planned}
        files["zoo.cfg"] = self.next_zoo_cfg()
        if os.path.isfile(self.zoo_cfg + ".dynamic.next") and not self.wanted["is_new"]:
            files["zoo.cfg.dynamic.next"] = content_of(self.zoo_cfg + ".dynamic.next")
        if self.server or self.wanted["is_new"]:
            # the members of a server that is down may all have moved
            files["checks-routes"] = b""
        return files

    def may_be_prepared(self) -> bool:
        """Whether the unit may make files, or change their modes, before the start. A running server's files are made already."""
        commands = " ".join(self.settings.get("ExecStartPre", []))
        return bool(commands) and (not self.server or "chown" in commands or "chmod" in commands)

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

        variables = dict(variables_of_process(self.pid), PWD=os.readlink("/proc/%d/cwd" % self.pid))
        running = start_of_command([*map(os.fsdecode, self.server.words), SERVER_CLASS], variables)
        running.java_path = self.facts.get("java") or running.java_path
        running.classpath = start.classpath if knows_jars else running.classpath
        running.options = self.next_flags() or [option for word in running.options for option in self.flags_of(word)]
        return running if os.path.isfile(running.java_path) and server_jars_of(running.classpath) else None

    def inputs_of(self, start: "JavaStart", jars: "List[str]") -> "List[str]":
        settings = self.next_settings()
        paths = [*files_of_java(start.java_path), *self.option_files, *jars, *set(map(os.path.dirname, jars))]
        paths += files_in(
            [*start.options, *settings.values(), settings.get("dataDir", "") + "/myid"], start.working_folder
        )
        paths += self.logins.files if self.logins else []
        return paths + ([fragment_of(self.unit), *drop_ins_of(self.unit)] if self.unit else [])

    def runs_with(self, start: "JavaStart", paths: "List[str]") -> bool:
        """Whether the running server has started in this very way, and the caller takes that as proof."""
        if not self.wanted["trusts_running"] or not self.server or not self.facts.get("same_jar"):
            return False
        words, later = for_trial(start.options, "")
        running_words, running_later = for_trial(running_options(self.server) or [], "")
        # the running server also has those whose values a program gives
        has_same_options = words == running_words and later.items() <= running_later.items()
        return has_same_options and not any_changed([self.zoo_cfg, *paths], start_time(self.server))

    def why_trial_fails(self, trial: Trial) -> str:
        present = self.present_flags()
        for option in filter(LEFT_OUT.match, trial.start.options):
            if self.server and option not in present and UNKNOWN not in option:
                self.add_unknown("a trial cannot have its new option " + option.partition("=")[0])

        jar = base64.b64decode(self.wanted["trial_jar"])
        is_confined = any(not line.startswith(("User=", "Group=", "Limit")) for line in sandbox_of(self.settings))
        why = trial.why_fails_in_sandbox(jar, self.settings) if self.unit and os.path.isdir(RUNNING_SYSTEMD) else None
        if why is None:
            if is_confined:
                self.add_unknown("its start was tried without the sandbox of its unit")
            return trial.why_fails(jar)
        if why and not trial.why_fails(jar):
            return "in the sandbox of its unit, " + why
        return why

    def read_unit(self) -> None:
        if self.unit and os.path.isdir(RUNNING_SYSTEMD) and "unit" not in self.planned:
            for why in why_no_job(self.unit):
                self.add_obstacle("settings", why)
        if self.settings and self.opened is not None:
            for why in too_low_limits(self.settings, self.pid):
                self.add_obstacle("settings", why)

    def read_logins(self) -> None:
        flags = self.next_flags()
        if flags is None or UNKNOWN in "".join(login_properties(flags).values()):
            flags = self.present_flags()
        if self.account is None or "jaas.conf" in self.planned:
            return
        self.logins = LoginFiles(flags, self.next_settings(), self.account)
        self.facts["learner"] = self.logins.learner
        for why in self.logins.unreadable:
            if self.settings.get("ExecStartPre"):
                self.add_unknown(why + ", unless ExecStartPre corrects that")
            else:
                self.add_obstacle("logins", why)

    def read_lost_flags(self) -> None:
        """Notes each flag about logins that the running server has, and that zkprov would not give it again."""
        decides_flags = "jvm_flags" in self.planned or "unit" in self.planned or self.wanted["java_command"]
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
        elif self.account is None and not self.facts["unknown"]:
            self.add_unknown("its start is not tried, because the server's user is unknown")

    def read_access(self) -> None:
        account = self.account
        if account is None or self.wanted["is_new"]:
            return
        uid, _ = account
        if os.geteuid() not in (0, uid):
            self.add_unknown("only root can determine whether the server's user can read its data")
        needed = needed_files(self.zoo_cfg, data_folders_in(settings_in(self.zoo_cfg)))
        closed = [("data", why_closed(path, access, account)) for path, access in needed]
        files = [path for path in self.java_files if UNKNOWN not in path]
        closed += [("files", why_closed(path, MAY_READ, account)) for path in files]
        for part, why in closed:
            if why and self.may_be_prepared():
                self.add_unknown(why + ", unless ExecStartPre corrects that")
            elif why:
                self.add_obstacle(part, why)


def lacks_access(account: "Account", files: "List[str]", folders: "List[str]") -> bool:
    """Whether chown or chmod could cure a failed trial."""
    needed = [(path, MAY_READ) for path in files if os.path.isfile(path)] + [(path, MAY_CHANGE) for path in folders]
    return any(why_closed(path, access, account) for path, access in needed)


def with_likely_cause(why: str, closed: "List[str]", jars: "List[str]") -> str:
    """Java does not say why it lacks a class or a native library. `closed`: why the server's user cannot read a jar."""
    causes = closed + [jar + " is damaged" for jar in jars if is_damaged_jar(jar)]
    if "UnsatisfiedLinkError" in why and os.statvfs(JAVA_TMPDIR).f_flag & os.ST_NOEXEC:
        causes.insert(0, JAVA_TMPDIR + " is mounted with noexec, so set -Djava.io.tmpdir")
    return "; ".join([why, *causes[:1]])


def next_start_facts(wanted: "Dict[str, Any]") -> "Dict[str, Any]":
    return StartSurvey(wanted).read()


if "ARGUMENTS" in globals():
    print(json.dumps(next_start_facts(globals()["ARGUMENTS"])))
