"""Decides which user runs a command that starts, stops or checks a server (`zkprov_start_command` and its like).

Root runs `systemctl`, `supervisorctl`, `docker` and its own scripts. ZooKeeper's start scripts, and programs that the
server's user can change, run as the server's user. Like `safe_files.py`, it imports little.
"""

import os
import pwd
import stat

from ..files.safe_files import Refused, allows, entries, is_folder, status_of, user_groups
from ..files.vote_barrier import without_barrier
from .server_owner import statuses_along, uid_of, user_name

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, Iterator, List, Optional, Sequence, Set, Tuple


SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
INTERPRETERS = ("sh", "bash", "dash", "ksh", "zsh", ".", "source", "python", "python3", "perl")
LAUNCHERS = ("env", "nohup", "setsid", "nice", "ionice", "taskset", "numactl", "timeout", "flock", "sudo", "exec")
"""Programs that run a later word of their command line."""
SEPARATORS = (";", "&&", "||", "|", "&", "(", ")", "{", "!", "if", "then", "else", "do")
START_SCRIPTS = ("zkServer.sh", "zookeeper-server-start", "zookeeper-server-stop")
"""How the names of scripts begin that run the server as their caller. They need no root."""
FILES_OF_SCRIPT = ("zkEnv.sh", "../libexec/zkEnv.sh", "../lib", "../libs")
FILES_OF_CONFIG = ("java.env", "zookeeper-env.sh")
KEPT_VARIABLES = ("PATH", "LANG", "LC_", "TZ", "JAVA", "JVM", "SERVER_JVM", "JMX", "ZOO", "ZK_", "KAFKA_")
"""How the names of variables begin that the server's user gets from root."""


class ServerFiles:
    """What the inventory says about a server. zoo.cfg is not asked for the folders, because the server can change it."""

    def __init__(self, zoo_cfg: str, user: str, data_folders: "Sequence[str]") -> None:
        self.zoo_cfg = zoo_cfg
        self.user = user
        self.data_folders = [folder for folder in data_folders if folder]


def as_right_user(words: "List[str]", server: ServerFiles) -> "List[str]":
    """The command, after `runuser` if root must not run it. Raises `Refused` if no user may run it."""
    if words[:2] == ["runuser", "-u"] and words[3:4] == ["--"]:
        if uid_of(words[2]) != os.geteuid():
            return [program_on_host("runuser") or "runuser", *words[1:]]
        # only root may use runuser
        words = words[4:]
    if os.geteuid() != 0:
        return words

    programs = list(programs_of(words))
    scripts = [path for path in programs if starts_server(path, words)]
    files = programs + [file for script in scripts for file in files_of_script(script, server)]
    changeable = first_changeable(files, possible_users(server))
    if not scripts and not changeable:
        return words

    user = last_user(server)
    if user != "root":
        runuser = program_on_host("runuser")
        if not runuser:
            raise Refused("it must run as %s, but there is no runuser" % user, "install util-linux", programs[-1])
        return [runuser, "-u", user, "--", *words]

    if changeable:
        path, writer = changeable
        remedy = (
            f"stop the server manually, give its data and logs to {writer} (chown -R), and start it as {writer}"
            "; or let only root change that file"
        )
        raise Refused("the server runs as root, but %s can change this file" % writer, remedy, path)
    return words


def starts_server(program: str, words: "List[str]") -> bool:
    """Whether a program of this command runs the server as its caller."""
    names = [os.path.basename(path) for path in (program, os.path.realpath(program))]
    if "java" in names:
        return any("QuorumPeerMain" in word for word in words)
    return any(name.startswith(START_SCRIPTS) for name in names)


def leaves_root(words: "List[str]") -> bool:
    """Whether a command from `as_right_user` runs as another user."""
    return os.path.basename(words[0]) == "runuser"


def without_roots_variables(environment: "Dict[str, str]") -> "Dict[str, str]":
    """The server's user can read the environment of its processes, and root's may have secrets."""
    return {name: value for name, value in environment.items() if name.startswith(KEPT_VARIABLES)}


def programs_of(words: "List[str]", folder: str = "") -> "Iterator[str]":
    """The files that a command runs as its caller, as far as its words show them. `folder`: where it runs."""
    # skips assignments of variables
    while words and "=" in words[0].partition("/")[0]:
        words = words[1:]
    if not words:
        return
    name = os.path.basename(words[0])
    rest = words[1:]
    program = program_on_host(words[0], folder)
    if program:
        yield program
    if name in INTERPRETERS:
        yield from programs_of_shell(rest, folder)
    elif name in LAUNCHERS and not (name == "sudo" and names_other_user(rest)):
        yield from programs_of(launched_command(rest, folder), folder)


