"""The state of a host: which run may change it, whether its server runs, and whether it has data.

`control` is the folder with zkprov's own files on the host: /var/lib/zkprov/<host>, or `<config_dir>.zkprov` on this machine. The file
`run` there is the fence. It names the run and the attempt that may change the host.
"""

import contextlib
import errno
import fcntl
import os
import subprocess

from ..files.file_changes import check_not_system, make_folder, move, remove_file, sync_folder, write_file
from ..files.safe_files import Refused, entries, is_folder, is_there, open_file, read_whole, status_of
from ..problem import Problem, refusal, result_of
from .server_owner import belongs_to, server_users
from .server_processes import is_zoo_cfg, server_commands

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict, Iterator, List, Optional, Sequence, Tuple


COPY = "zkprov-disk"
ASIDE = "zkprov-aside."


def disk_problem(error: OSError, denied: str = "let zkprov become root there: ansible_become: true") -> Problem:
    """The error as a `Problem` with its path. `denied`: the remedy if permissions are missing."""
    if isinstance(error, Refused):
        return refusal(error)
    remedies = {
        errno.EROFS: "mount it for writing",
        errno.ENOSPC: "free disk space there",
        errno.EDQUOT: "free disk space there",
        errno.EACCES: denied,
    }
    text = "cannot write {}: {}".format(error.filename or "the disk", error.strerror or error)
    remedy = remedies.get(error.errno or 0) or "correct the folder or its permissions, or zkprov_*_dir in the inventory"
    return Problem("unhealthy", text, remedy)


def answer_of(act: "Callable[[], Any]") -> "Dict[str, Any]":
    """`result_of` for programs that run commands on the host."""

    def checked_act() -> "Any":
        try:
            return act()
        except subprocess.TimeoutExpired as error:
            raise Problem("unhealthy", "{} took too long".format(" ".join(error.cmd)[:80])) from None

    return result_of(checked_act, disk_problem)


# --- the fence


def holder(control: str) -> "Tuple[str, int]":
    """The run that may change the host, and the number of its attempt. The name is empty if there is none."""
    run, _, attempt = text_in(os.path.join(control, "run")).partition(" ")
    return run, int(attempt) if attempt.isdigit() else 0


def check_free(control: str, run: str) -> None:
    held = holder(control)[0]
    if held and held != run:
        remedy = "zkprov resume    continues it\nzkprov abort    ends it instead"
        raise Problem("busy", f"run {held} is unfinished", remedy)


def fence_lost(run: str) -> Problem:
    return Problem("interrupted", f"run {run} was taken over by another zkprov, so this one stops", "zkprov history")


def check_fence(control: str, run: str, attempt: int) -> None:
    """Raises `Problem` unless this attempt has the fence. With an empty `run`: unless no run has it."""
    check_free(control, run)
    if run and holder(control) != (run, attempt):
        raise fence_lost(run)


