"""Creates, lists, checks and restores backups on their host.

A backup is a folder `<dir>/<name>` with `config/` and `data/`. `manifest.json` with the SHA-256 of each file is written last, so a folder
without it is incomplete. Files are copied, not linked, because ZooKeeper truncates finished logs in place.

`p`: the arguments, see `zkprov.hosts.backup_programs`.
"""

import base64
import contextlib
import errno
import hashlib
import json
import os
from typing import Any, Dict, List, Optional

from ..files.file_changes import (
    create_file,
    discard,
    make_folder,
    move,
    remove_file,
    remove_folder,
    remove_tree,
    sync_folder,
    write_file,
)
from ..files.safe_files import Refused, is_folder, is_there, list_folder, status_of
from ..problem import Problem, refusal, result_of
from .files import (
    CHUNK,
    COMPRESSED,
    LOG,
    SNAPSHOT,
    ZEROS,
    check_snapshot,
    config_files,
    data_files,
    epochs,
    filled,
    last_zxid,
    older_files,
    opened,
    reached,
    read_history,
    saved_size,
    size_in_bytes,
    zxid_of,
)
from .folder import (
    FOLDERS,
    MANIFEST,
    UNSEALED,
    check_not_given_up,
    check_private,
    checked,
    drop_received,
    folder_of_backup,
    give_up,
    in_order,
    is_of_another,
    locked,
    make_target,
    manifest,
    names,
    prune,
    receive,
    remove_unfinished,
    sealed,
)

RESERVE = 100_000_000
"""Bytes that stay free on ZooKeeper's disk, because a full one can cause a split (ZOOKEEPER-3701)."""
TRIES = 3


def copy(p: Dict[str, Any], check: bool = False) -> Dict[str, Any]:
    """Copies configuration and epochs, and with `data` also snapshots and logs, for `seal`. A complete backup of that name stays as it is.

    `check`: copy nothing.
    """
    target = folder_of_backup(p)
    if check:
        if sealed(p, target) is not None:
            return {"changed": False}
        data_files(p) if p["data"] else None
        return {"changed": True}
    with locked(p["dir"]):
        known = sealed(p, target)
        if known is not None:
            return {"changed": False, **{k: known.get(k) for k in ("size", "zxid", "snapshot")}}
        check_not_given_up(p)
        remove_unfinished(p)
        for number in range(TRIES):
            make_target(target)
            try:
                return {"changed": True, **copy_files(p, target)}
            except (ValueError, FileNotFoundError) as error:
                # ZooKeeper wrote to a log while it was read, or purged a file
                discard(target)
                if number == TRIES - 1:
                    text = f"cannot back up: {error}"
                    raise Problem(
                        "unhealthy", text, "back up the data of another server (--data-of SERVER); see zkprov check"
                    ) from None
            except BaseException:
                discard(target)
                raise
    raise AssertionError


def data_size(p: Dict[str, Any]) -> int:
    """Bytes of the snapshots and logs that `copy` would save now."""
    snapshots, logs = data_files(p)
    older, before = older_files(p, snapshots, logs)
    return size_of_copies(snapshots + older, logs + before)


def size_of_copies(snapshots: List[str], logs: List[str]) -> int:
    return sum(size_in_bytes(s) for s in snapshots) + sum(saved_size(f) for f in logs)


