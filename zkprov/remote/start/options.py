"""The options of Java at the next start: how they differ from those of the running server, and which of them a trial gets."""

import os
import re

from ..logins.names import properties_in
from ..process.java_options import expanded, started_options
from ..process.server_processes import java_started_at, started_at
from ..secrets.harmless_names import WHOLE_HEAP_FLAG
from ..shell.words import UNKNOWN
from ..software.unit_command import CLASSPATH_FLAGS

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..process.server_processes import ServerCommand


START_UNCERTAIN_S = 1.0
HAS_EFFECTS = re.compile(
    r"-XX:[+-]?(?:On|Flags|AOT|CRaC|Perf|Pause|Manage|\w*(?:File|Path|Archive|Record|Dump|Log|Touch|Pages|Shared|Attach))"
)
"""Options that write files, run commands, open sockets, wait, or take memory."""
LEFT_OUT = re.compile(
    r"-(?:javaagent|agentlib|agentpath):|-Xrun|-Xshare:dump|-XX:(?:Flags|VMOptionsFile|\w*Flight|AOT(?!Cache=)|CRaC)"
)
"""A trial could not keep these from opening the server's ports, or from writing its files."""
ONLY_READ = ("-XX:SharedArchiveFile=", "-XX:AOTCache=")
READ_AT_BOOT = ("-Djava.", "-Djdk.", "-Dsun.", "-Dcom.sun.", "-Dfile.", "-Duser.")
JMX = "-Dcom.sun.management."
JMX_PORTS = ("jmxremote.port", "jmxremote.rmi.port", "jmxremote.local.port")
OF_DEVICES = ("/dev", "/dev/fd", "/proc/self/fd")
LOG_FILE = re.compile(r"""(-Xloggc:|-Xlog:[^:]*:(?!std(?:out|err)\b)(?:file=)?)"?([^:"]+)"?(.*)""")
"""Groups: what stands before the path of Java's own log, the path, and the rest."""


def start_time(server: "ServerCommand") -> float:
    """A file that was changed after this time, in seconds since 1970, may not be the one that the server has read.

    It is the start of the process, not of Java, because systemd reads the unit before that.
    """
    return started_at(server.started) + START_UNCERTAIN_S


def words_of(server: "ServerCommand") -> "list[str]":
    """Its options, with those in its variables if they can be read."""
    return [word for word in started_options(server, reads_files=False) if not word.startswith("@/proc/")]


def running_options(server: "ServerCommand") -> "list[str] | None":
    """None if a file with options is gone, or was written after the start of Java."""
    words = words_of(server)
    started = java_started_at(server.pid, server.started) + START_UNCERTAIN_S
    files = [word[1:] for word in words if word.startswith("@/")]
    if any(not os.path.isfile(path) or os.path.getmtime(path) > started for path in files):
        return None
    return [option for word in words for option in expanded(word)]


def limiting_options(options: "list[str]") -> "list[str]":
    """Those that decide the heap. No other option leaves the host."""
    return list(filter(WHOLE_HEAP_FLAG.fullmatch, options))


def for_trial(options: "list[str]", scratch: str) -> "tuple[list[str], dict[str, str]]":
    """The options without their effects on the host, and the system properties that need not be in the command line."""
    has_jmx_port = any(option.startswith(JMX + JMX_PORTS[0]) for option in options)
    words = []
    later = []
    for before, option in zip(["", *options], options):
        if UNKNOWN in option or before in CLASSPATH_FLAGS or option.partition("=")[0] in CLASSPATH_FLAGS:
            continue
        if option.startswith("-D") and not option.startswith(READ_AT_BOOT):
            later.append(option)
        elif not LEFT_OUT.match(option) and (has_jmx_port or not option.startswith(JMX)):
            words.append(without_effect(option, scratch))
    if has_jmx_port:
        given = properties_in(words)
        # Java must still see a value that it rejects
        ports = [name for name in JMX_PORTS if is_port(given.get(JMX[2:] + name, "0"))]
        words += [JMX + name + "=0" for name in ports] + [JMX + "jmxremote.host=127.0.0.1"]
    return words, properties_in(later)


def is_port(text: str) -> bool:
    return bool(re.fullmatch(r"\+?0*\d{1,5}", text)) and int(text) < 65536


def without_effect(option: str, scratch: str) -> str:
    """Java must still know the option's name, and accept a number as its value."""
    log = LOG_FILE.fullmatch(option)
    if log:
        return "{}{}/java.log{}".format(log.group(1), scratch, log.group(3))
    if not HAS_EFFECTS.match(option) or option.startswith(ONLY_READ):
        return option
    name, equals, value = option.replace("-XX:+", "-XX:-", 1).partition("=")
    return name + equals + (value if value[:1].isdigit() else "")


def log_places(options: "list[str]", working_folder: str) -> "list[str]":
    """Where Java writes its own logs. From Java 9 on, it does not start unless it can write there.

    That is a log's folder, because Java renames a former log. Without rotation, it is that former log.
    """
    places = []
    for log in map(LOG_FILE.fullmatch, options):
        if log is None:
            continue
        path = os.path.join(working_folder, log.group(2))
        folder = os.path.dirname(path)
        if UNKNOWN in folder or log.group(2).startswith(UNKNOWN) or folder in OF_DEVICES:
            continue
        is_reused = "filecount=0" in log.group(3) and UNKNOWN not in path and os.path.isfile(path)
        places.append(path if is_reused else folder)
    return places
