"""The system below ZooKeeper in an image: Java and shell tools, with the libraries that they have on this machine."""

from __future__ import annotations

import re
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

from tests.images.layer import File, Folder, Link, Tree
from tests.support.debian import Missing
from zkprov.lab.provision import java

JAVA_HOME = "/opt/java/openjdk"
PATH = f"{JAVA_HOME}/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

# Every Debian has these. Like the public images, ours have no Python.
_TOOLS = """
    awk base64 basename bash cat chmod chown cmp cp cut date dd df dirname du echo env expr false find getent grep gzip
    head hostname id ln ls mkdir mktemp mv od printenv printf readlink realpath rm rmdir sed seq setpriv sh sha256sum
    sleep sort stat sync tail tar tee test timeout touch tr true uname uniq wc xargs
"""
_USERS = "root:x:0:0::/root:/bin/bash\nzookeeper:x:1000:1000::/home/zookeeper:/bin/sh\n"
_GROUPS = "root:x:0:\nzookeeper:x:1000:\n"
_GOSU = """#!/bin/sh
# gosu USER COMMAND...: the official image drops root's rights with a program of this name.
user=$1
shift
exec setpriv --reuid "$user" --regid "$user" --clear-groups "$@"
"""


def java_runtime() -> Tree:
    """Java and the files that it needs, without a shell. Raises what `provision.java` does."""
    home = Path(java()).parent.parent
    files = [file for file in home.rglob("*") if file.is_file() and "legal" not in file.relative_to(home).parts]
    tree: Tree = {f"{JAVA_HOME}/{file.relative_to(home)}": File(file, 0o755) for file in files}
    native = [home / "bin/java", home / "lib/server/libjvm.so", home / "lib/libnet.so", home / "lib/libzip.so"]
    tree |= _libraries(native, except_below=home)
    tree["/etc/passwd"] = File(_USERS)
    tree["/etc/group"] = File(_GROUPS)
    tree["/etc/nsswitch.conf"] = File("hosts: files dns\n")
    tree["/tmp"] = Folder(0o1777)
    return tree


def shell_tools() -> Tree:
    """A shell, and the tools that entry points and probes use. Raises `Missing`."""
    return programs(_TOOLS.split()) | {"/bin": Link("usr/bin"), "/usr/local/bin/gosu": File(_GOSU, 0o755)}


def programs(names: Iterable[str]) -> Tree:
    """These programs of this machine in /usr/bin, with their libraries. Raises `Missing`."""
    found = {name: _find(name) for name in names}
    tree: Tree = {f"/usr/bin/{name}": File(path, 0o755) for name, path in found.items()}
    return tree | _libraries(found.values())


def _find(name: str) -> Path:
    path = shutil.which(name, path="/usr/bin:/bin")
    if path is None:
        raise Missing(f"test images need the program {name} in /usr/bin")
    return Path(path)


def _libraries(binaries: Iterable[Path], except_below: Path | None = None) -> Tree:
    listed = subprocess.run(["ldd", *binaries], capture_output=True, text=True, check=False).stdout
    paths = set(re.findall(r"(/\S+) \(0x", listed))
    if except_below:
        paths = {path for path in paths if not Path(path).resolve().is_relative_to(except_below.resolve())}
    return {path: File(Path(path), 0o755) for path in paths}