def copy_files(p: Dict[str, Any], target: str) -> Dict[str, Any]:
    snapshots, logs = data_files(p) if p["data"] else ([], [])
    config = config_files(p)
    older, before = older_files(p, snapshots, logs) if snapshots else ([], [])
    need = size_of_copies(snapshots + older, logs + before)
    check_space(p, need + len(config) * 16_384)
    for folder in FOLDERS:
        make_folder(os.path.join(target, folder))
    files = [save(source, target, path) for source, path in config]
    zxid = 0
    files += [save_snapshot(s, target, "data/version-2/" + os.path.basename(s)) for s in snapshots]
    files += [save(s, target, "data/version-2/" + os.path.basename(s)) for s in older]
    files += [save_log(f, target, "data/version-2/" + os.path.basename(f)) for f in before]
    for source in logs:
        path = "data/version-2/" + os.path.basename(source)
        files.append(save_log(source, target, path))
        try:
            zxid = last_zxid(os.path.join(target, path)) or zxid
        except ValueError as error:
            raise ValueError(f"{source}: {error}") from None
    files += [save(source, target, path) for source, path in epochs(p)]
    at = zxid_of(SNAPSHOT, snapshots[0]) if snapshots else 0
    for folder in ("data/version-2", "data", "config", ""):
        sync_folder(os.path.join(target, folder))
    found = {
        "data": bool(p["data"]),
        "host": p["host"],
        "config_dir": p["config_dir"],
        "files": files,
        "size": sum(f["size"] for f in files),
        "zxid": max(zxid, at),
        "snapshot": at,
    }
    write_file(os.path.join(target, UNSEALED), json.dumps(found).encode())
    sync_folder(p["dir"])
    return {k: found[k] for k in ("size", "zxid", "snapshot")}


def save_snapshot(source: str, target: str, path: str) -> Dict[str, Any]:
    """Copies a snapshot that ZooKeeper will load. Raises ValueError if the copy is damaged."""
    entry = save(source, target, path)
    if not source.endswith(COMPRESSED):
        try:
            check_snapshot(os.path.join(target, path))
        except ValueError as error:
            raise ValueError(f"{source}: {error}") from None
    return entry


def save_log(source: str, target: str, path: str) -> Dict[str, Any]:
    """Copies a log up to its present end, and a few of the zeros after it."""
    end = filled(source)
    return save(source, target, path, end, min(ZEROS, size_in_bytes(source) - end))


def save(
    source: str,
    target: str,
    path: str,
    most: Optional[int] = None,
    zeros: int = 0,
    like: Optional[os.stat_result] = None,
) -> Dict[str, Any]:
    """Copies `source` and syncs the copy to disk. Returns its entry in the manifest.

    `most`: bytes of the source. `zeros`: how many to append. `like`: a folder that gives the copy its owner and permissions; without it,
    only we can read the copy.
    """
    digest = hashlib.sha256()
    size = 0
    owner, mode = ((like.st_uid, like.st_gid), like.st_mode & 0o666) if like else (None, 0o600)
    with opened(source) as file, create_file(os.path.join(target, path), owner, mode) as out:
        while most is None or size < most:
            piece = file.read(CHUNK if most is None else min(CHUNK, most - size))
            if not piece:
                break
            out.write(piece)
            digest.update(piece)
            size += len(piece)
        if zeros > 0:
            out.write(bytes(zeros))
            digest.update(bytes(zeros))
            size += zeros
        out.flush()
        os.fsync(out.fileno())
    return {"path": path, "size": size, "sha256": digest.hexdigest()}


def check_space(p: Dict[str, Any], need: int) -> None:
    """Raises `Problem` unless `need` bytes are free, and `RESERVE` more on a disk of ZooKeeper."""
    free = os.statvfs(p["dir"])
    left = free.f_bavail * free.f_frsize
    disks = {status_of(f).st_dev for f in (p["data_dir"], p["data_log_dir"]) if is_folder(f)}
    reserve = RESERVE if status_of(p["dir"]).st_dev in disks else 0
    if need + reserve > left:
        keeps = f", and {reserve // 1_000_000} MB must stay free for ZooKeeper" if reserve else ""
        text = (
            f"not enough disk space for a backup in {p['dir']}: it needs {mb(need)} MB{keeps}; {mb(left)} MB are free"
        )
        raise Problem("unhealthy", text, "free disk space there, or set zkprov_backup_dir to another disk")


def mb(size: int) -> str:
    return f"{size / 1_000_000:.1f}"


