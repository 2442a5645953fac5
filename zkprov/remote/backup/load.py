"""Tests a backup on its host: a temporary ZooKeeper loads a copy of it, and reports what it contains.

The temporary server has its own folder, main class and free ports of 127.0.0.1, so it does not affect the host's server.

It runs as ZooKeeper's user. Java and the class path are those of the running server, if its unit, root or we started it. Otherwise they are
those of the inventory, because any user can start a process that looks like the server.
"""

import contextlib
import ctypes
import fcntl
import json
import os
import pwd
import re
import shutil
import signal
import socket
import subprocess
import time
import urllib.request
from typing import Any, Callable, Dict, List, Optional, Tuple

from ..files.file_changes import create_file, discard, make_folder, remove_tree
from ..files.safe_files import list_folder, open_file, status_of
from ..files.zoo_cfg import zoo_cfg_in_use
from ..problem import Problem, result_of
from ..process.server_owner import belongs_to, server_users
from ..process.server_processes import is_zoo_cfg, server_commands, unit_of
from ..secrets.disclosure import public_text
from ..software.releases import starts_current
from .actions import check_space, damaged, whole
from .files import copy_without_repeated
from .folder import locked

STANDALONE_CLASS = "org.apache.zookeeper.server.ZooKeeperServerMain"
HOST = "127.0.0.1"
# JVM flags that are needed to read the data, or that make the start faster.
KEPT = re.compile(r"-D(zookeeper\.)?jute\..*|-Xm[sx].*|-XX:(AOTCache|SharedArchiveFile)=.*|-Xlog:(aot|cds)=off")
LOGBACK = """<configuration><appender name="C" class="ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%-5level %msg%n%ex{1}</pattern>
</encoder></appender><root level="WARN"><appender-ref ref="C"/></root></configuration>
"""
PORT_TRIES = 3
# A server closes the sessions in the data when they expire, at the next multiple of tickTime. Each close is a transaction that is not in
# the backup, so none may happen before the server was asked. 20 times this value just fits into Java's int.
TICK_MS = "100000000"


class Ended(Exception):
    """The server does not serve. The text is its last message."""


def load(p: Dict[str, Any]) -> Dict[str, Any]:
    """`zxid`, `nodes`, `release`, `mismatches`, `digests` of the loaded backup; `damaged` or `said` if it cannot be loaded.

    If digests mismatch and its logs contain transactions twice (`twice`: how many), `once` is the result without the repeated ones.
    """
    wrong = damaged(p)
    if wrong:
        return {"damaged": wrong}
    data = [e for e in whole(p)["files"] if e["path"].startswith("data/version-2/")]
    with scratch(p["dir"]) as folder:
        check_space({**p, "dir": os.path.dirname(folder)}, sum(e["size"] for e in data) + 1_000_000)
        copy_data(p, folder, data)
        found = start_and_ask(p, folder)
        if found.get("mismatches"):
            remove_tree(os.path.join(folder, "data"))
            repeated = copy_data(p, folder, data, once=True)
            if repeated:
                found = {**found, "twice": repeated, "once": start_and_ask(p, folder)}
        return found


def copy_data(p: Dict[str, Any], folder: str, data: List[Dict[str, Any]], once: bool = False) -> int:
    """Copies the data of the backup to `folder`. `once`: without repeated transactions. Returns how many were left out."""
    # each file gets its owner at once, because that user can replace it from then on
    owner = account(p)
    target = os.path.join(folder, "data", "version-2")
    make_folder(os.path.dirname(target), 0o700, owner)
    make_folder(target, 0o700, owner)
    last = 0
    repeated = 0
    with locked(p["dir"]):
        for entry in data:
            name = os.path.basename(entry["path"])
            source = os.path.join(p["dir"], p["name"], "data", "version-2", name)
            copy = os.path.join(target, name)
            if once and name.startswith("log."):
                last, count = copy_without_repeated(source, copy, last, owner)
                repeated += count
                continue
            with open_file(source) as file, create_file(copy, owner) as out:
                shutil.copyfileobj(file, out, 1 << 20)
    return repeated


def start_and_ask(p: Dict[str, Any], folder: str) -> Dict[str, Any]:
    """What the host's release reads from the data in the scratch folder; `said` if it does not start."""
    for number in range(PORT_TRIES):
        try:
            return ask_new_server(p, folder)
        except Ended as ended:
            # another process has taken the port meanwhile
            if "Address already in use" in str(ended) and number < PORT_TRIES - 1:
                continue
            return {"said": str(ended)}
    raise AssertionError


@contextlib.contextmanager
def scratch(backups: str) -> Any:
    """A temporary folder next to that of the backups, which the server's user can enter. Also removes those of interrupted tests."""
    parent = os.path.dirname(backups)
    prefix = os.path.basename(backups) + ".verify-"
    for name in list_folder(parent):
        if name.startswith(prefix):
            with contextlib.suppress(OSError), open_file(os.path.join(parent, name, "lock")) as lock:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                remove_tree(os.path.join(parent, name))
    folder = os.path.join(parent, prefix + os.urandom(6).hex())
    make_folder(folder, 0o711)
    try:
        with create_file(os.path.join(folder, "lock")) as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield folder
    finally:
        discard(folder)


