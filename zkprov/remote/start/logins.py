"""Prints the files that a server's logins need: its JAAS file, the keytabs and krb5.conf. The trial of the start uses them.

`zkprov.model.host.logins.LoginFiles` describes the answer.
"""

import os
import pwd
import re

from ..files.safe_files import read_file, user_groups
from ..logins.jaas import QUORUM_LEARNER, QUORUM_SERVER, SERVER, JaasSyntaxError, kerberos_options, parse_jaas
from ..logins.names import KRB5_CONF, SETTING_PREFIX, jaas_path, path_in, properties_in
from ..shell.words import file_test
from .access import MAY_READ, why_closed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional

    from ..logins.jaas import Module
    from ..requests.reads import Logins
    from .access import Account


ANY_USER = (65534, [65534])
"""Stands for a user that does not exist yet. Such a user can read only what every user may read."""
PLACEHOLDER = re.compile(r"\$\{([^}]{0,256})\}")


class LoginFiles:
    """`flags`, `settings`: the options of Java, and the lines of zoo.cfg, with which the server would start.
    `folder`: its working folder. Without it, relative paths are left out.

    `files`: those that the logins need. `unreadable`: a sentence for each of them that the account cannot read
    `needs_kdc`: whether the server logs in with Kerberos
    `learner`: the Kerberos principal with which the server logs in to the other servers; empty if it has none
    """

    def __init__(self, flags: "List[str]", settings: "Dict[str, str]", account: "Account", folder: str = "") -> None:
        self.properties = properties_in(flags)
        self.properties.update((SETTING_PREFIX + key, value) for key, value in settings.items())
        jaas = jaas_path(flags) and os.path.join(folder, jaas_path(flags))
        sections = (sections_in(jaas) if jaas.startswith("/") else None) or {}

        names = [self.properties.get("zookeeper.sasl.serverconfig", SERVER)]
        learners = []  # type: List[Dict[str, str]]
        if settings.get("quorum.auth.enableSasl", "").lower() == "true":
            names.append(settings.get("quorum.auth.server.saslLoginContext", QUORUM_SERVER))
            names.append(settings.get("quorum.auth.learner.saslLoginContext", QUORUM_LEARNER))
            if settings.get("quorum.auth.learnerRequireSasl", "").lower() == "true":
                learners = kerberos_options(sections.get(names[-1], []))
        self.learner = self.expanded(learners[-1].get("principal", "")) if learners else ""

        logins = [options for name in names for options in kerberos_options(sections.get(name, []))]
        self.needs_kdc = bool(logins)
        with_keytab = [options for options in logins if options.get("useKeyTab", "").lower() == "true"]
        paths = [jaas, *(path_in(self.expanded(options.get("keyTab", ""))) for options in with_keytab)]
        paths += [self.properties.get(KRB5_CONF, "")] if logins else []
        paths = [os.path.join(folder, path) for path in paths if path]
        self.files = [path for path in dict.fromkeys(paths) if path.startswith("/")]
        self.unreadable = list(filter(None, (why_unreadable(path, account) for path in self.files)))

    def expanded(self, value: str) -> str:
        """A value of the JAAS file with the system properties that it names; empty if one of them is unknown."""
        if not all(name in self.properties for name in PLACEHOLDER.findall(value)):
            return ""
        return PLACEHOLDER.sub(lambda match: self.properties[match.group(1)], value)


def why_unreadable(path: str, account: "Account") -> str:
    return path + " does not exist" if file_test("-e", path) is False else why_closed(path, MAY_READ, account)


def sections_in(path: str) -> "Optional[Dict[str, List[Module]]]":
    """The sections of a JAAS file; None if it cannot be read or parsed."""
    try:
        return parse_jaas(read_file(path).decode("utf-8", "replace"))
    except (OSError, JaasSyntaxError):
        return None


def uses_kerberos(path: str) -> bool:
    """Whether any section of a JAAS file is known to log in with Kerberos."""
    sections = sections_in(path) or {}
    return any(map(kerberos_options, sections.values()))


def account_of_user(user: str) -> "Optional[Account]":
    """None if the host has no such user. An empty name means the user that runs this."""
    if not user:
        return os.geteuid(), [os.getegid(), *os.getgroups()]
    try:
        entry = pwd.getpwnam(user)
    except KeyError:
        return None
    return entry.pw_uid, [entry.pw_gid, *user_groups(entry.pw_uid)]


def answer(request: "Logins") -> "Dict[str, Any]":
    """For a server that is not installed yet."""
    account = account_of_user(request["user"])
    logins = LoginFiles(request["flags"], request["settings"], account or ANY_USER)
    return {
        "files": logins.files,
        "unreadable": logins.unreadable,
        "learner": logins.learner,
        "has_user": account is not None,
    }