def seal(p: Dict[str, Any]) -> Dict[str, Any]:
    """Writes the manifest of a copy, with `about` in it, and removes all but the newest `keep` backups. Returns `brief` of the manifest."""
    target = folder_of_backup(p)
    with locked(p["dir"]):
        found = sealed(p, target)
        if found is None:
            # `verify` reads the manifest with the same function
            saved = manifest(target, UNSEALED)
            if saved is None or not all(has_file(target, entry) for entry in saved["files"]):
                raise Problem("unhealthy", f"{target} is missing or incomplete", "zkprov backup create")
            number = 1 + max((n for n, _ in in_order(p)), default=0)
            found = {**p["about"], **saved, "name": p["name"], "format": 1, "number": number}
            write_file(os.path.join(target, MANIFEST), json.dumps(found, indent=1, sort_keys=True).encode() + b"\n")
            remove_file(os.path.join(target, UNSEALED))
        prune(p, max(1, p["keep"]))
    return brief(found)


def has_file(target: str, entry: Dict[str, Any]) -> bool:
    """Whether the backup in `target` has this file of its manifest, with the right size."""
    path = os.path.join(target, entry["path"])
    return is_there(path) and size_in_bytes(path) == entry["size"]


def drop(p: Dict[str, Any]) -> None:
    """Removes a copy without manifest. `late`: a program may still be about to start that copy."""
    target = folder_of_backup(p)
    if is_folder(p["dir"]):
        with locked(p["dir"]):
            if p.get("late"):
                give_up(p)
            if not is_there(os.path.join(target, MANIFEST)):
                discard(target)


def restore(p: Dict[str, Any]) -> Dict[str, Any]:
    """Copies the data of a complete backup to data_dir and data_log_dir, which must have no data. The copy belongs to the folders' owner.

    The caller has the fence, and no server runs there. `epoch`, if given, replaces the accepted epoch of the copy.
    """
    files = [e for e in whole(p)["files"] if e["path"].startswith("data/version-2/")]
    if not any(SNAPSHOT.fullmatch(os.path.basename(e["path"])) for e in files):
        raise Problem("unhealthy", f"{folder_of_backup(p)} has no data", "zkprov backup list")
    folders = list(dict.fromkeys((p["data_log_dir"], p["data_dir"])))
    for folder in folders:
        there = os.path.join(folder, "version-2")
        if is_there(there) and (not is_folder(there) or list_folder(there)):
            raise Problem("unhealthy", f"{folder}/version-2 is not empty", "move it away; zkprov overwrites nothing")
    for folder in folders:
        like = status_of(folder)
        remove_tree(os.path.join(folder, UNFINISHED))
        # the owner is set at once, because another user could put something else under that name later
        make_folder(os.path.join(folder, UNFINISHED), like.st_mode & 0o777, (like.st_uid, like.st_gid))
    for entry in files:
        name = os.path.basename(checked(entry["path"]))
        folder = p["data_log_dir"] if LOG.fullmatch(name) else p["data_dir"]
        source = os.path.join(folder_of_backup(p), entry["path"])
        laid = save(source, os.path.join(folder, UNFINISHED), name, like=status_of(folder))
        if laid["sha256"] != entry["sha256"]:
            raise Problem(
                "unhealthy", f"{entry['path']} of {p['name']} has changed since the backup: its SHA-256 differs"
            )
    if p.get("epoch"):
        like = status_of(p["data_dir"])
        accepted = os.path.join(p["data_dir"], UNFINISHED, "acceptedEpoch")
        write_file(accepted, str(p["epoch"]).encode(), like.st_mode & 0o666, (like.st_uid, like.st_gid))
    # data_dir comes last: without its version-2, a server takes its disk for an empty one
    for folder in folders:
        unfinished = os.path.join(folder, UNFINISHED)
        there = os.path.join(folder, "version-2")
        sync_folder(unfinished)
        if is_folder(there):
            remove_folder(there)
        move(unfinished, there)
        sync_folder(folder)
    return {"files": len(files)}


UNFINISHED = ".version-2.part"


def brief(found: Dict[str, Any]) -> Dict[str, Any]:
    """A manifest with the number of its files instead of the files."""
    return {**{k: v for k, v in found.items() if k != "files"}, "count": len(found["files"])}


