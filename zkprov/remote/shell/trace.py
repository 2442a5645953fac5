"""Follows a start command through its shell scripts to the Java command that starts ZooKeeper. It reads them and runs nothing.

Where a condition depends on a program, both branches are followed, and a variable on which they disagree is `UNKNOWN`.
ZooKeeper's user may have written the scripts, so the result must not be trusted as root.
"""

import fnmatch
import os
import re
from itertools import takewhile

from ..files.safe_files import Refused, is_public, is_trusted, may_read, open_file
from .syntax import NO_COMMAND, ScriptTooHard, parse_script
from .words import UNKNOWN, Scope, file_test, matching_files, negated

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Tuple

    Node = Tuple[Any, ...]
    JavaCall = Tuple[List[str], Dict[str, str]]


SERVER_CLASS = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
MOST_STEPS = 20_000
LARGEST_SCRIPT = 200_000
ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)(\+?)=(.*)", re.DOTALL)
SHEBANG = re.compile(r"#!.*\b(ba|da|k|z)?sh\b")
SHELLS = ("sh", "bash", "dash", "ksh", "zsh")
CHANGE_USER = ("su", "runuser", "sudo", "daemon")
NAME_USER = ("setpriv", "gosu", "chpst", "setuidgid", "daemonize", "start-stop-daemon", *CHANGE_USER)
USER_WORDS = "the user's words"
"""In the environment of a call: the plain arguments of the last program that may have changed the user. No script can set it."""
WRAPPERS = (
    "exec",
    "nohup",
    "env",
    "setsid",
    "nice",
    "ionice",
    "numactl",
    "taskset",
    "chrt",
    "stdbuf",
    "timeout",
    "flock",
    "authbind",
    "systemd-cat",
    *NAME_USER,
)
INIT_LIBRARIES = ("/lsb/init-functions", "/init/vars.sh", "/init.d/functions", "/rc.status")
"""Files that init scripts source. They do not choose Java or jars."""
CHOOSE_JAVA = ("JAVA_HOME", "PATH")


def script_text(path: str) -> "Optional[str]":
    """The text of a small file; None if it cannot be read."""
    try:
        try:
            file = open_file(path)
        except Refused:
            target = os.path.realpath(path)
            if not is_public(os.fsencode(target)):
                return None
            file = open_file(target)
        with file:
            content = file.read(LARGEST_SCRIPT + 1)
    except (OSError, ValueError):
        return None
    return content.decode("utf-8", "replace") if len(content) <= LARGEST_SCRIPT else None


def find_program(name: str, environment: "Dict[str, str]") -> str:
    """The path of the program that a shell would run; empty if PATH has none; `UNKNOWN` if that cannot be determined."""
    if "/" in name or UNKNOWN in name:
        path = os.path.join(environment.get("PWD", UNKNOWN), name)
        return UNKNOWN if UNKNOWN in path or "*" in path else path
    for folder in environment.get("PATH", UNKNOWN).split(":"):
        path = os.path.join(environment.get("PWD", UNKNOWN), folder, name)
        is_executable = file_test("-x", path)
        if is_executable is not False:
            return path if is_executable else UNKNOWN
    return ""


def merged_value(one: "Optional[str]", other: "Optional[str]") -> str:
    """A variable after two branches that disagree. A classpath that one branch makes longer counts with all its entries."""
    shorter, longer = sorted((one or "", other or ""), key=len)
    extends = longer.startswith(shorter + ":") or longer.endswith(":" + shorter)
    is_classpath = ".jar" in longer or "*" in longer
    return longer if shorter == longer or (extends and is_classpath) else UNKNOWN


def leaves_early(node: "Any") -> bool:
    """Whether `break` or `continue` is in the body of a loop. Then it is unknown which of its assignments count."""
    if isinstance(node, str):
        return node in ("break", "continue")
    return isinstance(node, (list, tuple)) and any(map(leaves_early, node))


def forget_java(scope: "Scope") -> None:
    """For a file that cannot be followed, such as the profile of a login shell. It may choose another Java."""
    scope.values.update(dict.fromkeys(CHOOSE_JAVA, UNKNOWN))
    scope.exported.update(CHOOSE_JAVA)