@contextlib.contextmanager
def control_locked(control: str) -> "Iterator[None]":
    """Locks the control folder against other processes on this host. The lock ends with its process."""
    os.makedirs(control, mode=0o700, exist_ok=True)
    with open(os.path.join(control, ".lock"), "a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def fence(control: str, run: str, attempt: int) -> bool:
    """Takes the fence for an attempt at a run. Returns whether an attempt at that run had it before."""
    if holder(control) == (run, attempt):
        return True  # this works even if the disk is read-only now
    with control_locked(control):
        held, before = holder(control)
        check_free(control, run)
        if held and before > attempt:
            raise fence_lost(run)
        if not held or before < attempt:
            write(os.path.join(control, "run"), f"{run} {attempt}".encode())
        return bool(held)


def unfence(control: str, run: str, attempt: int) -> None:
    if not holder(control)[0]:
        return
    with control_locked(control):
        held, by = holder(control)
        check_free(control, run)
        if held and by <= attempt:
            remove_file(os.path.join(control, "run"))
            with contextlib.suppress(FileNotFoundError):
                # the reboot that this attempt ordered; another attempt at the same plan orders its own
                remove_file(os.path.join(control, "reboot"))
            sync_folder(control)


# --- the server


FROM_INVENTORY: "Dict[str, Any]" = {"user": "", "folders": ()}
"""The server's user and data folders in the inventory, as `expect_server` last got them."""


def expect_server(user: str, folders: "Sequence[str]") -> None:
    """Sets users whose processes `servers` counts, in addition to the owner of the data that zoo.cfg names."""
    FROM_INVENTORY.update(user=user, folders=tuple(folder for folder in folders if folder))


def servers(zoo_cfg: str) -> "List[Tuple[int, int]]":
    """pid, and start in clock ticks since boot, of each server that runs on this zoo.cfg. Processes of other users do not count."""
    found = []
    users = server_users(zoo_cfg, **FROM_INVENTORY)
    for pid, started, _, argument in server_commands():
        with contextlib.suppress(OSError):
            if is_zoo_cfg(pid, argument, zoo_cfg) and belongs_to(pid, users):
                found.append((pid, started))
    return found


def unit_state(unit: str) -> "Dict[str, str]":
    """LoadState, ActiveState, SubState, … of a systemd unit; empty without systemd."""
    names = "LoadState,ActiveState,SubState,UnitFileState,FragmentPath,Result,NeedDaemonReload"
    names += ",ExecStop,SuccessExitStatus,BoundBy"
    try:
        done = run_program(["systemctl", "show", "--property=" + names, unit + ".service"], 20.0)
    except OSError:
        return {}
    return dict(line.partition("=")[::2] for line in done.stdout.decode(errors="replace").splitlines())


def is_active(zoo_cfg: str, unit: str) -> bool:
    """Whether a server runs now. A unit that systemd restarts in a moment does not count."""
    if servers(zoo_cfg):
        return True
    state = unit_state(unit)
    going = state.get("ActiveState") in ("active", "activating", "deactivating", "reloading")
    return going and state.get("SubState") != "auto-restart"


def at_rest(zoo_cfg: str, unit: str) -> bool:
    """Whether no server runs, and systemd is not about to start one."""
    return not servers(zoo_cfg) and unit_state(unit).get("ActiveState", "inactive") in ("inactive", "failed")


def systemctl(*arguments: str) -> str:
    done = run_program(["systemctl", *arguments], 90.0)
    if done.returncode != 0:
        said = done.stderr.decode(errors="replace").strip().splitlines()
        text = "systemctl {}: {}".format(" ".join(arguments), said[-1][:200] if said else done.returncode)
        raise Problem("unhealthy", text, "run it manually to see why")
    return done.stdout.decode(errors="replace")


def run_program(
    words: "List[str]", timeout_s: float, environment: "Optional[Dict[str, str]]" = None
) -> "subprocess.CompletedProcess[bytes]":
    return subprocess.run(
        words,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        timeout=timeout_s,
        check=False,
        env=environment,
    )


# --- files


def holds_data(folder: str) -> bool:
    """Whether `version-2` in the folder contains more than the copy of the disk's mark."""
    return any(name != COPY for name in entries(os.path.join(folder, "version-2")))


def content_of_folder(folder: str) -> "List[str]":
    """The names in a folder, without `lost+found` and data that was moved aside within a mount point."""
    return sorted(name for name in entries(folder) if name != "lost+found" and not name.startswith(ASIDE))


def set_aside(folders: "List[str]", label: str, is_mount: "Callable[[str], bool]" = os.path.ismount) -> "List[str]":
    """Moves each folder or file to `<path>.<label>`, in this order. It deletes nothing, and can be repeated after a crash.

    A mount point cannot be moved, and a copy may fill another disk, so its content goes to a folder within it. Returns the folders for
    which that was necessary. Raises `Problem`, and moves nothing, if a target exists.
    """
    # on overlayfs, a file is on another device than its folder, so it looks like a mount point
    mounts = [source for source in folders if is_mount(source) and is_folder(source)]
    for source in folders:
        check_not_system(source)
        if source in mounts:
            check_movable(source, f"{source}/{ASIDE}{label}", is_mount)
        elif is_there(source) and is_there(f"{source}.{label}"):
            raise conflict(source, f"{source}.{label}")
    for source in folders:
        if not is_there(source):
            continue
        within = source in mounts
        if not within:
            try:
                move(source, f"{source}.{label}")
                sync_folder(os.path.dirname(source))
            except OSError as error:
                # a bind mount of the same file system shows only here, and so does a folder in a lower layer of overlayfs
                within = error.errno in (errno.EBUSY, errno.EXDEV)
                if not within:
                    raise
        if within and content_of_folder(source):
            target = f"{source}/{ASIDE}{label}"
            check_movable(source, target, is_mount)
            if not is_folder(target):
                make_folder(target)
            for name in content_of_folder(source):
                move(os.path.join(source, name), os.path.join(target, name))
            sync_folder(target)
            sync_folder(source)
    return [source for source in folders if is_folder(f"{source}/{ASIDE}{label}")]


def check_movable(source: str, target: str, is_mount: "Callable[[str], bool]") -> None:
    if os.path.islink(target):
        raise conflict(source, target)
    for name in content_of_folder(source):
        if is_there(os.path.join(target, name)):
            raise conflict(os.path.join(source, name), os.path.join(target, name))
        if is_mount(os.path.join(source, name)) and is_folder(os.path.join(source, name)):
            text = f"{source}/{name} is a mount point within another"
            raise Problem("unhealthy", text, "move its content manually")


def conflict(source: str, target: str) -> Problem:
    text = "both {} and {} exist"
    remedy = "check which one is needed, then move {} elsewhere"
    return Problem("unhealthy", text.format(source, target), remedy.format(target))


def text_in(path: str) -> str:
    """The text of a small file; empty if it does not exist."""
    try:
        with open_file(path) as file:
            return file.read(65536).decode(errors="replace").strip()
    except (FileNotFoundError, NotADirectoryError):
        return ""


def record_in(path: str) -> "Dict[str, Any]":
    """The JSON object in a file of zkprov; empty if there is none."""
    try:
        with open_file(path) as file:
            import json  # most programs need no record, and this takes as long as all they do

            return dict(json.loads(read_whole(file).decode()))
    except (FileNotFoundError, NotADirectoryError, ValueError):
        return {}


def write(path: str, content: bytes, mode: int = 0o600, owner: "Optional[os.stat_result]" = None) -> None:
    """Like `write_file`. The file belongs to the owner of `owner`, otherwise to that of its folder."""
    found = owner or status_of(os.path.dirname(path))
    write_file(path, content, mode, (found.st_uid, found.st_gid))


def layout_record(control: str) -> "Dict[str, Any]":
    """What `layout.py` has recorded about the former start of the server; empty if nothing."""
    return record_in(os.path.join(control, "layout"))


def own_zoo_cfg(control: str, zoo_cfg: str) -> str:
    """The file itself, if zkprov has moved it to a folder of its own and left a link; otherwise `zoo_cfg`."""
    folder = layout_record(control).get("folder")
    if folder and os.path.islink(zoo_cfg) and os.readlink(zoo_cfg) == folder + "/zoo.cfg":
        return str(folder + "/zoo.cfg")
    return zoo_cfg
