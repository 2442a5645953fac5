"""Prints how the ZooKeeper servers of this host are set up: files, ports, user, Java, and what starts them. It changes nothing.

Any user can start a process with the command line of a server, and name any file on it. So a file is read only if the user of that process
may read it. `zkprov.observe.host.server_setup` interprets the answer.
"""

import base64
import contextlib
import glob
import os
import re
import shlex
import socket

from ..files.safe_files import may_read, open_file
from ..files.zoo_cfg import properties
from ..links.ports import listeners_beside
from ..logins.jaas import QUORUM_LEARNER, SERVER, JaasSyntaxError, kerberos_options, parse_jaas
from ..logins.names import is_login_flag, jaas_path
from ..process.application import application_at
from ..process.java import find_java
from ..process.java_options import public_flags, started_options
from ..process.proc import (
    executable_of,
    hides_processes,
    open_by,
    owner_of,
    proc_path,
    shares_with_us,
    working_folder_of,
)
from ..process.server_owner import user_name_of
from ..process.server_processes import ServerCommand, full_path, is_contained, list_server_commands
from ..process.started_by import (
    SOURCED_FILES,
    callers_variables,
    lineage_of,
    script_beside,
    script_config_dir,
    sets_variable,
    unit_of_server,
)
from ..process.supervisor import supervised_by
from ..process.tcp_peers import INODE, LOCAL, listening_rows, readable, split_endpoint
from ..secrets.disclosure import hidden_in_comment, masked_from, public_flag
from ..secrets.disclosure_files import is_public_variable
from ..shell.words import UNKNOWN
from ..software.server_software import (
    DEFAULT_INSTALL_DIR,
    JAR_OF_RELEASE,
    classpath_entries,
    former_place,
    install_dir_of_unit,
    is_foreign_release,
    release_of_jars,
    release_started_by,
    text_of_unit,
    variables_of_process,
    written_classpath,
)
from .jvm import suitable
from .server_error import ENTRY, TAIL, read_journal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Sequence

    from ..requests.reads import Setup
    from .stopped_servers import Installation


NO_PROCESS = 0
MOST = 1000000
"""Bytes of one file."""
LOGS = re.compile(r".*\.(log|out)(\.\d+)?")
ANY_AGE_S = 10 * 365 * 86400
OF_ONE_PACKAGE = re.compile(r"\.(el|fc|amzn)\d[^/]*/")
"""The folder of Java in an RPM has the package's version in its name, so an update removes it."""
WRITTEN_BY = re.compile(
    r"(?im)^[ \t]*[#!][# \t]*(?![# \t])"
    r"(.*\b(?:ansible[ _]managed|(?:managed|generated|controlled|maintained) by\b|puppet|chef|salt(?:stack)?\b).*)$"
)
"""A comment in zoo.cfg that another program manages the file."""


def main(wanted: "Setup") -> "dict[str, Any]":
    """The servers that were asked for, and where the other ones listen. The files of those are not read.

    `zoo_cfgs`: paths of a server's file, perhaps by another name. `ports`: on which a server listens. `alone`: whether the only server of
    this host was meant, if none of these files exists. `names`: host names to resolve. `installed`: whether to describe servers by
    their files too, for one that is stopped.
    """
    running = [(command, listening_ports(command.pid)) for command in list_server_commands()]
    absent = not any(os.path.exists(path) for path in wanted["zoo_cfgs"])
    alone = wanted["alone"] and absent and len(running) == 1
    contained = describe_containers([command for command, _ in running])
    servers = []
    others = []
    for command, listening in running:
        if command.pid in contained:
            # which one is meant shows only in its files, because each may have the same ports in its own network
            servers.append(contained[command.pid])
            continue
        same = [path for path in wanted["zoo_cfgs"] if command.runs_on(path)]
        port_numbers = sorted({port for _, port in listening or ()})
        has_wanted_port = any(port in wanted["ports"] for port in port_numbers)
        try:
            # if its ports cannot be seen, we are not root, and read only what every user may
            if same or alone or listening is None or has_wanted_port:
                words = [command.words[0], *map(os.fsencode, started_options(command, reads_files=False))]
                setup = describe_server(command.pid, words, command.argument)
                servers.append(dict(setup, same=same, ports=listening))
            else:
                zoo_cfg, _ = locate_zoo_cfg(command.pid, command.argument)
                others.append({"zoo_cfg": zoo_cfg, "ports": port_numbers})
        except OSError:
            # it has ended
            continue
    return {
        "hostname": socket.gethostname(),
        "servers": servers,
        "others": others,
        "application": application_at(wanted["ports"]),
        "installed": describe_installed(wanted["zoo_cfgs"]) if wanted["installed"] else [],
        "hidden": hides_processes(),
        "install_dir_taken": is_foreign_release(DEFAULT_INSTALL_DIR),
        "addresses": {name: own_addresses(name) for name in wanted["names"]},
    }


