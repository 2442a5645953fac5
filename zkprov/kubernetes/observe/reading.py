"""Reads the server in a running container of a pod: its files, its process, and what the container was made from."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

import msgspec

from zkprov.kubernetes.connect.api import KubernetesApi
from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.kubernetes.containers.kept_files import KeptFiles
from zkprov.kubernetes.observe.files import PodFiles
from zkprov.kubernetes.observe.script import STORE, AnswerPart, Section, run_script
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.config.zoo_cfg import scan_zoo_cfg
from zkprov.model.errors import BadInput
from zkprov.model.host.capacity import heap_flags
from zkprov.model.host.disk_facts import CONFIG_READ_WINDOW_S, Disk, DiskSpace
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.disk import read_host, with_write_times
from zkprov.observe.host.files import NotFetched, NotRead
from zkprov.remote.process.java_options import with_variables
from zkprov.remote.process.working_folder import with_full_paths

_ROUNDS = 24
_TICKS_PER_S = 100
_START_FIELD = 19
"""The place of the start time in /proc/PID/stat, counted from the field after the program's name."""
_ROUNDING_S = 1.0
"""The time of the boot, and those of files, are whole seconds."""


class Expected(msgspec.Struct, frozen=True):
    """What a new container would get from ConfigMaps, and its variables from Secrets. `files`: path → text.

    `kept_paths`: files on volumes that a new container would use
    `untimed`: those of `files` whose time of the last write means nothing
    """

    variables: Mapping[str, str] = {}
    files: Mapping[str, str] = {}
    kept_paths: tuple[str, ...] = ()
    untimed: frozenset[str] = frozenset()

    def __repr__(self) -> str:
        return "Expected(…)"


class PodReading(msgspec.Struct, frozen=True):
    """What was found in a container.

    `disk`: None if no ZooKeeper runs in it, as while its entry point still writes the files
    `folders`: the paths of zoo.cfg, of dataDir and of dataLogDir
    `search_domains`: those of its resolver, which tell the DNS domain of the cluster
    `has_old_objects`: whether what `Expected` has was changed since the server was started
    `kept_files`: those of `Expected.kept_paths`, as far as they can be read
    `heap_flags`: those of the server's command line
    """

    disk: Fact[Disk] | None = None
    folders: tuple[str, str, str] = ("", "", "")
    search_domains: tuple[str, ...] = ()
    has_old_objects: bool = False
    kept_files: KeptFiles = {}
    heap_flags: tuple[str, ...] = ()

    def __repr__(self) -> str:
        return f"PodReading({self.disk})"


def read_container(api: KubernetesApi, pod: str, container: str, expected: Expected) -> PodReading:
    """Usually takes one `exec`. Raises `ApiError`."""
    more = [*expected.files, *expected.kept_paths]
    for _ in range(_ROUNDS):
        try:
            return interpret_answer(pod, run_script(api, pod, container, more), expected)
        except NotFetched as missing:
            # zoo.cfg names a file in a way that the script does not understand, so ask for it by its path
            argument = str(missing) if missing.among == "more" else f"{STORE}{missing}"
            if argument in more:
                break
            more.append(argument)
    raise ApiError(Failure.OTHER, "its zoo.cfg names a file that cannot be fetched", outcome=FactOutcome.JUNK)


def interpret_answer(pod: str, sections: Sequence[Section], expected: Expected) -> PodReading:
    """Raises `NotFetched` for a file that must be asked for."""
    files = PodFiles(sections)
    by_part = {section.part: section for section in sections}
    search_domains = _search_domains(files)
    server = by_part.get(AnswerPart.SERVER)
    if server is None:
        return PodReading(search_domains=search_domains)

    folder = by_part[AnswerPart.WORKING_FOLDER].name
    host = _host_with_folders(pod, server.name, folder, files)
    options = with_variables(server.text.split("\0"), by_part[AnswerPart.ENVIRONMENT].text)
    disk = read_host(host, files, flags_of(options), folder)
    started_s, java_started_s = _latest_starts_s(by_part[AnswerPart.STARTED].text)
    if disk.value is not None:
        value = msgspec.structs.replace(
            with_write_times(disk.value, server.name, files.written_s, java_started_s),
            active=True,
            config_writable=AnswerPart.WRITABLE in by_part,
            spaces=tuple(filter(None, map(_disk_space, sections))),
        )
        disk = msgspec.structs.replace(disk, value=value)

    has_old_variables = _has_other_variables(by_part[AnswerPart.ENVIRONMENT].text, expected.variables)
    has_old_files = any(
        _is_old(Path(path), text, files, None if path in expected.untimed else started_s)
        for path, text in expected.files.items()
    )
    folders = (server.name, host.data_dir, host.data_log_dir)
    return PodReading(
        disk=disk,
        folders=folders,
        search_domains=search_domains,
        has_old_objects=has_old_variables or has_old_files,
        kept_files=_read_all(expected.kept_paths, files),
        heap_flags=heap_flags(server.text.split("\0")),
    )


