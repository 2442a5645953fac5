"""The backups on a simulated machine, as `remote/backup/actions.py` treats them. Each function takes the arguments of its act.

Snapshots and logs have no bytes here, so only configuration files are fetched. A backup that is sent to another host
is copied when its manifest arrives. The name `RECEIVED` stands for that copy.
"""

from __future__ import annotations

import base64
import hashlib
import json
from dataclasses import replace
from fnmatch import fnmatch
from itertools import pairwise, takewhile
from typing import Any

from tests.simulation.edges.host_data import last_logged
from tests.simulation.edges.znodes import identity_of
from tests.simulation.world.machine import Data, Machine, StoredBackup
from tests.simulation.world.world import World
from zkprov.ensemble.ledger.store import RETIRED
from zkprov.model.survey.facts import HistoryIdentity
from zkprov.remote.backup.disk_files import REMEDY
from zkprov.remote.backup.files import BACK_UP_ANOTHER
from zkprov.remote.backup.folder import MANIFEST, RECEIVED
from zkprov.remote.problem import Command, Problem

SNAPSHOT_BYTES = 1000


def copy(machine: Machine, name: str, run: str, data: bool) -> dict[str, Any]:
    """A complete backup of that name stays as it is. Unfinished ones of the same run are removed."""
    known = machine.backups.get(name)
    if known is not None and known.manifest is not None:
        return _contents(known)
    if name == machine.backup_given_up:
        raise Problem("busy", f"the backup {name} was aborted", "use another name")
    for other in [other for other in machine.backups if run and other.endswith(f"-{run}")]:
        _remove_unsealed(machine, other)
    prefix = f"{machine.host.config_dir}/"
    config = {path.removeprefix(prefix): text for path, text in machine.files.items() if path.startswith(prefix)}
    machine.backups[name] = StoredBackup(config, replace(_complete_data(machine)) if data else None)
    return _contents(machine.backups[name])


def data_size(machine: Machine) -> int:
    _complete_data(machine)
    return SNAPSHOT_BYTES


def seal(machine: Machine, name: str, about: dict[str, Any]) -> dict[str, Any]:
    backup = machine.backups.get(name)
    if backup is None:
        raise Problem(
            "unhealthy", f"{_folder(machine, name)} is missing or incomplete", commands=[Command("backup create")]
        )
    numbers = {other: b.manifest["number"] for other, b in machine.backups.items() if b.manifest is not None}
    if backup.manifest is None:
        number = max(numbers.values(), default=0) + 1
        backup.manifest = {**about, **_contents(backup), "name": name, "number": number, "count": len(backup.config)}
    newest_first = sorted(numbers.keys() - {name}, key=numbers.__getitem__, reverse=True)
    numbers[name] = backup.manifest["number"]
    with_data = [other for other in numbers if machine.backups[other].data is not None]
    spared = max(with_data, key=numbers.__getitem__, default=None)
    for other in newest_first[max(1, machine.host.backup_keep) - 1 :]:
        if other != spared:
            del machine.backups[other]
    return backup.manifest


def drop(machine: Machine, name: str) -> None:
    if machine.backups:
        machine.backup_given_up = name
    _remove_unsealed(machine, name)


def restore(machine: Machine, name: str, epoch: int = 0) -> None:
    data = _whole(machine, name).data
    if data is None:
        raise Problem("unhealthy", f"{_folder(machine, name)} has no data", commands=[Command("backup list")])
    if machine.data is not None:
        text = f"{machine.host.data_log_dir}/version-2 is not empty"
        raise Problem("unhealthy", text, "move it away; zkprov overwrites nothing")
    machine.data = replace(data, accepted_epoch=epoch or data.accepted_epoch)


def list_backups(machine: Machine) -> list[dict[str, Any]]:
    return [
        backup.manifest or {"name": name, "size": _contents(backup)["size"], "state": "partial"}
        for name, backup in sorted(machine.backups.items(), reverse=True)
    ]


def whole(machine: Machine, name: str) -> dict[str, Any]:
    """Only configuration files are listed."""
    backup = _whole(machine, name)
    files = [
        {"path": f"config/{path}", "size": len(text.encode()), "sha256": hashlib.sha256(text.encode()).hexdigest()}
        for path, text in backup.config.items()
    ]
    return {**(backup.manifest or {}), "files": files}


def load(machine: Machine, name: str) -> dict[str, Any]:
    """A simulated backup always has what its server has reported."""
    manifest = whole(machine, name)
    return {"zxid": manifest["zxid"], "nodes": manifest["looks"][-1]["nodes"], "release": machine.release}


def damaged(machine: Machine, name: str) -> list[str]:
    _whole(machine, name)
    return []


def read(machine: Machine, name: str, path: str, offset: int, most: int) -> str:
    """Only the manifest and configuration files can be read."""
    backup = _stored(machine, name)
    files = {**backup.config, MANIFEST: json.dumps(backup.manifest and whole(machine, name))} if backup else {}
    text = files.get(path.removeprefix("config/"))
    if text is None:
        raise Problem("unhealthy", f"cannot back up: {_folder(machine, name)}/{path}: No such file or directory")
    return base64.b64encode(text.encode()[offset : offset + most]).decode()