def launched_command(arguments: "List[str]", folder: str) -> "List[str]":
    """The arguments of a launcher, from the first one that names a program."""
    for at, word in enumerate(arguments):
        if program_on_host(word, folder):
            return arguments[at:]
    return []


def programs_of_shell(arguments: "List[str]", folder: str) -> "Iterator[str]":
    options = [word for word in arguments if word.startswith("-")]
    operand = next((word for word in arguments if word not in options), "")
    has_option_c = any("c" in option for option in options if not option.startswith("--"))
    if not has_option_c:
        script = os.path.join(folder, operand)
        if os.path.isfile(script):
            yield os.path.abspath(script)
        return
    for words in simple_commands(operand):
        if words[:1] == ["cd"]:
            folder = os.path.join(folder, words[-1])
        yield from programs_of(words, folder)


def simple_commands(script: str) -> "List[List[str]]":
    """The words of each command in a line for a shell."""
    import shlex

    lexer = shlex.shlex(script, posix=True, punctuation_chars=True)
    lexer.wordchars += ":,@+%$"
    commands = [[]]  # type: List[List[str]]
    try:
        for word in lexer:
            if word in SEPARATORS:
                commands.append([])
            else:
                commands[-1].append(word)
    except ValueError:
        # a quote is not closed; the shell reports that
        pass
    return commands


def names_other_user(options: "List[str]") -> bool:
    """Whether these arguments of sudo name another user than root."""
    for at, word in enumerate(options[:-1]):
        if not word.startswith("-"):
            break
        if word.startswith("--user="):
            return word != "--user=root"
        if word == "--user" or (word.endswith("u") and not word.startswith("--")):
            return options[at + 1] != "root"
    return False


def program_on_host(word: str, folder: str = "") -> str:
    """The full path of the executable file that a word names; empty if there is none."""
    search_path = os.environ.get("PATH", "") + ":" + SYSTEM_PATH
    candidates = [folder] if "/" in word else search_path.split(":")
    for candidate in candidates:
        path = os.path.abspath(os.path.join(candidate, word))
        if os.path.isfile(path) and os.access(path, os.X_OK):
            return path
    return ""


def files_of_script(script: str, server: ServerFiles) -> "List[str]":
    """The files that decide what a start script runs. They need not exist."""
    folder = os.path.dirname(os.path.realpath(script))
    config_dirs = (os.path.join(folder, "../conf"), os.path.dirname(server.zoo_cfg))
    files = [os.path.join(folder, name) for name in FILES_OF_SCRIPT]
    files += [os.path.join(config, name) for config in config_dirs for name in FILES_OF_CONFIG]
    return [*files, server.zoo_cfg]


def first_changeable(files: "List[str]", users: "Set[int]") -> "Optional[Tuple[str, str]]":
    """A file that one of these users can change, replace or create, and the name of that user."""
    for uid in sorted(users):
        groups = user_groups(uid)
        for path in files:
            if any(may_change(status, uid, groups) for status in statuses_along(path)):
                return os.path.normpath(path), pwd.getpwuid(uid).pw_name
    return None


def may_change(status: os.stat_result, uid: int, groups: "List[int]") -> bool:
    if status.st_uid == uid:
        return True
    # the mode of a link means nothing, and in a folder such as /tmp only the owner of a file can replace it
    if stat.S_ISLNK(status.st_mode) or status.st_mode & stat.S_ISVTX:
        return False
    return allows(status, uid, groups, os.W_OK)


def possible_users(server: ServerFiles) -> "Set[int]":
    """The users besides root that may be the server's: the one in the inventory, and owners of its data folders."""
    owners = {status.st_uid for folder in server.data_folders for status in statuses_along(folder + "/version-2")}
    return {uid for uid in (uid_of(server.user), *owners) if uid and user_name(uid)}


def last_user(server: ServerFiles) -> str:
    """The user that the server runs as, or ran as last: the owner of its newest data file. Otherwise, of its folder."""
    files = [status for folder in server.data_folders for status in data_files(folder + "/version-2")]
    if files:
        newest = max(files, key=lambda status: status.st_mtime)
        return user_name(newest.st_uid) or "root"

    owners = [status_of(folder).st_uid for folder in server.data_folders if is_folder(folder)]
    for uid in (*owners, uid_of(server.user)):
        if uid and user_name(uid):
            return user_name(uid)
    return "root"


def data_files(folder: str) -> "Iterator[os.stat_result]":
    """The status of each file there that only a server writes.

    Raises `Refused` for a link of the server's user, who could otherwise choose the user of its scripts.
    """
    for name in without_barrier(folder, entries(folder)):
        if name.startswith(("log.", "snapshot.", "currentEpoch")):
            try:
                yield status_of(os.path.join(folder, name), follow=False)
            except FileNotFoundError:
                # the server has just purged it
                continue
