"""The options of a running Java: from its command line, its variables, and the files that these name.

A source that cannot be read remains among the options as `@FILE`.
"""

import os
import re

from ..files.safe_files import may_read, open_file
from ..secrets.disclosure import public_flag
from ..secrets.harmless_names import GUARDING_FLAGS, HEAP_FLAGS, PROPERTY_FLAGS
from .proc import environment_of, owner_of, proc_path, variables_in, working_folder_of
from .server_processes import ServerCommand, java_started_at

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import List, Sequence, Tuple

IGNORE_UNKNOWN = "-XX:+IgnoreUnrecognizedVMOptions"
SIZE = re.compile(r"(\d+|0x[0-9a-f]+)([kmgt]?)")
HAS_VALUE = re.compile(r"(-Xm[xsn]|-Xss|-D[^=]*|-XX:\w+)=?(.*)")
UNITS = ("", "k", "m", "g", "t")
MOST_BYTES = 1_000_000
START_UNCERTAIN_S = 0.05
"""The start of a process is known in clock ticks."""
_QUOTED = r""""([^"\n]*)"|'([^'\n]*)'"""


def started_options(server: ServerCommand, reads_files: bool = True) -> "list[str]":
    """The last of equal options counts. `reads_files`: False in a container, whose paths mean other files on the host."""
    options = [os.fsdecode(word) for word in server.words[1:]]
    try:
        options = with_variables(options, os.fsdecode(environment_of(server.pid)))
    except OSError:
        options.append("@" + proc_path(server.pid, "environ"))
    return [flag for option in options for flag in _as_started(option, server)] if reads_files else options


def with_variables(arguments: "list[str]", environment: str) -> "list[str]":
    """Adds the options that Java takes from its variables. `environment`: as in /proc."""
    variables = variables_in(environment)
    options = options_in_variable(variables.get("JAVA_TOOL_OPTIONS", "")) + options_in_variable(
        variables.get("JDK_JAVA_OPTIONS", "")
    )
    options += arguments + options_in_variable(variables.get("_JAVA_OPTIONS", ""))
    return [re.sub(r"\A-XX:VMOptionsFile=", "@", option) for option in options]


def _as_started(option: str, server: ServerCommand) -> "list[str]":
    """The options in the file that `@FILE` names, if it has no escapes and is as old as the server. Otherwise the option itself."""
    if not option.startswith("@"):
        return [option]
    try:
        path = option[1:] if option.startswith("@/") else working_folder_of(server.pid) + "/" + option[1:]
        if not may_read(path, owner_of(server.pid)):
            return [option]
        with open_file(path) as file:
            content = file.read(MOST_BYTES)
            written = os.fstat(file.fileno()).st_mtime
    except (OSError, ValueError):
        return [option]
    options = options_in_file(os.fsdecode(content))
    is_plain = len(content) < MOST_BYTES and "\\" not in "".join(options)
    is_unchanged = written < java_started_at(server.pid, server.started) + START_UNCERTAIN_S
    return options if is_plain and is_unchanged else [option]


def expanded(word: str) -> "list[str]":
    """The word, or the flags in the file that it names, such as `@/etc/zookeeper/jvm_flags`."""
    if not word.startswith("@/"):
        return [word]
    try:
        with open_file(word[1:]) as file:
            return options_in_file(file.read(100000).decode("utf-8", "replace"))
    except (OSError, ValueError):
        return []


def options_in_file(text: str) -> "list[str]":
    return options_in_variable(re.sub("(" + _QUOTED + ")|#.*", r"\1", text))


def options_in_variable(text: str) -> "list[str]":
    words = re.finditer("(?:" + _QUOTED + r"|\S)+", text)
    return [re.sub(_QUOTED, r"\1\2", word.group()) for word in words]


def meaning_of(flag: str) -> "Tuple[str, object]":
    """The name under which a later flag replaces this one, and its value. Flags such as `-Xlog` add to each other."""
    if flag.startswith(("-XX:+", "-XX:-")):
        return flag[len("-XX:+") :], flag
    parts = HAS_VALUE.fullmatch(flag.replace("-XX:MaxHeapSize=", "-Xmx"))
    if not parts:
        return flag, flag
    name, value = parts.groups()
    size = SIZE.fullmatch(value.lower())
    # a property is a plain number: Java ignores jute.maxbuffer=4m
    if not size or (size.group(2) and name.startswith("-D")):
        return name, value
    digits, unit = size.groups()
    return name, int(digits, 16 if "x" in digits else 10) * 1024 ** UNITS.index(unit)


def lacking_flags(wanted: "Sequence[str]", present: "Sequence[str]") -> "List[str]":
    """Those of the wanted flags that are missing or replaced. No Java that has started misses `IGNORE_UNKNOWN`."""
    meanings = dict(map(meaning_of, present))
    last = {meaning_of(flag)[0]: flag for flag in wanted if flag != IGNORE_UNKNOWN}
    return [flag for name, flag in last.items() if meanings.get(name) != meaning_of(flag)[1]]


def public_flags(options: "list[str]") -> "list[str]":
    """The flags that a survey compares, and the sources that were not read. Only harmless values leave the host."""
    properties = (*PROPERTY_FLAGS, *GUARDING_FLAGS, "-Djava.security.auth.login.config=")
    relevant = [
        word for word in options if word.startswith(("@", *HEAP_FLAGS)) or (word.startswith(properties) and "=" in word)
    ]
    return [public_flag(os.fsencode(word).decode("utf-8", "replace")) for word in relevant]