class ShellTrace:
    """`calls`: the words and the environment of each Java command with the server's class that may be reached."""

    def __init__(self) -> None:
        self.calls = []  # type: List[JavaCall]
        self.functions = {}  # type: Dict[str, Node]
        self.steps = 0
        self.authors = []  # type: List[os.stat_result]

    def read_script(self, path: str) -> "Optional[str]":
        """Like `script_text`. What a script gives Java reaches the trial, so it gets no file that its owner may not read."""
        try:
            if not all(may_read(path, author) for author in self.authors):
                return None
            status = os.stat(path)
        except (OSError, ValueError):
            return None
        self.authors += [] if is_trusted(status) else [status]
        return script_text(path)

    def follow(self, node: "Node", scope: "Scope") -> "Optional[bool]":
        """Applies a node to `scope`. Returns whether it succeeds; None if unknown."""
        self.steps += 1
        if self.steps > MOST_STEPS:
            raise ScriptTooHard("the script is too long")
        return getattr(self, "on_" + node[0])(scope, *node[1:])  # type: ignore[no-any-return]

    def follow_any(self, nodes: "List[Node]", scope: "Scope") -> None:
        """Follows branches of which one is taken."""
        branches = [scope.copy() for _ in nodes]
        for node, branch in zip(nodes, branches):
            self.follow(node, branch)
        continuing = [branch for branch in branches if not branch.ended] or branches
        scope.values = continuing[0].values
        scope.ended = continuing[0].ended
        for branch in continuing:
            scope.exported |= branch.exported
            differing = {name for name, _ in scope.values.items() ^ branch.values.items()}
            for name in differing:
                scope.values[name] = merged_value(scope.values.get(name), branch.values.get(name))

    def on_list(self, scope: "Scope", nodes: "List[Node]") -> "Optional[bool]":
        result = True  # type: Optional[bool]
        for node in nodes:
            # An `exit` before the start is passed, because the rest of the script tells which file it missed.
            if scope.ended == "return" or (scope.ended and self.calls):
                break
            result = self.follow(node, scope)
        return result

    def on_subshell(self, scope: "Scope", node: "Node") -> None:
        self.follow(node, scope.copy())

    def on_not(self, scope: "Scope", node: "Node") -> "Optional[bool]":
        return negated(self.follow(node, scope))

    def on_and(self, scope: "Scope", first: "Node", second: "Node", decisive: bool = False) -> "Optional[bool]":
        result = self.follow(first, scope)
        if result is None:
            self.follow_any([second, NO_COMMAND], scope)
            return None
        return result if result is decisive else self.follow(second, scope)

    def on_or(self, scope: "Scope", first: "Node", second: "Node") -> "Optional[bool]":
        return self.on_and(scope, first, second, decisive=True)

    def on_if(self, scope: "Scope", test: "Node", then: "Node", other: "Node") -> None:
        result = self.follow(test, scope)
        if result is None:
            self.follow_any([then, other], scope)
        else:
            self.follow(then if result else other, scope)

    def on_while(self, scope: "Scope", body: "Node") -> None:
        self.follow_any([body, NO_COMMAND], scope)

    def on_for(self, scope: "Scope", name: str, words: "List[str]", body: "Node") -> None:
        before = dict(scope.values)
        for field in scope.fields(words):
            files = matching_files(scope.path(field))
            # a pattern for jars stays one entry of the classpath
            of_jars = any(file.endswith(".jar") for file in files)
            values = files if files and not of_jars else [field]
            for value in values:
                scope.values[name] = value
                self.follow(body, scope)
        if leaves_early(body):
            for changed in {key for key, _ in scope.values.items() - before.items()}:
                scope.values[changed] = merged_value(before.get(changed), scope.values[changed])

    def on_case(self, scope: "Scope", word: str, cases: "List[Tuple[List[str], Node]]") -> None:
        subject = scope.expand(word)
        if UNKNOWN in subject:
            self.follow_any([body for _, body in cases] + [NO_COMMAND], scope)
            return
        for patterns, body in cases:
            if any(fnmatch.fnmatchcase(subject, scope.expand(pattern)) for pattern in patterns):
                self.follow(body, scope)
                return

    def on_function(self, _scope: "Scope", name: str, body: "Node") -> None:
        self.functions[name] = body

    def on_command(self, scope: "Scope", words: "List[str]") -> "Optional[bool]":
        if words[:1] == ["[["]:
            return scope.test([scope.expand(word) for word in words[1:]])
        if words[:1] in (["export"], ["local"], ["readonly"], ["declare"], ["typeset"]):
            self.assign(scope, words[1:], export=words[0] == "export" or "-x" in words)
            return True
        assignments = list(takewhile(ASSIGNMENT.match, words))
        fields = scope.fields(words[len(assignments) :])
        if not fields:
            self.assign(scope, assignments, export=False)
            return None
        if assignments:
            scope = scope.copy()
            self.assign(scope, assignments, export=True)
        return self.run(scope, fields)

    def assign(self, scope: "Scope", words: "List[str]", export: bool) -> None:
        for word in words:
            assignment = ASSIGNMENT.match(word) or ASSIGNMENT.match(scope.expand(word))
            name = assignment.group(1) if assignment else word
            if not assignment and UNKNOWN in scope.expand(word):
                forget_java(scope)
            if assignment:
                before = scope.values.get(name, "") if assignment.group(2) else ""
                scope.values[name] = before + scope.assigned(assignment.group(3))
            if export:
                scope.exported.add(name)

    def run(self, scope: "Scope", fields: "List[str]") -> "Optional[bool]":
        name = fields[0]
        arguments = fields[1:]
        if name in ("[", "test"):
            return scope.test(arguments[:-1] if name == "[" else arguments)
        if name in ("true", ":", "false"):
            return name != "false"
        if name == "ls" and len(arguments) == 1:
            return file_test("-e", scope.path(arguments[0]))
        if name in ("type", "which", "command") and arguments[-1:] == ["java"]:
            # the script continues to its Java command, and the caller looks for that program
            return True
        self.apply_command(scope, fields)
        return None

    def apply_command(self, scope: "Scope", fields: "List[str]") -> None:
        """Follows a command whose success is unknown."""
        name = fields[0]
        arguments = fields[1:]
        if name in (".", "source") and not arguments:
            # it reads the output of a program
            forget_java(scope)
        elif name in (".", "source"):
            self.source(scope, scope.path(arguments[0]))
        elif name in self.functions:
            self.call_function(scope, fields)
        elif name == "eval":
            if any(UNKNOWN in word for word in arguments):
                forget_java(scope)
            self.follow(parse_script(" ".join(arguments)), scope)
        elif not apply_builtin(scope, name, arguments):
            self.launch(scope.copy(), fields)
            if name == "exec" and arguments:
                scope.ended = "exit"

    def call_function(self, scope: "Scope", fields: "List[str]") -> None:
        outer = scope.arguments
        scope.arguments = outer[:1] + fields[1:]
        self.follow(self.functions[fields[0]], scope)
        scope.arguments = outer
        if scope.ended == "return":
            scope.ended = ""

    def source(self, scope: "Scope", path: str) -> None:
        if path.endswith(INIT_LIBRARIES) or file_test("-e", path) is False:
            return
        text = self.read_script(path)
        if text is None:
            forget_java(scope)
            return
        outer = scope.values.get("BASH_SOURCE", "")
        scope.values["BASH_SOURCE"] = path
        self.follow(parse_script(text), scope)
        scope.values["BASH_SOURCE"] = outer
        if scope.ended == "return":
            scope.ended = ""

    def launch(self, scope: "Scope", fields: "List[str]") -> None:
        """Follows a program: Java, a shell script, or a program that starts one of them."""
        name = os.path.basename(fields[0])
        if name in SHELLS:
            self.launch_shell(scope, fields[1:])
        elif name in WRAPPERS:
            self.launch_wrapped(scope, name, fields[1:])
        elif name != "java" and self.is_start_script(scope, fields[0]):
            self.run_script(scope, find_program(fields[0], scope.values), fields[1:])
        elif SERVER_CLASS in fields and (name == "java" or UNKNOWN in name):
            environment = scope.environment()
            environment.update({key: scope.values.get(key, UNKNOWN) for key in ("PATH", "PWD")})
            self.calls.append((fields, environment))

    def is_start_script(self, scope: "Scope", word: str) -> bool:
        # programs such as `egrep` are shell scripts too
        if "/" not in word and not re.search(r"zk|zoo|kafka", word):
            return False
        return bool(SHEBANG.match(script_text(find_program(word, scope.values)) or ""))

    def run_script(self, scope: "Scope", path: str, arguments: "List[str]") -> None:
        self.run_text(scope, self.read_script(path) or "", [path, *arguments])

    def run_text(self, scope: "Scope", text: str, arguments: "List[str]") -> None:
        inner = Scope(scope.environment(), arguments, scope.output_of)
        inner.values["BASH_SOURCE"] = arguments[0]
        self.follow(parse_script(text), inner)

    def launch_shell(self, scope: "Scope", arguments: "List[str]") -> None:
        options = list(takewhile(lambda word: word.startswith("-"), arguments))
        letters = "".join(word for word in options if not word.startswith("--"))
        if "l" in letters or "--login" in options:
            forget_java(scope)
        rest = arguments[len(options) :]
        if rest and "c" in letters:
            self.run_text(scope, rest[0], rest[1:] or ["sh"])
        elif rest:
            self.run_script(scope, scope.path(rest[0]), rest[1:])

    def launch_wrapped(self, scope: "Scope", wrapper: str, arguments: "List[str]") -> None:
        # `runuser -u` keeps the variables, and starts no shell
        if wrapper in CHANGE_USER and (wrapper, arguments[:1]) != ("runuser", ["-u"]):
            forget_java(scope)
        if wrapper in NAME_USER:
            scope.values[USER_WORDS] = " ".join(words_for_user(wrapper, arguments))
            scope.exported.add(USER_WORDS)
        if wrapper == "start-stop-daemon":
            arguments = command_of_daemon(arguments)
        for at, word in enumerate(arguments):
            assignment = ASSIGNMENT.match(word)
            is_option_value = at > 0 and arguments[at - 1] in ("-s", "--shell")
            if wrapper in CHANGE_USER and " " in word and not word.startswith("-"):
                self.run_text(scope, word, ["sh"])
                return
            if assignment:
                scope.values[assignment.group(1)] = assignment.group(3)
                scope.exported.add(assignment.group(1))
            elif not is_option_value and self.may_start_java(scope, word):
                self.launch(scope, arguments[at:])
                return

    def may_start_java(self, scope: "Scope", word: str) -> bool:
        name = os.path.basename(word)
        return name in ("java", UNKNOWN, *SHELLS, *WRAPPERS) or self.is_start_script(scope, word)