def describe_containers(commands: "list[ServerCommand]") -> "dict[int, dict[str, Any]]":
    """Process → the setup of each server in a container of Docker or podman."""
    contained = [command for command in commands if is_contained(command.pid)]
    if not contained:
        return {}
    from ..container.discovery import describe_contained, list_containers

    containers = list_containers()
    setups = {}
    for command in contained:
        in_container = describe_contained(command, containers)
        if in_container is None:
            continue
        setups[command.pid] = dict(
            in_container,
            pid=command.pid,
            contained=True,
            ports=own_sockets(command.pid),
            release=release_of_open_jar(command.pid),
            **describe_settings(command.words, in_container["text"], in_container["members"]),
        )
    return setups


def release_of_open_jar(pid: int) -> str:
    """By its name alone, because its path is one of the container; empty if unknown."""
    named = (JAR_OF_RELEASE.fullmatch(os.path.basename(path)) for path in open_by(pid) or ())
    return next((match.group(1) for match in named if match), "")


def own_sockets(pid: int) -> "list[tuple[str, int]] | None":
    """Where a process listens in its own network; None if that cannot be seen."""
    try:
        return [(one["address"], one["port"]) for one in listeners_beside(pid, open_by(pid)) if one["own"]]
    except OSError:
        return None


def own_addresses(name: str) -> "list[str]":
    """The addresses of this host that a name means here."""
    try:
        candidates = socket.getaddrinfo(name, 0, type=socket.SOCK_DGRAM)
    except (OSError, UnicodeError):
        return []
    addresses = []
    for family, kind, _, _, address in candidates:
        # only an address of this host can be bound
        with contextlib.suppress(OSError), socket.socket(family, kind) as probe:
            probe.bind(address)
            addresses.append(str(address[0]).partition("%")[0])
    return addresses


def describe_server(pid: int, words: "list[bytes]", argument: bytes) -> "dict[str, Any]":
    owner = owner_of(pid)
    zoo_cfg, contained = locate_zoo_cfg(pid, argument)
    text, problem = (None, "") if contained else content(zoo_cfg, owner)
    settings = properties(text or "")
    members, unread = dynamic_file(pid, settings.get("dynamicConfigFile", ""), owner)
    data = path_of_process(pid, settings.get("dataDir", ""))
    variables = variables_of_process(pid)
    unit = unit_of_server(pid)
    classpath = classpath_entries(written_classpath(words, variables), path_of_process(pid, "."))
    own_unit = unit["name"][: -len(".service")] if unit["own"] else ""
    answer = {
        "pid": pid,
        "user": user_name_of(owner.st_uid),
        "contained": contained,
        "problem": problem or unread,
        "data_dir": data,
        "data_log_dir": path_of_process(pid, settings.get("dataLogDir", "")),
        "myid": text_or_empty(data + "/myid", owner).strip()[:20] if data else "",
        "java": java_of_process(pid, words),
        "unit": unit,
        "supervised": None if unit["own"] or contained else supervised_by(lineage_of(pid)),
    }  # type: dict[str, Any]
    answer.update(describe_software(zoo_cfg, classpath, own_unit))
    answer.update(describe_settings(words, text, members))
    answer.update(describe_log(pid, words, own_unit, owner))
    answer.update(start_script(pid, words, classpath, data, owner))
    answer.update(describe_flags(pid, words, settings, owner))
    return answer


def describe_installed(expected: "Sequence[str]") -> "list[dict[str, Any]]":
    from ..container.discovery import describe_stopped
    from .stopped_servers import find_installations, rights_for

    setups = [
        dict(one, pid=NO_PROCESS, contained=True, ports=None, **describe_settings([], one["text"], one["members"]))
        for one in describe_stopped()
    ]
    for installation in find_installations(list(expected)):
        same = [path for path in expected if os.path.realpath(path) == os.path.realpath(installation.zoo_cfg)]
        # a folder that we may not enter
        with contextlib.suppress(OSError):
            setups.append(dict(describe_installation(installation, rights_for(installation)), same=same))
    return setups


