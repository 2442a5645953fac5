"""Reads `zkprov_dependents`: the systems that keep their state in the ensemble."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from typing import Any

import msgspec

from zkprov.inventory.host_variables import problem_with
from zkprov.inventory.kafka import ACCESS_KEYS, broker_access
from zkprov.inventory.text_values import structured, unquoted
from zkprov.inventory.validators import checked_name
from zkprov.model.errors import BadInput
from zkprov.model.inventory.dependents import PRESETS, VARIABLE, Dependent, Paths, Watch

KEYS = ("preset", "name", "chroot", "members", "brokers", "watch", "command", "paths", *ACCESS_KEYS)
PATHS = Paths.__struct_fields__
FLAGS = ("renamed", "roster")
WATCH_WORDS = {
    **dict.fromkeys(("stop", "on", "true", "yes"), Watch.STOP),
    "warn": Watch.WARN,
    **dict.fromkeys(("off", "false", "no"), Watch.OFF),
}
_PATH = re.compile(r"(/[^/]+)+")
_OPEN_ENDED = re.compile(r"/\*\*(/\*\*?)?$|/\*\*/\*\*?/")
EXAMPLE = "write a list, such as [{preset: kafka, chroot: /kafka, brokers: [k1:9092, k2:9092, k3:9092]}]"


def dependents_of(path: str, variables: Mapping[str, Mapping[str, Any]]) -> tuple[Dependent, ...]:
    """The systems of a group, from the variables of its hosts. Raises `BadInput`."""
    by_host = {name: structured(values[VARIABLE]) for name, values in variables.items() if values.get(VARIABLE)}
    if not by_host:
        return ()
    name, systems = next(iter(by_host.items()))
    if any(other != systems for other in by_host.values()):
        raise BadInput(f"{VARIABLE} differs between hosts", place=path, remedy="set it once, for the whole group")
    entries = systems if isinstance(systems, list) else [systems]
    try:
        dependents = tuple(_dependent(unquoted(entry)) for entry in entries)
        _check_distinct(dependents)
    except ValueError as error:
        what = f"{VARIABLE}: {problem_with(VARIABLE, variables[name], error)}"
        raise BadInput(what, place=f"{path}: {name}", remedy=EXAMPLE) from None
    return dependents


def _check_distinct(systems: tuple[Dependent, ...]) -> None:
    seen = set()
    for name in map(str, systems):
        if name in seen:
            raise ValueError(f"{name} is in it twice")
        seen.add(name)


def _dependent(entry: object) -> Dependent:
    """One system: the name of its preset, or a dictionary. Raises ValueError."""
    system = {"preset": entry} if isinstance(entry, str) else entry
    if not isinstance(system, dict):
        raise ValueError(f"not a system: {entry!r:.60}")
    if unknown := next((key for key in system if key not in KEYS), ""):
        raise ValueError(f"unknown key {unknown!r:.40}; there are {', '.join(KEYS)}")
    preset = _text(system, "preset").lower()
    if preset and preset not in PRESETS:
        raise ValueError(f"there is no preset {preset!r:.40}; there are {', '.join(PRESETS)}")
    paths = PRESETS.get(preset, Paths())
    if own := system.get("paths"):
        paths = _paths(own, paths)
    if paths == Paths():
        raise ValueError("a system needs a preset or paths")
    chroot = _text(system, "chroot").rstrip("/")
    if chroot and not _PATH.fullmatch(chroot):
        raise ValueError(f"chroot is not a path of a znode: {chroot!r:.60}")
    brokers = _list(system, "brokers")
    access = broker_access(system, preset, brokers)
    # the znode of a broker is named by its id
    registered = tuple(str(access.ids.get(address, address)) for address in access.brokers) if access else brokers
    expected = _list(system, "members") + registered

    command = _text(system, "command")
    shlex.split(command)  # ValueError for an open quote
    return Dependent(
        name=_text(system, "name") or preset or "application",
        paths=paths,
        chroot=chroot,
        expected=expected,
        watch=_watch(system.get("watch", "stop")),
        command=command,
        access=access,
    )


def _watch(value: object) -> Watch:
    """YAML reads an unquoted `off` as false."""
    word = str(unquoted(value)).strip().lower()
    if word not in WATCH_WORDS:
        raise ValueError(f"watch must be stop, warn or off, not {value!r:.40}")
    return WATCH_WORDS[word]


def _paths(entry: object, preset: Paths) -> Paths:
    if not isinstance(entry, dict):
        raise ValueError(f"paths: not a dictionary; there are {', '.join(PATHS)}")
    if unknown := next((key for key in entry if key not in PATHS), ""):
        raise ValueError(f"paths: unknown key {unknown!r:.40}; there are {', '.join(PATHS)}")

    fields: dict[str, Any] = {}
    for key, value in entry.items():
        if key in FLAGS:
            fields[key] = str(value).lower() in ("true", "yes", "on", "1")
            continue
        paths = _list(entry, key)
        _check_paths(key, paths)
        is_single = key == "found"
        fields[key] = next(iter(paths), "") if is_single else paths
    return msgspec.structs.replace(preset, **fields)


def _check_paths(key: str, paths: tuple[str, ...]) -> None:
    if invalid := next((path for path in paths if not _PATH.fullmatch(path)), ""):
        raise ValueError(f"paths: {key} is not a path of a znode: {invalid!r:.60}")
    if open_ended := next((path for path in paths if _OPEN_ENDED.search(path)), ""):
        raise ValueError(f"paths: a fixed name must follow ** in {open_ended!r:.60}")


def _text(system: Mapping[str, object], key: str) -> str:
    value = unquoted(system.get(key) or "")
    if not isinstance(value, str) or (value and not checked_name(value)):
        raise ValueError(f"{key} is not a line of text: {value!r:.60}")
    return value


def _list(system: Mapping[str, object], key: str) -> tuple[str, ...]:
    """A list of texts, also if it is written as one text with commas."""
    value = structured(system.get(key) or [])
    items = value.split(",") if isinstance(value, str) else value
    if not isinstance(items, list) or not all(isinstance(item, str | int) for item in items):
        raise ValueError(f"{key} is not a list: {value!r:.60}")
    return tuple(_text({key: str(item)}, key) for item in items if str(item).strip())
