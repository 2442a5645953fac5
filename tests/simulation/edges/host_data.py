"""The data folders of a simulated machine: their marks, their logs, and their move aside.

A machine has no empty folders and no mount points.
"""

from __future__ import annotations

import shlex

from tests.simulation.edges.host_state import check_fence, check_stopped
from tests.simulation.world.history import Transaction
from tests.simulation.world.machine import Data, Machine
from tests.simulation.world.world import World
from zkprov.hosts.paths import paths_to_move_aside, place_aside
from zkprov.hosts.transport import FenceHolder
from zkprov.model.host import disk_mark
from zkprov.remote.problem import Problem
from zkprov.remote.server.data_folders import conflict, folder_within


def has_files_in(machine: Machine, folder: str) -> bool:
    prefix = f"{folder}/"
    return any(path.startswith(prefix) for path in machine.files)


def is_there(machine: Machine, path: str) -> bool:
    """Whether the machine has this file, or anything in this folder."""
    data_folders = [*machine.data_aside, *([machine.host.data_dir] if machine.data or machine.has_vote_barrier else [])]
    holds_data = any(f"{folder}/".startswith(f"{path}/") for folder in data_folders)
    return holds_data or path in machine.files or has_files_in(machine, path)


def exists(machine: Machine) -> bool:
    return any(is_there(machine, path) for path in paths_to_move_aside(machine.host))


def check_no_data(machine: Machine) -> None:
    if machine.data is None:
        return
    folder = machine.host.data_dir
    text = f"{folder}/version-2 is not empty: a new server must have no data (R5)"
    command = f"mv {shlex.quote(folder)} {shlex.quote(folder)}.set-aside"
    raise Problem("unhealthy", text, f"if it is not needed, move it away: {command}")


def set_aside(machine: Machine, label: str) -> None:
    check_stopped(machine)
    sources = [path for path in paths_to_move_aside(machine.host) if is_there(machine, path)]
    for source in sources:
        if is_there(machine, f"{source}.{label}"):
            raise conflict(source, f"{source}.{label}")
    for source in sources:
        for path in [path for path in machine.files if f"{path}/".startswith(f"{source}/")]:
            machine.files[f"{source}.{label}{path.removeprefix(source)}"] = machine.files.pop(path)
    machine.has_vote_barrier = False
    place = place_aside(machine.host, label)
    if machine.data is not None:
        machine.data_aside[place] = machine.data
        machine.data = None


def mark_disk(machine: Machine, world: World) -> str:
    host = machine.host
    files = machine.files
    disk, note = (f"{host.data_dir}/{name}" for name in (disk_mark.DISK, disk_mark.NOTE))
    copies = [f"{folder}/version-2/{disk_mark.COPY}" for folder in (host.data_dir, host.data_log_dir)]
    mark = files.get(disk)
    is_noted = mark is not None and files.get(note) == mark
    has_marked_data = machine.data is not None and all(files.get(copy) == mark for copy in copies)
    if mark is None or (is_noted and not has_marked_data):
        mark = files[disk] = f"{world.random.getrandbits(64):016x}\n"
    if machine.data is not None:
        files.update(dict.fromkeys((*copies, note), mark))
        machine.has_vote_barrier &= not machine.data.may_vote
    return mark.strip()


def last_logged(data: Data) -> int | None:
    """The zxid of the last transaction in the log; None if the snapshot has all transactions."""
    return data.last.zxid if data.last.zxid > (data.snapshot or 0) else None


def log_names(data: Data) -> tuple[int, ...]:
    """The zxids in the names of the logs, rising. A log begins after the snapshot, and another with each later epoch."""
    snapshot = data.snapshot or 0
    begins = []
    step: Transaction | None = data.last
    while step is not None and step.zxid > snapshot:
        epoch_begins = step.epoch << 32
        begins.append(min(step.zxid, max(snapshot, epoch_begins) + 1))
        if epoch_begins <= snapshot:
            break
        while step is not None and step.zxid >= epoch_begins:
            step = step.before
    return tuple(reversed(begins))


def logged_transaction(machine: Machine, zxid: int | None) -> tuple[int, int] | None:
    """The checksum stands for the leader that made the transaction."""
    data = machine.data
    if data is None or last_logged(data) is None:
        return None
    wanted = data.last.zxid if zxid is None else zxid
    if wanted <= (data.snapshot or 0):
        return None
    # one `Transaction` may stand for several writes
    covering = [step for step in data.last.backwards() if step.zxid >= wanted and step.epoch == wanted >> 32]
    return (wanted, covering[-1].reign) if covering else None


def add_vote_barrier(machine: Machine, holder: FenceHolder) -> None:
    check_fence(machine, holder)
    machine.has_vote_barrier = True


def empty_data(machine: Machine, holder: FenceHolder, label: str, server: int, bars_vote: bool) -> list[str]:
    check_fence(machine, holder)
    check_stopped(machine)
    host = machine.host
    machine.has_vote_barrier = bars_vote
    machine.files.setdefault(f"{host.data_dir}/myid", f"{server}\n")
    if machine.data is None:
        return []
    place = folder_within(host.data_dir, label)
    if place in machine.data_aside:
        raise conflict(f"{host.data_dir}/version-2", place)
    machine.data_aside[place] = machine.data
    machine.data = None
    for folder in (host.data_dir, host.data_log_dir):
        machine.files.pop(f"{folder}/version-2/{disk_mark.COPY}", None)
    return [place]
