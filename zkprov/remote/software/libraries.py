"""The versions of the libraries that ZooKeeper's releases bring, by the names of their jars."""

import os
import re

from .start_software import is_server_jar

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, Iterable

LIBRARY = re.compile(
    r"((?:netty|jetty|jackson|snappy|logback|simpleclient|jline)[a-z_-]*?|commons-(?:io|cli)|metrics-core)"
    r"-([0-9][\w.]*)(?:-[\w.-]+)?\.jar"
)
"""Without those of log4j and SLF4J, because a unit of the operator keeps its own."""
INSTALLATION_S = 600
"""A jar that was written this long after ZooKeeper's own did not come with it."""


def libraries_in(paths: "Iterable[str]") -> "Dict[str, str]":
    """Name → version."""
    jars = (LIBRARY.fullmatch(os.path.basename(path)) for path in sorted(paths))
    return {jar.group(1): jar.group(2) for jar in jars if jar}


def describe_libraries(opened: "Iterable[str]") -> "Dict[str, Any]":
    """The fields of `Jvm` about the jars among a server's open files."""
    written = {path: os.path.getmtime(path) for path in opened if path.endswith(".jar") and os.path.exists(path)}
    installed = max((at for path, at in written.items() if is_server_jar(path)), default=0)
    later = libraries_in(path for path, at in written.items() if at > installed + INSTALLATION_S)
    return {"libraries": libraries_in(written), "later_libraries": sorted(later)}