def describe_installation(installation: "Installation", owner: "os.stat_result") -> "dict[str, Any]":
    """Like `describe_server`, with the unit's command in place of a process."""
    zoo_cfg, unit, user, start = installation
    words = [os.fsencode(word) for word in [start.java_path, *start.options] if UNKNOWN not in word]
    text, problem = content(zoo_cfg, owner)
    settings = properties(text or "")

    def path_in(key: str) -> str:
        path = os.path.join(start.environment.get("PWD", ""), settings[key]) if settings.get(key) else ""
        return os.path.normpath(path) if path.startswith("/") else ""

    members, unread = dynamic_file(NO_PROCESS, path_in("dynamicConfigFile"), owner)
    data = path_in("dataDir")
    if not user and data and os.path.exists(data + "/version-2"):
        user = user_name_of(os.stat(data + "/version-2").st_uid)
    beside = os.path.dirname(os.path.dirname(zoo_cfg)) + "/lib/*"
    classpath = classpath_entries(":".join(start.classpath) if unit else beside, "/")
    answer = {
        "pid": NO_PROCESS,
        "ports": None,
        "user": user,
        "contained": False,
        "problem": problem or unread,
        "data_dir": data,
        "data_log_dir": path_in("dataLogDir"),
        "myid": text_or_empty(data + "/myid", owner).strip()[:20] if data else "",
        "java": java_of_process(NO_PROCESS, words),
        "log_dir": log_dir_by_flags(NO_PROCESS, words),
        "unit": {"name": unit, "own": bool(unit)},
        "script": script_beside(classpath),
    }  # type: dict[str, Any]
    answer.update(describe_software(zoo_cfg, classpath, unit))
    answer.update(describe_settings(words, text, members))
    answer.update(describe_flags(NO_PROCESS, words, settings, owner))
    return answer


def describe_software(zoo_cfg: str, classpath: "list[str]", own_unit: str) -> "dict[str, Any]":
    """The fields that an adoption changes behind the command line: it moves zoo.cfg, and shows the unit other jars."""
    install_dir = install_dir_of_unit(own_unit) if own_unit else ""
    if own_unit and zoo_cfg.endswith(".config/zoo.cfg"):
        zoo_cfg = former_place(zoo_cfg, classpath, text_of_unit(own_unit))
    return {
        "zoo_cfg": zoo_cfg,
        "classpath": ":".join(classpath),
        "release": release_started_by(own_unit, install_dir) or release_of_jars(classpath),
        "install_dir": install_dir,
    }


def describe_settings(words: "list[bytes]", zoo_cfg: "str | None", members: "str | None") -> "dict[str, Any]":
    """What the command line and the texts of these two files say, whether the server has a container or not."""
    return {
        "text": encoded_text(zoo_cfg),
        "members": encoded_text(members),
        "managed": manager_comment(zoo_cfg or ""),
        "flags": public_flags([os.fsdecode(word) for word in words[1:]]),
        "super_digest": any(b"superDigest" in word for word in words),
        "heap": last_option_value(words, b"-Xmx").decode("utf-8", "replace"),
    }


def manager_comment(zoo_cfg: str) -> str:
    """The comment which says that another program manages the file; empty if there is none."""
    comment = next((found.strip() for found in WRITTEN_BY.findall(zoo_cfg)), "")
    return masked_from(comment, hidden_in_comment(comment))[:100]


def locate_zoo_cfg(pid: int, argument: bytes) -> "tuple[str, bool]":
    """The full path of a server's configuration file, and whether the server has another root folder, as in a container."""
    path = os.path.normpath(full_path(pid, argument)).decode("utf-8", "surrogateescape")
    if "/current/" in path:
        # this link leads elsewhere after an upgrade
        path = real_path_of_argument(pid, argument) or path
    try:
        there = os.stat(proc_path(pid, "root" + path))
    except OSError:
        # another user's process, or `..` after a link
        if not os.path.exists(path):
            path = real_path_of_argument(pid, argument) or path
        return path, False
    try:
        return path, not os.path.samestat(there, os.stat(path))
    except OSError:
        return path, True