def account(p: Dict[str, Any]) -> Optional[Tuple[int, int]]:
    """uid and gid to run as: those of ZooKeeper's user, otherwise of the data's owner. None for our own, if we are not root."""
    if os.geteuid() != 0:
        return None
    try:
        found = pwd.getpwnam(p["user"])
        return found.pw_uid, found.pw_gid
    except KeyError:
        pass
    try:
        data = status_of(p["data_dir"])
    except (FileNotFoundError, NotADirectoryError):
        return None
    return (data.st_uid, data.st_gid) if data.st_uid else None


def ask_new_server(p: Dict[str, Any], folder: str) -> Dict[str, Any]:
    client = free_port()
    admin = free_port()
    settings = {
        "tickTime": TICK_MS,
        "dataDir": os.path.join(folder, "data"),
        "clientPort": str(client),
        "clientPortAddress": HOST,
        "admin.enableServer": "true",
        "admin.serverAddress": HOST,
        "admin.serverPort": str(admin),
        "4lw.commands.whitelist": "srvr, mntr",
        "autopurge.purgeInterval": "0",
    }
    texts = {"zoo.cfg": "".join(f"{k}={v}\n" for k, v in settings.items()), "logback.xml": LOGBACK}
    for name, text in texts.items():
        remove_tree(os.path.join(folder, name))
        with create_file(os.path.join(folder, name), mode=0o644) as file:
            file.write(text.encode())
    java, flags, cwd = command(p)
    words = [java, *flags, f"-Dlogback.configurationFile={folder}/logback.xml", "-Dzookeeper.jmx.log4j.disable=true"]
    words += [STANDALONE_CLASS, os.path.join(folder, "zoo.cfg")]
    began = time.monotonic()
    remove_tree(os.path.join(folder, "out.log"))
    with create_file(os.path.join(folder, "out.log")) as out:
        try:
            server = subprocess.Popen(
                words,
                cwd=cwd,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                preexec_fn=become_and_end_with_us(account(p)),  # noqa: PLW1509
            )
        except OSError as error:
            raise Ended(f"{java} cannot be run: {error.strerror}") from None
    try:
        while True:
            said = ask(client, "srvr")
            if "Mode: standalone" in said:
                break
            late = time.monotonic() - began > p["timeout_s"]
            if server.poll() is not None or late:
                raise Ended(
                    public_text(last_words(folder))
                    or ("not within {:.0f} s (--load-timeout)".format(p["timeout_s"]) if late else "it ended")
                )
            time.sleep(0.02)
        return {**figures(said, ask(client, "mntr"), digests(admin)), "took_s": round(time.monotonic() - began, 2)}
    finally:
        server.kill()
        server.wait()


def become_and_end_with_us(user: Optional[Tuple[int, int]]) -> "Callable[[], None]":
    """A function for the new process: it takes the rights of `user`, and is killed when we end."""
    libc = ctypes.CDLL(None)

    def become() -> None:
        if user is not None:
            os.setgroups([])
            os.setgid(user[1])
            os.setuid(user[0])
        # PR_SET_PDEATHSIG; a change of the user clears it
        libc.prctl(1, int(signal.SIGKILL), 0, 0, 0)

    return become


def command(p: Dict[str, Any]) -> Tuple[str, List[str], Optional[str]]:
    """Java, its flags, and the working folder: those of the running server, otherwise of the inventory."""
    with contextlib.suppress(OSError), open_file(os.path.join(p["config_dir"], "jvm_flags")) as more:
        lines = more.read(1_000_000).decode(errors="replace").splitlines()
        p = {**p, "flags": [*p["flags"], *(line.strip() for line in lines)]}
    zoo_cfg = zoo_cfg_in_use(p)
    users = server_users(zoo_cfg, p["user"], (p["data_dir"], p["data_log_dir"]))
    for pid, _, words, argument in server_commands():
        with contextlib.suppress(OSError, ValueError, IndexError):
            if is_zoo_cfg(pid, argument, zoo_cfg) and belongs_to(pid, users) and started_by_us(pid, p):
                own_words = [os.fsdecode(w) for w in words[1:]]
                kept = [w for w in dict.fromkeys([*own_words, *p["flags"]]) if KEPT.fullmatch(w)]
                folder = "/proc/%d/" % pid
                program = os.readlink(folder + "exe")
                # an update may have removed the Java that the server still runs
                java = program if os.path.exists(program) else inventory_java(p)
                return java, [*kept, "-cp", running_class_path(pid, own_words, p)], os.readlink(folder + "cwd")
    kept = [w for w in dict.fromkeys(p["flags"]) if KEPT.fullmatch(w)]
    return inventory_java(p), [*kept, "-cp", inventory_class_path(p)], None


