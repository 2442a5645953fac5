"""Prints whether a server could log in at its start: it needs its JAAS file, and keytabs that the KDC accepts.

A running server does not show a keytab that is gone or whose key was rotated, so `kinit` tries each one. It runs as the server's user, and
keeps its ticket in memory. Only paths, principals and the error of `kinit` leave the host.
`zkprov.model.host.logins.LoginTrial` describes the answer.
"""

import json
import os
import pwd
import re
import shutil
import subprocess
from functools import partial

from ..files.safe_files import open_file, read_whole, user_groups
from ..logins.jaas import QUORUM_LEARNER, QUORUM_SERVER, SERVER, JaasSyntaxError, kerberos_options, parse_jaas
from ..logins.names import KRB5_CONF, SETTING_PREFIX, jaas_path, path_in, properties_in
from ..shell.words import file_test
from .access import MAY_READ, become, why_closed
from .trial import cause_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Set, Tuple

    from ..logins.jaas import Module
    from .access import Account


KINIT_S = 20
KINIT_FOLDERS = "/usr/bin:/bin:/usr/local/bin:/usr/kerberos/bin:/usr/lib/mit/bin"
ANY_USER = (65534, [65534])
"""Stands for a user that does not exist yet. Such a user can read only what every user may read."""
PLACEHOLDER = re.compile(r"\$\{([^}]{0,256})\}")


class LoginTrial:
    """`flags`, `settings`: the options of Java, and the lines of zoo.cfg, with which the server would start.

    `files`: those that the logins need
    `unreadable`, `failures`, `unknown`: a sentence for each such file that the account cannot read, for each login that
    would fail, and for each that was not tried
    `learner`: the Kerberos principal with which the server logs in to the other servers; empty if it has none
    """

    def __init__(self, flags: "List[str]", settings: "Dict[str, str]", account: "Account") -> None:
        self.jaas = jaas_path(flags)
        self.settings = settings
        self.properties = properties_in(flags)
        self.properties.update((SETTING_PREFIX + key, value) for key, value in settings.items())
        self.account = account
        self.files = []  # type: List[str]
        self.unreadable = []  # type: List[str]
        self.failures = []  # type: List[str]
        self.unknown = []  # type: List[str]
        self.learner = ""
        self.tried: "Set[Tuple[str, str]]" = set()
        self.is_kdc_silent = False

    def run(self) -> None:
        if not self.jaas or not self.can_read(self.jaas):
            return
        sections = sections_in(self.jaas)
        if sections is None:
            self.unknown.append("its logins are not tried, because zkprov cannot read " + self.jaas)
            return

        for name in self.quorum_sections():
            if name not in sections:
                self.failures.append("{} has no section {}, which quorum SASL needs".format(self.jaas, name))
        for name in [self.properties.get("zookeeper.sasl.serverconfig", SERVER), *self.quorum_sections()]:
            for options in kerberos_options(sections.get(name, [])):
                self.try_module(name, options)
        if self.quorum_sections() and self.settings.get("quorum.auth.learnerRequireSasl", "").lower() == "true":
            for options in kerberos_options(sections.get(self.quorum_sections()[-1], [])):
                self.learner = self.expanded(options.get("principal", ""))

    def quorum_sections(self) -> "List[str]":
        if self.settings.get("quorum.auth.enableSasl", "").lower() != "true":
            return []
        return [
            self.settings.get("quorum.auth.server.saslLoginContext", QUORUM_SERVER),
            self.settings.get("quorum.auth.learner.saslLoginContext", QUORUM_LEARNER),
        ]

    def can_read(self, path: str) -> bool:
        """Whether the account can read a file that a login needs. Notes why it cannot."""
        exists = file_test("-e", path) if path.startswith("/") else None
        if exists is None:
            self.unknown.append("its logins are not tried, because zkprov cannot find " + path)
            return False
        why = why_closed(path, MAY_READ, self.account) if exists else path + " does not exist"
        if path not in self.files:
            self.files.append(path)
            self.unreadable += [why] if why else []
        return not why

    def try_module(self, section: str, options: "Dict[str, str]") -> None:
        keytab = path_in(self.expanded(options.get("keyTab", "")))
        principal = self.expanded(options.get("principal", ""))
        if options.get("useKeyTab", "").lower() != "true" or not keytab:
            self.unknown.append("the login of the section {} is not tried, because it names no keytab".format(section))
            return
        if (keytab, principal) in self.tried:
            return
        self.tried.add((keytab, principal))

        krb5_conf = self.properties.get(KRB5_CONF, "")
        readable = [self.can_read(path) for path in (keytab, krb5_conf) if path]
        if not all(readable):
            return
        why_untried = self.why_untried(principal, options)
        if why_untried:
            self.unknown.append("{} is not tried, because {}".format(keytab, why_untried))
        elif not self.is_kdc_silent:
            self.log_in(keytab, principal, krb5_conf)

    def expanded(self, value: str) -> str:
        """A value of the JAAS file with the system properties that it names; empty if one of them is unknown."""
        if not all(name in self.properties for name in PLACEHOLDER.findall(value)):
            return ""
        return PLACEHOLDER.sub(lambda match: self.properties[match.group(1)], value)

    def why_untried(self, principal: str, options: "Dict[str, str]") -> str:
        """Why `kinit` cannot do what the server would do; empty if it can."""
        if principal in ("", "*") or principal.startswith("-"):
            return "its section names no single principal"
        if options.get("isInitiator", "").lower() == "false":
            return "the server does not log in at the KDC (isInitiator=false)"
        if "java.security.krb5.kdc" in self.properties:
            return "a flag names the KDC, and kinit reads only krb5.conf"
        if os.geteuid() not in (0, self.account[0]):
            return "only root can run kinit as the server's user"
        return "" if find_kinit() else "the host has no kinit"

    def log_in(self, keytab: str, principal: str, krb5_conf: str) -> None:
        environment = {"LC_ALL": "C"}
        if krb5_conf:
            environment["KRB5_CONFIG"] = krb5_conf
        failure = "{} cannot log in with {}: ".format(principal, keytab)
        try:
            done = subprocess.run(
                [find_kinit(), "-k", "-t", keytab, "-c", "MEMORY:zkprov", principal],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                cwd="/",
                env=environment,
                timeout=KINIT_S,
                check=False,
                start_new_session=True,
                preexec_fn=partial(become, self.account) if os.geteuid() != self.account[0] else None,
            )
        except subprocess.TimeoutExpired:
            self.is_kdc_silent = True
            self.failures.append(failure + "no KDC has answered within %d s" % KINIT_S)
        except (PermissionError, ValueError, subprocess.SubprocessError):
            self.unknown.append(keytab + " is not tried, because kinit cannot be run")
        except OSError as error:
            self.failures.append("kinit cannot be run to try {}: {}".format(keytab, error.strerror))
        else:
            if done.returncode != 0:
                self.failures.append(failure + cause_in(done))