def reached(machine: Machine, data_dir: str) -> dict[str, Any]:
    """Of a backup, or of the server."""
    name = _backup_with(machine, data_dir)
    data = _whole(machine, name).data if name else machine.data
    if data is None or data.snapshot is None:
        return {"damaged": _no_snapshot(machine).text}
    readable = {"accepted": data.accepted_epoch, "current": data.current_epoch, "snapshot": data.snapshot}
    if data.is_damaged:
        log = f"{data_dir}/version-2/log.1"
        sound_part = {"zxid": data.snapshot, "cuts": [(log, 16)]}
        return {**readable, "zxid": data.snapshot, "damaged": f"{log} has a wrong checksum", "sound_part": sound_part}
    return {
        **readable,
        "zxid": max(data.last.zxid, data.snapshot),
        "last_ms": int(data.last.at * 1000) if last_logged(data) else 0,
        "jumps": _jumps(data),
    }


def _jumps(data: Data) -> list[tuple[int, int]]:
    snapshot = data.snapshot or 0
    logged = takewhile(lambda zxid: zxid > snapshot, (step.zxid for step in data.last.backwards()))
    zxids = sorted([snapshot, *logged])
    return [(zxid, (later >> 32 << 32) + 1) for zxid, later in pairwise(zxids) if later >> 32 > zxid >> 32]


def history(machine: Machine, data_dir: str) -> dict[str, Any]:
    """Of a backup, or of the server."""
    name = _backup_with(machine, data_dir)
    saved = _whole(machine, name).data if name else None
    last = (saved or _complete_data(machine)).last
    identity = identity_of(last.tree)
    ids = last.tree.children(RETIRED) if last.tree.get(RETIRED) else []
    rest = {"zxid": last.zxid, "retired": [last.tree.znode(f"{RETIRED}/{one}").data.decode() for one in ids]}
    if not isinstance(identity, HistoryIdentity):
        return {"path": "", "czxid": 0, "ctime_ms": 0, **rest}
    return {"path": identity.path, "czxid": identity.czxid, "ctime_ms": identity.ctime_ms, **rest}


def disk_files(machine: Machine, data: str, log: str) -> list[dict[str, Any]]:
    """The snapshot in the folder `data`, which may be that of the server, one that was moved aside, or a backup."""
    places = {_folder(machine, name): backup.data for name, backup in machine.backups.items()}
    places |= {machine.host.data_dir: machine.data, **machine.data_aside}
    found = places.get(data)
    if found is None or found.snapshot is None:
        raise Problem("no-data", f"no ZooKeeper snapshot or transaction log in {data}", REMEDY)
    return [{"path": f"{data}/version-2/snapshot.{found.snapshot:x}", "size": SNAPSHOT_BYTES}]


def moved_data(machine: Machine, patterns: list[str]) -> list[str]:
    return sorted(place for place in machine.data_aside if any(fnmatch(place, pattern) for pattern in patterns))


def receive(machine: Machine, world: World, path: str, piece: str) -> None:
    """Each file is one piece, and the manifest is the last file."""
    text = base64.b64decode(piece).decode()
    received = machine.received = machine.received or StoredBackup({}, None)
    if path != MANIFEST:
        received.config[path.removeprefix("config/")] = text
        return
    received.manifest = json.loads(text)
    source = world.machines[received.manifest["host"]]
    received.data = source.backups[received.manifest["name"]].data


def drop_received(machine: Machine) -> None:
    machine.received = None


def _stored(machine: Machine, name: str) -> StoredBackup | None:
    return machine.received if name == RECEIVED else machine.backups.get(name)


def _backup_with(machine: Machine, data_dir: str) -> str:
    """The name of the backup that has this data folder; empty for that of the server."""
    return "" if data_dir == machine.host.data_dir else data_dir.split("/")[-2]


def _contents(backup: StoredBackup) -> dict[str, Any]:
    size = sum(map(len, backup.config.values()))
    data = backup.data
    if data is None:
        return {"data": False, "size": size, "zxid": 0, "snapshot": 0}
    return {"data": True, "size": size + SNAPSHOT_BYTES, "zxid": data.last.zxid, "snapshot": data.snapshot}


def _remove_unsealed(machine: Machine, name: str) -> None:
    if name in machine.backups and machine.backups[name].manifest is None:
        del machine.backups[name]


def _whole(machine: Machine, name: str) -> StoredBackup:
    backup = _stored(machine, name)
    if backup is None or backup.manifest is None:
        raise Problem(
            "unhealthy", f"{_folder(machine, name)} is not a complete backup", commands=[Command("backup list")]
        )
    return backup


def _complete_data(machine: Machine) -> Data:
    if machine.data is None or machine.data.snapshot is None:
        raise _no_snapshot(machine)
    return machine.data


def _no_snapshot(machine: Machine) -> Problem:
    return Problem(
        "unusable", f"no complete snapshot in {machine.host.data_dir}/version-2", "check the server", [BACK_UP_ANOTHER]
    )


def _folder(machine: Machine, name: str) -> str:
    return f"{machine.host.backups}/{name}"
