"""The Java and the classpath with which a unit or a start command would start the server now. It reads text and runs nothing.

ZooKeeper's user may control the scripts that name them, so the paths must not be trusted as root.
"""

import os
import re

from ..process.java_options import options_in_variable
from ..shell.trace import SERVER_CLASS, find_program, java_calls, script_text
from ..shell.words import UNKNOWN, file_test, matching_files
from .unit_files import logical_lines, service_name, unit_settings

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, Dict, List, Match, Optional, Sequence, Tuple


SYSTEMD_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
UNIT_WORD = re.compile(r"""(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\\.|\S)+""")
UNIT_QUOTE = re.compile(r""""((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|(?:\\.|[^"'\\])+""")
UNIT_ESCAPE = re.compile(rb"\\(?:x([0-9a-fA-F]{2})|([0-3][0-7]{2})|(u[0-9a-fA-F]{4}|U000[0-9a-fA-F]{5})|(.))")
UNIT_LETTERS = dict(zip(b"abfnrtvs\\\"'", b"\a\b\f\n\r\t\v \\\"'"))
NAMES_FILE = re.compile(r"(?:@|-javaagent:|-agentpath:|-Djava\.security\.auth\.login\.config==?)(/[^=]*)")
CREATED_FOLDERS = ("RuntimeDirectory", "StateDirectory", "CacheDirectory", "LogsDirectory")
OPTION_VARIABLES = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
CLASSPATH_FLAGS = ("-cp", "-classpath", "--class-path")


class JavaStart:
    """How the server would be started.

    `java`: the program as the command names it; empty if unknown
    `java_path`: where that program is expected; empty if unknown, or if no folder of PATH has it
    `classpath`: the known entries, absolute, links not resolved, all jars of a folder as `DIR/*`
    `complete`: whether the classpath has no other entries
    `needs`: files without which the start fails, such as the unit's program and Java's agents
    `options`: those of Java, with `UNKNOWN` for what cannot be determined
    `environment`: Java's variables, with the working folder as PWD
    """

    def __init__(
        self, java: str = "", java_path: str = "", classpath: "Sequence[str]" = (), complete: bool = False
    ) -> None:
        self.java = java
        self.java_path = java_path
        self.classpath = list(classpath)
        self.complete = complete
        self.needs = []  # type: List[str]
        self.options = [UNKNOWN]
        self.environment = {}  # type: Dict[str, str]

    @property
    def working_folder(self) -> str:
        folder = self.environment.get("PWD", "/")
        return folder if os.path.isdir(folder) else "/"


def classpath_of_unit(unit: str, without: "Sequence[str]" = ()) -> "List[str]":
    """`JavaStart.classpath` of a unit; empty if unknown. Entries need not exist. `without`: see `unit_settings`."""
    try:
        return start_of_unit(unit, unit_settings(unit, without)).classpath
    except OSError:
        return []


def start_of_unit(
    unit: str, settings: "Dict[str, List[str]]", defaults: "Optional[Dict[str, str]]" = None
) -> JavaStart:
    """`settings`: from `unit_settings`. `defaults`: the variables that systemd gives to all units."""
    if settings.get("RootDirectory") or settings.get("RootImage"):
        return JavaStart()
    environment = environment_of_unit(unit, settings, defaults or {})
    commands = [command_of_line(with_specifiers(line, unit), environment) for line in settings.get("ExecStart", [])]
    calls = [call for command in commands for call in java_calls(command, environment)]
    start = common_start(calls)

    programs = [command[0] for command in commands if command[0] != start.java]
    variables = [with_specifiers(path, unit) for path in settings.get("EnvironmentFile", []) if "*" not in path]
    creates_folders = any(settings.get(key) for key in CREATED_FOLDERS)
    folders = [] if creates_folders else [with_specifiers(path, unit) for path in settings.get("WorkingDirectory", [])]
    # `ExecStartPre` cannot make the files of variables or the working folder, because it needs them too
    start.needs += [path for path in programs + variables + folders[-1:] if path.startswith("/")]
    return start


