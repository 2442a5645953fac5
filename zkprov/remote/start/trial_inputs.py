"""The files on which the result of a trial depends. While they are unchanged, the trial is not repeated."""

import glob
import hashlib
import os
import re

from ..process.proc import proc_path

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, Iterable, List, Optional, Tuple


OF_JAVA = (
    "bin/java",
    "lib/*",
    "lib/server/*",
    "lib/security/*",
    "conf/*",
    "conf/*/*",
    "jre/lib/*",
    "jre/lib/security/*",
)
OF_SYSTEM = ("/etc/krb5.conf", "/etc/ld.so.cache", "/etc/fapolicyd/compiled.rules", "/etc/selinux/config")
BOOT_ID = "/proc/sys/kernel/random/boot_id"


def files_of_java(java: str) -> "List[str]":
    home = glob.escape(os.path.dirname(os.path.dirname(os.path.realpath(java))))
    return [java, *OF_SYSTEM, *(path for pattern in OF_JAVA for path in glob.glob(home + "/" + pattern))]


def files_in(values: "Iterable[str]", folder: str) -> "Tuple[List[str], List[str]]":
    """The files that options or settings name, such as key stores, and the absolute paths in them that do not exist.

    A relative path begins in `folder`.
    """
    words = sorted({word for value in values for word in re.split("[=:@]", value) if word and "\0" not in word})
    files = list(filter(os.path.isfile, (os.path.join(folder, word) for word in words)))
    return files, [word for word in words if word.startswith("/") and not os.path.exists(word)]


def nearest_folder(path: str) -> str:
    """The folder that has changed if this absolute path was deleted."""
    path = os.path.realpath(path)
    while not os.path.isdir(path):
        path = os.path.dirname(path)
    return path


def library_variables(environment: "Dict[str, str]") -> "Dict[str, str]":
    return {name: value for name, value in environment.items() if name.startswith(("LD_", "KRB5"))}


def runs_java(pid: int, java: str) -> bool:
    """The link or the variable that chooses Java may now name another one, whose files are all old."""
    try:
        return os.path.samefile(proc_path(pid, "exe"), java)
    except OSError:
        return False


def stamp_of(path: str) -> "Optional[Tuple[int, float]]":
    """It changes with the content, the mode or the owner of a file, and with the target of a link."""
    try:
        status = os.stat(path)
        return status.st_ino, max(status.st_ctime, os.lstat(path).st_ctime)
    except OSError:
        return None


def any_changed(paths: "Iterable[str]", since: float) -> bool:
    return any(stamp[1] > since for stamp in map(stamp_of, paths) if stamp)


def fingerprint(paths: "Iterable[str]", values: object) -> str:
    """`values` may have passwords. The id of the boot keeps others from guessing them by the result."""
    with open(BOOT_ID) as file:
        inputs = (file.read(100), values, [(path, stamp_of(path)) for path in sorted(paths)])
    return hashlib.sha256(ascii(inputs).encode()).hexdigest()