def apply_builtin(scope: "Scope", name: str, arguments: "List[str]") -> bool:
    """Applies a command that changes the shell itself. Returns whether `name` is one."""
    if name in ("exit", "return"):
        scope.ended = name
    elif name == "shift":
        count = int(arguments[0]) if arguments and arguments[0].isdecimal() else 1
        scope.arguments = scope.arguments[:1] + scope.arguments[1 + count :]
    elif name == "cd":
        folder = scope.path(arguments[-1]) if arguments else UNKNOWN
        scope.values["PWD"] = real_or_unknown(folder) if "-P" in arguments else os.path.normpath(folder)
    elif name == "unset":
        scope.values = {key: value for key, value in scope.values.items() if key not in arguments}
    elif name == "read":
        scope.values.update(dict.fromkeys(arguments, UNKNOWN))
    elif name == "set":
        scope.exports_all |= any(re.fullmatch(r"-(?=\w*a)\w+|allexport", word) for word in arguments)
    else:
        return False
    return True


def words_for_user(wrapper: str, arguments: "List[str]") -> "List[str]":
    """The arguments that may name the new user."""
    words = [part for word in arguments for part in (word.split("=", 1) if word.startswith("--") else [word])]
    if wrapper == "start-stop-daemon":
        # its --user and --name only select processes
        words = [word for before, word in zip(["", *words], words) if before in ("-c", "--chuid")]
    return [word for word in words if re.fullmatch(r"\w[\w.:-]*", word)]


