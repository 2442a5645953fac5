"""Changes the configuration files of a simulated machine, as `remote/server/server_files.py` and `remote/server/new_server.py` do."""

from __future__ import annotations

import errno
import hashlib
import json
import os
from collections.abc import Iterable, Mapping

from tests.simulation.edges.host_data import check_no_data, has_files_in, mark_disk
from tests.simulation.edges.host_releases import forget_layout, has_foreign_unit
from tests.simulation.edges.host_state import check_fence, check_stopped
from tests.simulation.world.machine import Machine
from tests.simulation.world.unit import control_dir, with_drop_in
from tests.simulation.world.world import World
from zkprov.hosts.transport import FenceHolder
from zkprov.hosts.zoo_cfg_edit import CHARSET, with_settings
from zkprov.model.host.installed import JAVA_DROP_IN
from zkprov.remote.files.start_paths import flags_drop_in_path
from zkprov.remote.files.zoo_cfg import properties
from zkprov.remote.problem import Problem, disk_problem
from zkprov.remote.server.repair_files import DYNAMIC_FILE
from zkprov.remote.server.server_files import POINTER, check_same_voters


def configure(machine: Machine, world: World, holder: FenceHolder, places: Mapping[str, str]) -> None:
    check_fence(machine, holder)
    check_stopped(machine, "if it is not needed, stop it first")
    check_no_data(machine)
    forget_layout(machine)
    places = dict(places)
    asked = places.pop(f"{machine.host.config_dir}/{JAVA_DROP_IN}", "")
    _write(machine, world, places)
    files = with_drop_in(machine.host, machine.files, asked.split())
    if asked or not has_foreign_unit(machine):
        _set_drop_in(machine, files)
    mark_disk(machine, world)


def _set_drop_in(machine: Machine, files: Mapping[str, str]) -> None:
    path = flags_drop_in_path(machine.host.unit)
    machine.files.pop(path, None)
    if path in files:
        machine.files[path] = files[path]


def write_list(machine: Machine, holder: FenceHolder, path: str, text: str) -> None:
    check_fence(machine, holder)
    check_stopped(machine)
    if _folder_of(path) not in machine.host.dynamic_file_dirs:
        raise Problem("unhealthy", f"{path} is not in the folder of zoo.cfg", "correct dynamicConfigFile in zoo.cfg")
    _read(machine, path)
    machine.files[path] = text


def check_files(machine: Machine, holder: FenceHolder, places: Iterable[str]) -> None:
    check_fence(machine, holder)
    for folder in (_folder_of(place) for place in places if not place.endswith(JAVA_DROP_IN)):
        if not has_files_in(machine, folder):
            raise Problem("unhealthy", f"{folder} is not a folder", "check it on the host")


def replace_files(machine: Machine, world: World, holder: FenceHolder, places: Mapping[str, str]) -> None:
    check_fence(machine, holder)
    check_stopped(machine)
    keep_and_write(machine, world, holder, places)
    if (asked := places.get(flags_drop_in_path(machine.host.unit))) is not None:
        _set_drop_in(machine, with_drop_in(machine.host, machine.files, asked.split()))


def read_zoo_cfg(machine: Machine, moved: str = "") -> str:
    return _read(machine, moved or machine.host.zoo_cfg)


def edit_zoo_cfg(machine: Machine, world: World, holder: FenceHolder, settings: Mapping[str, str]) -> bool:
    path = machine.host.zoo_cfg
    before = read_zoo_cfg(machine)
    after = with_settings(before.encode(CHARSET), settings, path).decode(CHARSET)
    if after != before:
        keep_and_write(machine, world, holder, {path: after})
    return after != before


def put_edited(machine: Machine, world: World, holder: FenceHolder, text: str, was: str) -> None:
    check_fence(machine, holder)
    if hashlib.sha256(read_zoo_cfg(machine).encode(CHARSET)).hexdigest() != was:
        raise Problem("outdated", "zoo.cfg was changed by another program at the same time")
    keep_and_write(machine, world, holder, {machine.host.zoo_cfg: text})


def check_dynamic_file(machine: Machine, text: str) -> None:
    if properties(read_zoo_cfg(machine)).get("dynamicConfigFile") != properties(text).get("dynamicConfigFile"):
        raise Problem("outdated", "zoo.cfg names another dynamic file now")


def check_voters(machine: Machine, server: int, others: dict[str, str]) -> None:
    check_same_voters(machine.host.zoo_cfg, server, others, lambda path: properties(machine.files.get(path, "")))


def put_back(machine: Machine, world: World, holder: FenceHolder, running: bool) -> bool:
    check_fence(machine, holder)
    if not running:
        check_stopped(machine)
    replaced = replaced_files(machine, holder.run)
    for path, former in replaced.items():
        now = machine.files.get(path, "")
        if former is None:
            machine.files.pop(path, None)
        elif (restored := _with_members_of(now, former)) != machine.files.get(path):
            _write(machine, world, {path: restored})
    drop_replaced_files(machine, holder)
    return bool(replaced)


def _with_members_of(now: str, former: str) -> str:
    """The former file with the dynamic file that is named now (R10). If the former file names none, the present one stays."""
    pointers = POINTER.findall(now.encode())
    if not pointers:
        return former
    restored, count = POINTER.subn(lambda _: pointers[-1], former.encode())
    return restored.decode() if count else now


def replaced_files(machine: Machine, run: str) -> dict[str, str | None]:
    """Path → its text before the run; None if the file did not exist."""
    return json.loads(machine.files.get(_kept_path(machine, run), "{}"))


def drop_replaced_files(machine: Machine, holder: FenceHolder) -> None:
    check_fence(machine, holder)
    machine.files.pop(_kept_path(machine, holder.run), None)


def newest_dynamic_file(machine: Machine) -> dict[str, str]:
    matches = filter(None, map(DYNAMIC_FILE.fullmatch, machine.files))
    versions = {int(match[2], 16): match[0] for match in matches if match[1] == machine.host.zoo_cfg}
    if not versions:
        return {}
    path = versions[max(versions)]
    return {"path": path, "text": machine.files[path]}


def write_dynamic_file(machine: Machine, holder: FenceHolder, version: int, text: str) -> str:
    path = f"{machine.host.zoo_cfg}.dynamic.{version:x}"
    check_files(machine, holder, [path])
    read_zoo_cfg(machine)
    machine.files[path] = text
    return path


def keep_and_write(machine: Machine, world: World, holder: FenceHolder, places: Mapping[str, str]) -> None:
    check_files(machine, holder, places)
    former = {path: machine.files.get(path) for path in places} | replaced_files(machine, holder.run)
    machine.files[_kept_path(machine, holder.run)] = json.dumps(former)
    _write(machine, world, places)


def _write(machine: Machine, world: World, places: Mapping[str, str]) -> None:
    machine.files.update(places)
    if machine.host.zoo_cfg in places:
        machine.written_at = world.now


def _read(machine: Machine, path: str) -> str:
    if path not in machine.files:
        raise disk_problem(FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path))
    return machine.files[path]


def _kept_path(machine: Machine, run: str) -> str:
    return f"{control_dir(machine.host)}/before-{run}"


def _folder_of(path: str) -> str:
    return path.rpartition("/")[0]