def _read_all(paths: Sequence[str], files: PodFiles) -> KeptFiles:
    texts: dict[str, str | None] = {}
    for path in paths:
        try:
            texts[path] = files.read(Path(path)).decode("latin-1")
        except FileNotFoundError:
            texts[path] = None
        except (OSError, NotRead):
            continue
    return texts


def _search_domains(files: PodFiles) -> tuple[str, ...]:
    try:
        text = files.read(Path("/etc/resolv.conf")).decode(errors="replace")
    except (OSError, NotRead):
        return ()
    return tuple(domain for line in re.findall(r"^search\s(.*)", text, re.MULTILINE) for domain in line.split())


def _host_with_folders(pod: str, zoo_cfg: str, working_folder: str, files: PodFiles) -> InventoryHost:
    """A host with the folders that zoo.cfg names. No inventory can name others."""
    try:
        settings = scan_zoo_cfg(files.read(Path(zoo_cfg)).decode("latin-1"), zoo_cfg).settings
    except (OSError, NotRead, BadInput):
        settings = {}  # `read_host` reports it
    settings = with_full_paths(settings, working_folder)
    data = posixpath.normpath(settings.get("dataDir") or posixpath.dirname(zoo_cfg))
    logs = posixpath.normpath(settings.get("dataLogDir") or data)
    return InventoryHost(pod, pod, config_file=zoo_cfg, data_dir=data, data_log_dir=logs)


def _latest_starts_s(text: str) -> tuple[float | None, float | None]:
    """The latest times at which the server's process, and Java in it, may have been started, in seconds since 1970.

    An entry point writes zoo.cfg, and then becomes Java by `exec`. Java starts a second thread before it reads any file.

    `text`: the fields of each thread, then the time of the boot
    """
    try:
        *threads, boot = text.splitlines()
        ticks = sorted(int(thread.split()[_START_FIELD]) for thread in threads)
        first_two = [int(boot) + tick / _TICKS_PER_S + _ROUNDING_S for tick in ticks[:2]]
        return first_two[0], first_two[-1]
    except (ValueError, IndexError):
        return None, None


def _disk_space(section: Section) -> DiskSpace | None:
    """The space in an answer of `df -Pk`."""
    if section.part is not AnswerPart.SPACE:
        return None
    match = re.search(r"\s([0-9]{1,19})\s+[0-9]+\s+([0-9]{1,19})\s+[0-9]+%\s", section.text)
    if match is None:
        return None
    size_kib, free_kib = map(int, match.groups())
    return DiskSpace(section.name, free=free_kib * 1024, size=size_kib * 1024)


def _has_other_variables(environment: str, expected: Mapping[str, str]) -> bool:
    """An `exec` gets the variables with which the container was made."""
    present = {name: value for name, _, value in (entry.partition("=") for entry in environment.split("\0"))}
    return bool(environment) and any(present.get(name) != value for name, value in expected.items())


def _is_old(path: Path, text: str, files: PodFiles, started_s: float | None) -> bool:
    """Whether the server was started with another file. The kubelet replaces it after a while, unless it is a `subPath`."""
    try:
        content = files.read(path)
    except FileNotFoundError:
        return True
    except (OSError, NotRead):
        return False
    if content.decode(errors="backslashreplace") != text:
        return True
    written_s = files.written_s(path)
    return written_s is not None and started_s is not None and written_s > started_s + CONFIG_READ_WINDOW_S