def command_of_daemon(arguments: "List[str]") -> "List[str]":
    """The command that `start-stop-daemon` starts with these arguments."""
    end = arguments.index("--") if "--" in arguments else len(arguments)
    options = [part for word in arguments[:end] for part in word.split("=", 1)]
    for option in ("--startas", "-a", "--exec", "-x"):
        if option in options[:-1]:
            return [options[options.index(option) + 1], *arguments[end + 1 :]]
    return []


def real_or_unknown(path: str) -> str:
    return UNKNOWN if UNKNOWN in path else os.path.realpath(path)


def output_of(text: str, outer: "Scope") -> str:
    """The value of `$(text)`, for the few commands with which scripts find their own folder and Java."""
    scope = outer.copy()
    nodes = list(parse_script(text)[1])
    while nodes:
        node = nodes.pop(0)
        if node[0] == "and":
            nodes[:0] = node[1:]
            continue
        fields = scope.fields(node[1]) if node[0] == "command" else []
        if fields[:1] != ["cd"]:
            return printed_by(scope, fields) if fields and not nodes else UNKNOWN
        apply_builtin(scope, "cd", fields[1:])
    return UNKNOWN


def printed_by(scope: "Scope", fields: "List[str]") -> str:
    """The output of a simple command; `UNKNOWN` for all but a few."""
    name = os.path.basename(fields[0])
    last = fields[-1]
    if name == "cygpath":
        # scripts call it only on Windows
        return last
    if UNKNOWN in last:
        return UNKNOWN
    if name in ("which", "command", "type"):
        return find_program(last, scope.values) or last
    if fields == ["uname"]:
        return "Linux"
    return printed_path(scope, name, fields)


def printed_path(scope: "Scope", name: str, fields: "List[str]") -> str:
    """Like `printed_by`, for the commands with which a script finds its own folder."""
    last = fields[-1]
    if name == "pwd":
        folder = scope.values.get("PWD", UNKNOWN)
        return real_or_unknown(folder) if "-P" in fields else folder
    if name == "dirname":
        return os.path.dirname(last) or "."
    if name == "realpath" or (name == "readlink" and fields[1:2] in (["-f"], ["-e"], ["-m"])):
        return real_or_unknown(scope.path(last))
    return UNKNOWN


def java_calls(command: "List[str]", environment: "Dict[str, str]") -> "List[JavaCall]":
    """The Java commands with which `command` may start the server; none if that cannot be determined."""
    trace = ShellTrace()
    try:
        trace.launch(Scope(environment, ["sh"], output_of), command)
    except (ScriptTooHard, RecursionError, ValueError):
        return []
    return trace.calls