def start_of_command(command: "List[str]", environment: "Dict[str, str]") -> JavaStart:
    """`environment` has the working folder as PWD."""
    start = common_start(java_calls(command, environment))
    if command[0].startswith("/") and command[0] != start.java:
        start.needs.append(command[0])
    return start


def common_start(calls: "List[Tuple[List[str], Dict[str, str]]]") -> JavaStart:
    """What all Java commands that may be reached have in common."""
    starts = [start_of_call(words, environment) for words, environment in calls]
    if not starts:
        return JavaStart()
    first = starts[0]
    if any((other.java, other.java_path) != (first.java, first.java_path) for other in starts):
        first.java = first.java_path = ""
    if any(other.classpath != first.classpath for other in starts):
        first.classpath = []
        first.complete = False
    if any(other.options != first.options for other in starts):
        first.options = [UNKNOWN]
    first.needs = [path for path in first.needs if all(path in other.needs for other in starts)]
    return first


def start_of_call(words: "List[str]", environment: "Dict[str, str]") -> JavaStart:
    options = words[1 : words.index(SERVER_CLASS)]
    classpath = classpath_of_call(options, environment)
    named = [os.path.join(environment["PWD"], entry) for entry in classpath.split(":") if entry]
    entries = [path for entry in named if UNKNOWN not in entry for path in entries_named_by(entry)]
    # Kafka's scripts add folders of a source tree, whose names have versions
    known_parts = [os.path.dirname(entry.partition(UNKNOWN)[0]) for entry in named if UNKNOWN in entry]
    complete = all(folder and file_test("-e", folder) is False for folder in known_parts)

    start = JavaStart(classpath=list(dict.fromkeys(entries)), complete=complete)
    java_path = find_program(words[0], environment)
    if java_path != UNKNOWN:
        start.java = words[0]
        start.java_path = java_path
    start.needs = files_named_by(options)
    first, second, last = (options_in_variable(environment.get(name, "")) for name in OPTION_VARIABLES)
    start.options = first + second + options + last
    start.environment = {name: value for name, value in environment.items() if UNKNOWN not in value}
    return start


def files_named_by(options: "List[str]") -> "List[str]":
    """The files without which Java or ZooKeeper does not start with these options."""
    return [match.group(1) for match in map(NAMES_FILE.match, options) if match]


def classpath_of_call(options: "List[str]", environment: "Dict[str, str]") -> str:
    """From the last of Java's options that names it, otherwise from the environment."""
    classpath = environment.get("CLASSPATH", UNKNOWN)
    for before, word in zip(["", *options], options):
        if before in CLASSPATH_FLAGS:
            classpath = word
        elif word.startswith(("--class-path=", "-Djava.class.path=")):
            classpath = word.partition("=")[2]
    return classpath


def entries_named_by(entry: str) -> "List[str]":
    """An entry without `..`. A shell's pattern for some jars of a folder gives these jars."""
    folder, name = os.path.split(without_dots(entry))
    if name in ("*", "*.jar"):
        return [os.path.join(folder, "*")]
    path = os.path.join(folder, name)
    return matching_files(path) if "*" in name else [path]


def without_dots(path: str) -> str:
    """The same place without `.` and `..`. A link is resolved only if `..` follows it."""
    place = "/"
    for part in path.split("/"):
        if part == "..":
            place = os.path.dirname(os.path.realpath(place) if os.path.islink(place) else place)
        elif part not in ("", "."):
            place = os.path.join(place, part)
    return place


def decode_escapes(text: str) -> str:
    """Several escapes may be the bytes of one character."""
    return UNIT_ESCAPE.sub(bytes_of_escape, text.encode("utf-8", "replace")).decode("utf-8", "replace")


def bytes_of_escape(match: "Match[bytes]") -> bytes:
    """systemd leaves an unknown escape as it is, and also one for NUL."""
    hexadecimal, octal, code_point, letter = match.groups()
    if code_point:
        number = int(code_point[1:], 16)
        return chr(number).encode("utf-8", "replace") if number else match.group()
    if letter:
        number = UNIT_LETTERS.get(letter[0], 0)
    elif octal:
        number = int(octal, 8)
    else:
        number = int(hexadecimal, 16)
    return bytes([number]) if number else match.group()