def list_backups(p: Dict[str, Any]) -> List[Dict[str, Any]]:
    """The manifests without their files, newest first. An incomplete backup has only name, size and state."""
    found = []
    for name in names(p["dir"]):
        folder = os.path.join(p["dir"], name)
        known = manifest(folder)
        unread = known is None and is_there(os.path.join(folder, MANIFEST))
        if unread:
            # it may have been written just now; if it still cannot be read, it is damaged
            known = manifest(folder)
        if known is None and is_folder(folder):
            found.append({"name": name, "size": size_of(folder), "state": "damaged" if unread else "partial"})
        elif known and not is_of_another(p, known):
            found.append({**brief(known), "name": name, "state": "whole"})
    return found


def size_of(folder: str) -> int:
    """Bytes of all files in a folder. Files that are removed meanwhile do not count."""
    total = 0
    for at, _, files in os.walk(folder):
        for name in files:
            with contextlib.suppress(FileNotFoundError):
                total += os.path.getsize(os.path.join(at, name))
    return total


def whole(p: Dict[str, Any]) -> Dict[str, Any]:
    """The manifest. Raises `Problem` if the backup is incomplete."""
    if is_there(p["dir"]):
        check_private(p["dir"])
    found = manifest(folder_of_backup(p))
    if found is None:
        raise Problem("unhealthy", f"{folder_of_backup(p)} is not a complete backup", "zkprov backup list")
    return found


def damaged(p: Dict[str, Any]) -> List[str]:
    """A sentence for each file that differs from the manifest."""
    wrong = []
    for entry in whole(p)["files"]:
        path = os.path.join(folder_of_backup(p), checked(entry["path"]))
        try:
            digest = hashlib.sha256()
            size = 0
            with opened(path) as file:
                for piece in iter(lambda: file.read(CHUNK), b""):
                    digest.update(piece)
                    size += len(piece)
        except FileNotFoundError:
            wrong.append(f"{entry['path']} is missing")
            continue
        if digest.hexdigest() != entry["sha256"]:
            wrong.append(
                f"{entry['path']} has changed since the backup: {size} bytes instead of {entry['size']}, or another SHA-256"
            )
    return wrong


def read(p: Dict[str, Any]) -> str:
    """Up to `most` bytes of a file of the backup, from `offset`, in base64."""
    path = MANIFEST if p["path"] == MANIFEST else checked(p["path"])
    with opened(os.path.join(folder_of_backup(p), path)) as file:
        file.seek(p["offset"])
        return base64.b64encode(file.read(p["most"])).decode()


def history(p: Dict[str, Any]) -> Dict[str, Any]:
    """Like `read_history`, but raises `Problem`."""
    try:
        return read_history(p)
    except (ValueError, EOFError) as error:
        text = f"cannot read which history the data belongs to: {error}"
        raise Problem("unhealthy", text, "see zkprov check; if the disk is damaged, start its server first") from None


ACTS = {
    "copy": copy,
    "data_size": data_size,
    "seal": seal,
    "drop": drop,
    "list": list_backups,
    "whole": whole,
    "damaged": damaged,
    "read": read,
    "reached": reached,
    "restore": restore,
    "history": history,
    "receive": receive,
    "drop_received": drop_received,
}  # type: Dict[str, Any]


def backup_problem(error: OSError, p: Dict[str, Any]) -> Problem:
    if isinstance(error, Refused):
        return refusal(error)
    where = error.filename or p.get("dir", "the disk")
    full = error.errno in (errno.ENOSPC, errno.EDQUOT)
    remedies = {errno.EROFS: "mount it for writing", errno.EACCES: "let zkprov become root there: ansible_become: true"}
    remedy = "free disk space, or set zkprov_backup_dir to another disk" if full else remedies.get(error.errno or 0, "")
    return Problem(
        "unhealthy", f"cannot back up: {where}: {error.strerror or error}", remedy or "correct zkprov_backup_dir"
    )


def answer(p: Dict[str, Any]) -> Dict[str, Any]:
    def act() -> Any:
        try:
            return ACTS[p["act"]](p)
        except ValueError as error:
            raise Problem("unhealthy", f"invalid path in the backup: {error}", "zkprov backup list") from None

    return result_of(act, lambda error: backup_problem(error, p))


if "ARGUMENTS" in globals():
    print(json.dumps(answer(globals()["ARGUMENTS"])))
