"""Finds the files from which Ansible reads an inventory, and reads them within their limits."""

from __future__ import annotations

import os
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path

from zkprov import limited_read
from zkprov.model.errors import BadInput
from zkprov.model.inventory_sources import SEPARATOR, sources_of
from zkprov.model.limits import INVENTORY_FILE, INVENTORY_FILES, INVENTORY_TOTAL, TooLarge

YAML_SUFFIXES = (".yml", ".yaml", ".json")
VARIABLE_FOLDERS = ("group_vars", "host_vars")
VAULT_HEADER = b"$ANSIBLE_VAULT"
# The default of Ansible's INVENTORY_IGNORE_EXTS. Before ansible-core 2.19, it also has `.ini`.
_IGNORED_ENDS = (".pyc", ".pyo", ".swp", ".bak", "~", ".rpm", ".md", ".txt", ".rst", ".orig", ".cfg", ".retry")
_PROGRAM_HEADERS = (b"#!", b"\x7fELF")


class Kind(Enum):
    HOSTS = auto()  # an inventory in INI, YAML or TOML
    VARIABLES = auto()  # a file below group_vars or host_vars
    PROGRAM = auto()  # prints an inventory
    IGNORED = auto()  # Ansible reads it only if ansible.cfg says so


@dataclass(frozen=True)
class SourceFile:
    """`path` is relative if its source is. `content` is empty for a program and for an ignored file."""

    path: Path
    kind: Kind
    status: os.stat_result
    content: bytes = b""

    @property
    def is_vaulted(self) -> bool:
        return self.content.startswith(VAULT_HEADER)

    @property
    def text(self) -> str:
        return self.content.decode(errors="replace")


def absolute_sources(path: str) -> list[str]:
    return [str(Path(source).absolute()) for source in sources_of(path)]


def source_files(path: str) -> list[SourceFile]:
    """The files of all sources, always in the same order.

    Raises `BadInput` for a source that is missing, and for files that cannot be read or are beyond a limit.
    """
    _check_sources(path)
    files: dict[Path, SourceFile] = {}
    size = 0
    try:
        for source in sources_of(path):
            for file, kind in _files_of(Path(source)):
                if file in files:
                    continue
                files[file] = _read(file, kind)
                size += len(files[file].content)
                if len(files) > INVENTORY_FILES.most:
                    raise TooLarge(INVENTORY_FILES, source)
                if size > INVENTORY_TOTAL.most:
                    raise TooLarge(INVENTORY_TOTAL, source)
    except OSError as error:
        raise BadInput(f"cannot read the inventory: {error.strerror}", place=str(error.filename or path)) from None
    return list(files.values())


def _check_sources(path: str) -> None:
    comma = "Ansible reads a path with a comma as a list of hosts"
    if SEPARATOR in path and os.path.exists(path):  # noqa: PTH110 — Path raises an error for a name that is too long
        raise BadInput(comma, place=path, remedy="rename it")
    for source in sources_of(path):
        if not os.path.exists(source):  # noqa: PTH110
            remedy = "name an Ansible inventory with -i"
            raise BadInput("there is no such inventory", place=source or "-i", remedy=remedy)
        if SEPARATOR in str(Path(source).absolute()):
            raise BadInput(comma, place=str(Path(source).absolute()), remedy="rename it")


def _files_of(source: Path) -> Iterator[tuple[Path, Kind]]:
    if source.is_dir():
        for file in _files_below(source, set(), skipped=(*VARIABLE_FOLDERS, "vars_plugins")):
            yield file, Kind.IGNORED if file.name.endswith(_IGNORED_ENDS) else Kind.HOSTS
    else:
        yield source, Kind.HOSTS
    folder = source if source.is_dir() else source.parent
    for name in VARIABLE_FOLDERS:
        for file in _files_below(folder / name, set()):
            # the file of a host may be named like the host, with dots
            is_read = file.suffix.lower() in ("", *YAML_SUFFIXES) or file.parent == folder / name
            yield file, Kind.VARIABLES if is_read and not file.name.endswith(_IGNORED_ENDS) else Kind.IGNORED


def _files_below(folder: Path, seen: set[Path], skipped: tuple[str, ...] = ()) -> Iterator[Path]:
    """The files that are not hidden. Like Ansible, this follows links. `seen`: the folders so far."""
    if not folder.is_dir() or folder.resolve() in seen:
        return
    seen.add(folder.resolve())
    for entry in sorted(folder.iterdir()):
        if entry.name.startswith(".") or entry.name in skipped:
            continue
        if entry.is_dir():
            yield from _files_below(entry, seen, skipped)
        elif entry.exists():
            yield entry


def _read(file: Path, kind: Kind) -> SourceFile:
    status = file.stat()
    if kind is Kind.IGNORED:
        return SourceFile(file, kind, status)
    if kind is Kind.HOSTS and _is_program(file):
        return SourceFile(file, Kind.PROGRAM, status)
    return SourceFile(file, kind, status, limited_read.read_bytes(file, INVENTORY_FILE))


def _is_program(file: Path) -> bool:
    """The mode alone does not tell: on a disk of Windows, every file is executable."""
    if not os.access(file, os.X_OK):
        return False
    with limited_read.open_file(file) as opened:
        return opened.read(4).startswith(_PROGRAM_HEADERS)