def drop_backslashes(text: str) -> str:
    """In the value of a variable, a backslash only protects the next character."""
    return re.sub(r"\\(.)", r"\1", text)


def unit_words(value: str, unescaped: "Callable[[str], str]" = decode_escapes) -> "List[str]":
    """The words of a setting, by the rules of systemd.syntax(7)."""

    def unquoted(word: str) -> str:
        return UNIT_QUOTE.sub(lambda match: unescaped(match.group(match.lastindex or 0)), word)

    return [";" if word == r"\;" else unquoted(word) for word in UNIT_WORD.findall(value)]


def unit_variables(value: str) -> "Dict[str, str]":
    """The variables in the value of `Environment=`."""
    assignments = (word.partition("=") for word in unit_words(value))
    return {name: text for name, _, text in assignments}


def with_specifiers(value: str, unit: str) -> str:
    name = service_name(unit)
    stem = name[: -len(".service")]
    prefix, _, instance = stem.partition("@")
    known = {"%": "%", "n": name, "N": stem, "p": prefix, "i": instance, "t": "/run", "S": "/var/lib", "E": "/etc"}
    return re.sub(r"%([A-Za-z%])", lambda match: known.get(match.group(1), UNKNOWN), value)


def command_of_line(line: str, environment: "Dict[str, str]") -> "List[str]":
    """The program and the arguments of a line of `ExecStart=`."""
    words = unit_words(line) or [""]
    program = words[0].lstrip("@-:+!")
    prefixes = words[0][: len(words[0]) - len(program)]
    arguments = words[2:] if "@" in prefixes else words[1:]
    if ":" in prefixes:
        return [program, *arguments]
    command = [program]
    for word in arguments:
        if re.fullmatch(r"\$\w+", word):
            command += unit_words(environment.get(word[1:], ""), drop_backslashes)
        else:
            command.append(re.sub(r"\$\$|\$\{(\w+)\}", lambda match: variable_of(match.group(1), environment), word))
    return command


def variable_of(name: "Optional[str]", environment: "Dict[str, str]") -> str:
    return "$" if name is None else environment.get(name, "")


def environment_of_unit(unit: str, settings: "Dict[str, List[str]]", defaults: "Dict[str, str]") -> "Dict[str, str]":
    """The variables of the unit's commands, with the working folder as PWD."""

    def values(key: str) -> "List[str]":
        return [with_specifiers(value, unit) for value in settings.get(key, [])]

    environment = {"PATH": SYSTEMD_PATH, "HOME": UNKNOWN, "USER": UNKNOWN, **defaults}
    for value in values("Environment"):
        environment.update(unit_variables(value))
    for value in values("EnvironmentFile"):
        pattern = value.lstrip("-")
        for path in matching_files(pattern) or [pattern]:
            environment.update(variables_in_file(path))
    folders = values("WorkingDirectory")
    folder = folders[-1].lstrip("-") if folders else "/"
    environment["PWD"] = folder if folder.startswith("/") else UNKNOWN
    return environment


def variables_in_file(path: str) -> "Dict[str, str]":
    """The variables of an `EnvironmentFile=`. One that cannot be read may choose Java and the jars."""
    text = script_text(path)
    if text is None:
        if file_test("-e", path) is False:
            return {}
        return dict.fromkeys(("JAVA_HOME", "PATH", "CLASSPATH"), UNKNOWN)

    variables = {}
    lines = "\n".join(logical_lines(text.replace("\\\n", "")))
    for name, value in re.findall(r"""(?m)^(\w+)[ \t]*=[ \t]*("(?:\\.|[^"\\])*"|'[^']*'|.*)""", lines):
        is_quoted = len(value) > 1 and value[0] == value[-1] and value[0] in "'\""
        variables[name] = value[1:-1] if is_quoted else value
    return variables