def inventory_java(p: Dict[str, Any]) -> str:
    return str(shutil.which(p["java"], path=os.environ.get("PATH", "") + ":/usr/local/bin:/usr/bin:/bin") or p["java"])


def inventory_class_path(p: Dict[str, Any]) -> str:
    return str(p["classpath"] or p["install_dir"] + "/current/lib/*")


def running_class_path(pid: int, words: List[str], p: Dict[str, Any]) -> str:
    """The class path with the release that the server runs. `words`: its command line before the main class."""
    if unit_of(pid) == p["unit"] + ".service" and starts_current(p["install_dir"], p["unit"]):
        # the command line of an adopted server names its old folder, which has the new jars only inside the unit
        return str(p["install_dir"] + "/current/lib/*")
    for at, option in enumerate(words[:-1]):
        if option in ("-cp", "-classpath", "--class-path"):
            return words[at + 1]
    with open("/proc/%d/environ" % pid, "rb") as file:
        variables = file.read(1_000_000).split(b"\0")
    for variable in variables:
        if variable.startswith(b"CLASSPATH="):
            return os.fsdecode(variable.partition(b"=")[2])
    return inventory_class_path(p)


def started_by_us(pid: int, p: Dict[str, Any]) -> bool:
    """Whether the server's unit, root or the user that runs this started the process."""
    owner = os.stat("/proc/%d" % pid).st_uid
    if owner in (0, os.geteuid()):
        return True
    with open("/proc/%d/cgroup" % pid) as file:
        # number:controllers:path; a user can make groups only below the service of that user
        groups = [line.strip().split(":", 2)[2].split("/") for line in file]
    services = [name for group in groups for name in group if name.endswith(".service")]
    return account(p) is not None and set(services) == {p["unit"] + ".service"}


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind((HOST, 0))
        return int(probe.getsockname()[1])


def ask(port: int, question: str) -> str:
    """The answer to a four-letter word; empty if there is none."""
    found = b""
    with contextlib.suppress(OSError):
        at = socket.create_connection((HOST, port), 5.0)
        with contextlib.closing(at):
            at.sendall(question.encode())
            for piece in iter(lambda: at.recv(65536), b""):
                found += piece
    return found.decode(errors="replace")


def digests(port: int) -> Dict[str, int]:
    """zxid in decimal → digest of the data, without zxids that have two (see `zkprov.model.survey.facts.Digests`).
    Empty for old releases."""
    with contextlib.suppress(OSError, ValueError, KeyError, TypeError):
        with urllib.request.urlopen(f"http://{HOST}:{port}/commands/hash", timeout=5.0) as answer:
            found = json.loads(answer.read(5_000_000).decode())
        pairs = [(d["zxid"], d["digest"]) for d in found["digests"]]
        last = dict(pairs)
        twice = {zxid for zxid, digest in pairs if digest != last[zxid]}
        return {str(zxid): digest for zxid, digest in pairs if zxid not in twice}
    return {}


def figures(srvr: str, mntr: str, by_zxid: Dict[str, int]) -> Dict[str, Any]:
    zxid = re.search(r"^Zxid: 0x([0-9a-f]+)", srvr, re.MULTILINE)
    nodes = re.search(r"^Node count: (\d+)", srvr, re.MULTILINE)
    release = re.search(r"^Zookeeper version: ([0-9.]+)", srvr, re.MULTILINE)
    mismatches = re.search(r"^zk_digest_mismatches_count\t(\d+)", mntr, re.MULTILINE)
    if not zxid or not nodes:
        raise Ended("an answer that is not from ZooKeeper")
    return {
        "zxid": int(zxid.group(1), 16),
        "nodes": int(nodes.group(1)),
        "release": release.group(1) if release else "",
        "mismatches": int(mismatches.group(1)) if mismatches else None,
        "digests": by_zxid,
    }


def last_words(folder: str) -> str:
    """The last line of the log with an exception and its message, otherwise the last line."""
    with open(os.path.join(folder, "out.log"), "rb") as file:
        file.seek(max(0, file.seek(0, os.SEEK_END) - 100_000))
        tail = file.read(100_000).decode(errors="replace")
    lines = [line.strip() for line in tail.splitlines() if line.strip()]
    wrong = [x for x in lines if re.search(r"\w(Exception|Error): \S", x)]
    wrong = wrong or [x for x in lines if re.search(r"Exception|Error", x)] or lines
    return wrong[-1].replace(folder + "/data", "the backup")[:300] if wrong else ""


def answer(p: Dict[str, Any]) -> Dict[str, Any]:
    def disk_problem(error: OSError) -> Problem:
        return Problem("unhealthy", f"{error.filename or p['dir']}: {error.strerror or error}")

    return result_of(lambda: load(p), disk_problem)


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
