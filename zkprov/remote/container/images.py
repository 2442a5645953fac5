"""Fetches images, and reads their release and their user without starting them."""

import contextlib
import os
import re
import shlex
import subprocess
import tarfile
import threading

from ..problem import Problem
from .runtime import inspect, output_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import IO, Any, Dict, Iterator, List, Optional, Tuple

PULL_S = 900.0
READ_S = 300.0
JAR = re.compile(r"zookeeper-(\d+\.\d+\.\d+)(?:[-.][\w.-]*)?\.jar")
LONGEST_PASSWD = 1000000
SERVER_USER = "zookeeper"
"""The official image starts as root, and its entry point then becomes this user."""


class Content(object):
    """What the files of an image say. `jars`: folder → the releases whose main jar is in it. `passwd`: the text of /etc/passwd."""

    def __init__(self) -> None:
        self.jars: "Dict[str, List[str]]" = {}
        self.passwd = ""

    def server_jar(self, image: str) -> "Tuple[str, str]":
        """The folder and the release of the server's jar. Raises `Problem` if the image has none, or if that is unknown."""
        jars = [(folder, release) for folder, releases in sorted(self.jars.items()) for release in releases]
        # Confluent's image starts the jar of Kafka, and has another one for its own tools
        jars = [(folder, release) for folder, release in jars if os.path.basename(folder) == "kafka"] or jars
        releases = sorted({release for _folder, release in jars})
        if not releases:
            raise Problem("unhealthy", f"the image {image} has no ZooKeeper", "correct the name of the image")
        if len(releases) > 1:
            text = f"cannot determine the release of {image}: it has the jars of {' and '.join(releases)}"
            raise Problem("unhealthy", text, "use an image with one release of ZooKeeper")
        # a distribution has the jar in lib/, with the libraries that it needs, and may have a copy above it
        return max(jars, key=lambda jar: os.path.basename(jar[0]) == "lib")


def id_of(runtime: str, image: str) -> str:
    """The id of an image; empty if the host does not have it."""
    inspected = inspect(runtime, "image", image)
    return str(inspected["Id"]) if inspected else ""


def pull_if_missing(runtime: str, image: str) -> str:
    """The id of the image. One that the host has is not pulled again, so its tag keeps its meaning. Raises `Problem`."""
    present = id_of(runtime, image)
    if present:
        return present
    try:
        output_of([runtime, "pull", "--", image], PULL_S)
    except Problem as problem:
        remedy = f"correct the name of the image, or get it there as root: {runtime} pull {shlex.quote(image)}"
        raise Problem("unhealthy", f"the image {image} is missing: {problem.text}", remedy) from None
    return id_of(runtime, image)


def content_of(runtime: str, image: str) -> Content:
    """Reads the files of an image that the host has. It needs no program in the image. Raises `Problem`."""
    with unstarted_container(runtime, image) as name:
        words = [runtime, "export", name]
        with subprocess.Popen(
            words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
        ) as export:
            time_limit = threading.Timer(READ_S, export.kill)
            time_limit.start()
            try:
                content = read_archive(export.stdout) if export.stdout else None
                is_complete = export.wait() == 0
            finally:
                time_limit.cancel()
    if content is None or not is_complete:
        raise Problem("unhealthy", f"cannot read the files of {image}: {runtime} export failed")
    return content


@contextlib.contextmanager
def unstarted_container(runtime: str, image: str) -> "Iterator[str]":
    """The name of a container that exists until the end of `with`. A runtime exports only containers."""
    name = "zkprov-read-" + os.urandom(6).hex()
    try:
        output_of([runtime, "create", "--name", name, "--network=none", "--entrypoint=/none", "--", image], READ_S)
        yield name
    finally:
        with contextlib.suppress(Problem):
            output_of([runtime, "rm", "--force", "--volumes", name], READ_S)


def read_archive(stream: "IO[bytes]") -> "Optional[Content]":
    """None if the stream is no complete tar archive. The stream is read to its end, and nothing is unpacked."""
    content = Content()
    try:
        with tarfile.open(fileobj=stream, mode="r|", bufsize=1 << 16) as archive:
            for member in archive:
                path = os.path.normpath("/" + member.name.lstrip("/"))
                jar = JAR.fullmatch(os.path.basename(path))
                if jar:
                    content.jars.setdefault(os.path.dirname(path), []).append(jar.group(1))
                passwd = archive.extractfile(member) if path == "/etc/passwd" and member.isfile() else None
                if passwd:
                    content.passwd = passwd.read(LONGEST_PASSWD).decode(errors="replace")
    except tarfile.TarError:
        return None
    finally:
        while stream.read(1 << 16):
            pass
    return content


def owner_in(passwd: str, user: str) -> "Tuple[int, int]":
    """uid and gid of the server. `user`: as `--user` takes it; empty for root. Raises `Problem` for an unknown name."""
    accounts: "Dict[str, Tuple[int, int]]" = {}
    for line in passwd.splitlines():
        fields = line.split(":")
        if len(fields) > 3 and fields[2].isdigit() and fields[3].isdigit():
            accounts[fields[0]] = accounts[fields[2]] = (int(fields[2]), int(fields[3]))

    name, _, group = user.partition(":")
    if name in ("", "0", "root"):
        return accounts.get(SERVER_USER, (0, 0))
    if name not in accounts and not name.isdigit():
        raise Problem("unhealthy", f"the image has no user {name}", "correct the user of the container")
    uid, gid = accounts.get(name) or (int(name), 0)
    return uid, int(group) if group.isdigit() else gid


def server_owner(runtime: str, image: str, user: str) -> "Tuple[int, int]":
    """uid and gid of the server in a container of this image. `user`: the one that its definition names, if any."""
    settings: "Dict[str, Any]" = (inspect(runtime, "image", image) or {}).get("Config") or {}
    return owner_in(content_of(runtime, image).passwd, user or settings.get("User") or "")
