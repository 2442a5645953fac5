"""The version of a Java, and the release of a classpath, from their files. Neither is run."""

import os
import re
import zipfile

from ..shell.trace import script_text
from ..shell.words import matching_files
from .jar_places import SERVER_JAR

OTHER_ARTIFACTS = ("-tests.jar", "-sources.jar", "-javadoc.jar")


def java_major_of(java: str) -> int:
    """The version in the file `release` of this Java; 0 if it has none."""
    home = os.path.dirname(os.path.dirname(os.path.realpath(java)))
    if os.path.basename(home) == "jre":
        home = os.path.dirname(home)
    match = re.search(r'(?m)^JAVA_VERSION="?(?:1\.)?([0-9]{1,3})\b', script_text(home + "/release") or "")
    return int(match.group(1)) if match else 0


def jars_of_entry(entry: str) -> "list[str]":
    paths = matching_files(entry + ".jar") if entry.endswith("/*") else [entry]
    return [path for path in paths if path.endswith(".jar") and os.path.exists(path)]


def is_server_jar(path: str) -> bool:
    return bool(SERVER_JAR.fullmatch(os.path.basename(path))) and not path.endswith(OTHER_ARTIFACTS)


def server_jars_of(classpath: "list[str]") -> "list[str]":
    """ZooKeeper's own jar, without links. A wildcard may give several, of which Java takes any."""
    for entry in classpath:
        jars = {os.path.realpath(jar) for jar in jars_of_entry(entry) if is_server_jar(jar)}
        if jars:
            return sorted(jars)
    return []


def is_damaged_jar(path: str) -> bool:
    """Whether the table of contents at its end is missing. Java then skips the jar."""
    return os.access(path, os.R_OK) and not (os.path.isfile(path) and zipfile.is_zipfile(path))


def release_of_jar(jar: str) -> str:
    """The release in the name of the jar or of a link beside it, as Debian has it; empty if there is none."""
    beside = matching_files(os.path.join(os.path.dirname(jar), "zookeeper-*.jar"))
    for path in [jar, *(other for other in beside if os.path.realpath(other) == jar)]:
        match = SERVER_JAR.fullmatch(os.path.basename(path))
        if match and match.group(1):
            return match.group(1)
    return ""