def real_path_of_argument(pid: int, argument: bytes) -> str:
    """The same path with its links followed; empty if there is no such file."""
    try:
        path = os.path.realpath(os.path.join(os.fsencode(working_folder_of(pid)), argument))
    except OSError:
        path = os.path.realpath(argument)
    return path.decode("utf-8", "surrogateescape") if os.path.exists(path) else ""


def path_of_process(pid: int, path: str) -> str:
    """A path in a configuration file as a full path; empty if there is none."""
    if not path:
        return ""
    return os.path.normpath(full_path(pid, path.encode("utf-8", "surrogateescape"))).decode("utf-8", "surrogateescape")


def content(path: str, owner: "os.stat_result") -> "tuple[str | None, str]":
    """The text of a file as Java reads it (Latin-1), or None and the reason."""
    try:
        if not may_read(path, owner):
            return None, "%s: the server's own user may not read it" % path
        with open_file(path) as file:
            data = file.read(MOST + 1)
    except (OSError, ValueError) as error:
        return None, "%s: %s" % (path, getattr(error, "strerror", None) or error)
    if len(data) > MOST:
        return None, "%s: too large: more than %d MB" % (path, MOST // 1000000)
    return data.decode("latin-1"), ""


def text_or_empty(path: str, owner: "os.stat_result") -> str:
    text, _ = content(path, owner)
    return text or ""


def last_option_value(words: "list[bytes]", prefix: bytes) -> bytes:
    """What follows `prefix` in the last word that begins with it; empty if there is none."""
    for word in reversed(words):
        if word.startswith(prefix):
            return word[len(prefix) :]
    return b""


def dynamic_file(pid: int, path: str, owner: "os.stat_result") -> "tuple[str | None, str]":
    return content(path_of_process(pid, path), owner) if path else (None, "")


def encoded_text(text: "str | None") -> "str | None":
    return None if text is None else base64.b64encode(text.encode("latin-1", "replace")).decode("ascii")


def java_of_process(pid: int, words: "list[bytes]") -> "dict[str, Any]":
    """`path`: the Java that runs the server; `usual`: whether `java` starts the same one here."""
    typed = words[0].decode("utf-8", "surrogateescape") if words else ""
    try:
        real = executable_of(pid).replace(" (deleted)", "")
    except OSError:
        real = os.path.realpath(typed) if typed.startswith("/") else ""
    usual = find_java("java")
    # the path on the command line often is a link that outlives an update of Java
    is_updated = not os.path.exists(real)
    named = [typed] if typed.startswith("/") and (is_updated or os.path.realpath(typed) == real) else []
    paths = [*named, real, *links_to_java(real)]
    path = next((path for path in paths if os.path.exists(path) and not OF_ONE_PACKAGE.search(path)), "")
    is_usual = not path or (usual is not None and os.path.realpath(usual) == os.path.realpath(path))
    return {"path": path, "usual": is_usual}


def links_to_java(real: str) -> "list[str]":
    """The paths by the links beside its folder. The longest is first: `jre-11` keeps the release of Java, unlike `jre`."""
    above = os.path.dirname(OF_ONE_PACKAGE.split(real)[0])
    paths = glob.glob(glob.escape(above) + "/*/bin/java")
    return sorted((path for path in paths if os.path.realpath(path) == real), key=len, reverse=True)


def listening_ports(pid: int) -> "list[tuple[str, int]] | None":
    """(address, port) of each TCP socket on which the process listens. None if another user's sockets cannot be seen.

    The ports of a container's own network are not this host's.
    """
    links = open_by(pid)
    try:
        if not shares_with_us(pid, "ns/net"):
            return []
    except PermissionError:
        return None
    except OSError:
        # it has ended
        return []
    if links is None:
        return None
    endpoints = {split_endpoint(row[LOCAL]) for row in listening_rows(pid) if "socket:[%s]" % row[INODE] in links}
    return sorted({(readable(address), port) for address, port in endpoints})


def describe_log(pid: int, words: "list[bytes]", unit: str, owner: "os.stat_result") -> "dict[str, Any]":
    """The fields about the log: by the server's open files, otherwise by its flags and the journal."""
    logs = sorted(link for link in open_by(pid) or () if link.startswith("/") and LOGS.fullmatch(link))
    folder = log_dir_by_flags(pid, words)
    real = os.path.dirname(logs[0]) if logs else folder
    # the path in a flag often has a link that outlives an upgrade
    if logs and os.path.realpath(folder or "/") != real:
        folder = real
    in_files = levels_in("\n".join(end_of(path, owner) for path in logs))
    levels = in_files or levels_in(read_journal(unit, ANY_AGE_S))
    return {"log_dir": folder, "real_log_dir": real, "logs_info": "INFO" in levels, "logs_to_file": bool(in_files)}


def end_of(path: str, owner: "os.stat_result") -> str:
    with contextlib.suppress(OSError, ValueError), open_file(path) as file:
        file.seek(max(0, file.seek(0, os.SEEK_END) - TAIL))
        return file.read(TAIL).decode("latin-1") if may_read(path, owner) else ""
    return ""


def levels_in(log: str) -> "set[str]":
    return {entry.group(1) for entry in map(ENTRY.match, log.splitlines()) if entry}


def log_dir_by_flags(pid: int, words: "list[bytes]") -> str:
    for word in words:
        name, _, value = word.partition(b"=")
        if name in (b"-Dzookeeper.log.dir", b"-Dzkprov.log.dir", b"-Dkafka.logs.dir") and value:
            folder = path_of_process(pid, value.decode("utf-8", "surrogateescape"))
            return folder if os.path.isdir(folder) else ""
    return ""


def start_script(
    pid: int, words: "list[bytes]", classpath: "list[str]", data: str, owner: "os.stat_result"
) -> "dict[str, Any]":
    """How `zkServer.sh` starts the server again. No secret leaves the host. See `zkprov.model.host.server_setup.ServerSetup`."""
    script = script_beside(classpath)
    if not script:
        return {"script": "", "pid_file": "", "variables": {}, "secret_variables": []}
    home = os.path.dirname(os.path.dirname(script))
    config_dir = script_config_dir(classpath) or home + "/conf"
    sourced = "\n".join(text_or_empty(config_dir + "/" + name, owner) for name in SOURCED_FILES)
    environment = variables_of_process(pid)
    variables = callers_variables(environment, sourced)
    if config_dir != home + "/conf":
        variables["ZOOCFGDIR"] = config_dir
    logs = log_dir_by_flags(pid, words)
    if logs not in ("", home + "/logs") and not sets_variable(sourced, "ZOO_LOG_DIR"):
        variables["ZOO_LOG_DIR"] = logs
    pid_file = path_of_process(pid, environment.get("ZOOPIDFILE", "")) or data + "/zookeeper_server.pid"
    has_pid = text_or_empty(pid_file, owner).strip() == str(pid)
    secret = sorted(name for name, value in variables.items() if not is_public_variable(name, value))
    return {
        "script": script,
        "pid_file": pid_file if has_pid else "",
        "variables": {name: value for name, value in variables.items() if name not in secret},
        "secret_variables": secret,
    }


def describe_flags(
    pid: int, words: "list[bytes]", settings: "dict[str, str]", owner: "os.stat_result"
) -> "dict[str, Any]":
    """The fields about flags and logins of `zkprov.model.host.server_setup.ServerSetup`. No password leaves the host."""
    flags = [flag for word in words for flag in flags_in_word(pid, word, owner) if flag.startswith("-")]
    options = [public_flag(os.fsencode(flag).decode("utf-8", "replace")) for flag in flags]
    login_flags = [flag for flag in flags if is_login_flag(flag)]
    path = path_of_process(pid, jaas_path(login_flags))
    try:
        sections = parse_jaas(text_or_empty(path, owner)) if path else {}
    except JaasSyntaxError:
        sections = {}
    learner = sections.get(settings.get("quorum.auth.learner.saslLoginContext", QUORUM_LEARNER), [])
    users = [options.get("username", "") for _, _, options in learner]
    for_clients = sections.get(settings.get("sasl.serverconfig", SERVER), [])
    principals = [options.get("principal", "") for options in kerberos_options(for_clients)]
    return {
        "quorum_user": users[0] if users else "",
        "kerberos": any(map(kerberos_options, sections.values())),
        "principal": principals[0] if principals else "",
        "login_flags": [public_flag(flag) for flag in login_flags],
        "options": options,
        "suitable": suitable(options),
    }


def flags_in_word(pid: int, word: bytes, owner: "os.stat_result") -> "list[str]":
    """A word of a command line, or the flags in the file that it names with `@`."""
    text = word.decode("utf-8", "surrogateescape")
    if not text.startswith("@"):
        return [text]
    try:
        return shlex.split(text_or_empty(path_of_process(pid, text[1:]), owner), comments=True)
    except ValueError:
        return []