def sections_in(path: str) -> "Optional[Dict[str, List[Module]]]":
    """The sections of a JAAS file; None if it cannot be read or parsed."""
    try:
        with open_file(path) as file:
            return parse_jaas(read_whole(file).decode("utf-8", "replace"))
    except (OSError, JaasSyntaxError):
        return None


def uses_kerberos(path: str) -> bool:
    """Whether any section of a JAAS file is known to log in with Kerberos."""
    sections = sections_in(path) or {}
    return any(map(kerberos_options, sections.values()))


def find_kinit() -> str:
    """The path of `kinit`; empty if the host has none."""
    return shutil.which("kinit", path=KINIT_FOLDERS) or ""


def account_of_user(user: str) -> "Optional[Account]":
    """None if the host has no such user. An empty name means the user that runs this."""
    if not user:
        return os.geteuid(), [os.getegid(), *os.getgroups()]
    try:
        entry = pwd.getpwnam(user)
    except KeyError:
        return None
    return entry.pw_uid, [entry.pw_gid, *user_groups(entry.pw_uid)]


def answer(request: "Dict[str, Any]") -> "Dict[str, Any]":
    """The trial for a server that is not installed yet."""
    account = account_of_user(request["user"])
    trial = LoginTrial(request["flags"], request["settings"], account or ANY_USER)
    trial.run()
    return {
        "files": trial.files,
        "unreadable": trial.unreadable,
        "failures": trial.failures,
        "unknown": trial.unknown,
        "learner": trial.learner,
        "has_user": account is not None,
    }


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
