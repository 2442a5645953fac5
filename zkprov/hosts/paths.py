"""The paths of a server's files and folders on its host."""

from __future__ import annotations

import re
from collections.abc import Container, Mapping
from pathlib import PurePosixPath

from zkprov.model.errors import BadInput
from zkprov.model.host.installed import JAVA_DROP_IN
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.ledger_entries import ASIDE

# Files outside the folder of zoo.cfg. `initialize` is in dataLogDir, next to version-2, whatever the documentation of ZooKeeper says.
MYID = "myid"
INITIALIZE = "initialize"


def place_of(host: InventoryHost, name: str) -> str:
    """The path of the file `name` on `host`. Raises `BadInput` for anything but a plain file name."""
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}", name):
        raise BadInput(f"not a plain file name: {name!r}", place=host.name, remedy="name files without folders")
    folder = {MYID: host.data_dir, INITIALIZE: host.data_log_dir}.get(name, host.config_dir)
    return host.zoo_cfg if name == "zoo.cfg" else str(PurePosixPath(folder) / name)


def places_of(host: InventoryHost, files: Mapping[str, str]) -> dict[str, str]:
    """Path → text of a member's files. Raises `BadInput` for `myid`, `initialize` and dynamic files, which are never replaced."""
    places = {}
    for name, text in files.items():
        if name in (MYID, INITIALIZE) or name.startswith("zoo.cfg.dynamic"):
            raise BadInput(
                f"zkprov does not replace {name} of a member", place=host.name, remedy="leave it unchanged (R5, R10)"
            )
        unit = f"/etc/systemd/system/{host.unit}.service"
        places[{"unit": unit, JAVA_DROP_IN: f"{unit}.d/{name}"}.get(name) or place_of(host, name)] = text
    return places


def transaction_log_dir(host: InventoryHost) -> str:
    return f"{host.data_log_dir or host.data_dir}/version-2"


def dynamic_file(host: InventoryHost, path: str) -> str:
    """The checked `path`. Raises `BadInput` unless it is a full path. Only the host can tell whether it is next to zoo.cfg."""
    place = PurePosixPath(path)
    if not place.is_absolute() or not place.name or ".." in place.parts:
        raise BadInput(f"no file in {host.config_dir}: {path}", place=host.name, remedy="name the dynamic file there")
    return str(place)


def folders_of(host: InventoryHost) -> tuple[str, ...]:
    """The different ones of config_dir, data_dir and data_log_dir, without those within another."""
    distinct = dict.fromkeys((host.config_dir, host.data_dir, host.data_log_dir))
    paths = [PurePosixPath(folder) for folder in distinct]
    return tuple(str(path) for path in paths if not any(other in path.parents for other in paths))


def paths_to_move_aside(host: InventoryHost) -> tuple[str, ...]:
    """The server's folders, and its files in a folder that other programs may use. zoo.cfg comes first, so that no server can start."""
    folders = folders_of(host)
    within = any(PurePosixPath(host.zoo_cfg).is_relative_to(folder) for folder in folders)
    return folders if within else (host.zoo_cfg, f"{host.zoo_cfg}.dynamic.next", *folders)


def place_aside(host: InventoryHost, label: str, within: Container[str] = (), folder: str = "") -> str:
    """The path of data_dir, or of `folder`, after it was moved aside with `label`. `within`: the folders that are mount points."""
    data = PurePosixPath(folder or host.data_dir)
    outer = next(moved for moved in folders_of(host) if data.is_relative_to(moved))
    place = f"{outer}/{ASIDE}{label}" if outer in within else f"{outer}.{label}"
    return str(PurePosixPath(place) / data.relative_to(outer))


def possible_places_aside(host: InventoryHost, label: str, folder: str = "") -> tuple[str, str]:
    """`place_aside` for an ordinary folder, and for a mount point. Only the host can tell which of them applies."""
    return place_aside(host, label, (), folder), place_aside(host, label, folders_of(host), folder)


def checked_label(label: str) -> str:
    """The checked `label`, the end of a folder's name. Raises `BadInput`."""
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", label):
        raise BadInput(f"invalid label for a folder: {label!r}", remedy="use letters, digits, dots and hyphens")
    return label
