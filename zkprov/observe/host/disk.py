"""Reads one server's files: the configuration that it acts under, its id, and whether it has data.

Problems with the files are part of the result, not exceptions.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping
from pathlib import Path, PureWindowsPath
from typing import NamedTuple

from msgspec.structs import replace

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server_ids import id_in
from zkprov.model.config.dynamic_config import read_members, version_from_file_name
from zkprov.model.config.java_properties import ignored_by_mark, notes_of_twice, scan
from zkprov.model.config.jvm_flags import Flags
from zkprov.model.config.starting import StartProblem, start_problems
from zkprov.model.config.zoo_cfg import POINTER, ZooCfg, parse_zoo_cfg, scan_zoo_cfg
from zkprov.model.disclosure import Withheld, public_value
from zkprov.model.errors import BadInput
from zkprov.model.host import disk_mark
from zkprov.model.host.certificates import LOCATIONS, Stores, of_stores
from zkprov.model.host.disk_facts import (
    CONFIG_READ_WINDOW_S,
    MAX_GAP_BETWEEN_CONFIG_WRITES_S,
    ConfigOnDisk,
    Disk,
    History,
)
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.cache import cached
from zkprov.observe.host.files import Files, LocalFiles, NotRead
from zkprov.observe.host.key_stores import inventory_stores, stores_of
from zkprov.remote.files.dynamic_files import newest_dynamic_file
from zkprov.remote.files.safe_files import list_folder
from zkprov.remote.process.working_folder import has_relative_path, with_full_paths

ZOO_CFG = "zoo.cfg"
SAMPLE = "zoo_sample.cfg"
"""The example in ZooKeeper's archive, in the folder where zoo.cfg belongs."""
NAMES = (".cfg", ".conf", ".properties")
NEXT = ".dynamic.next"
"""Added to the name of zoo.cfg, for the file with a configuration that is not committed yet."""
_ROUNDING_S = 2.0
"""The start of a process and the time of a file may each be rounded to a second."""


def read_folder(folder: Path, name: str) -> Fact[Disk]:
    """One server's files in a flat `folder` (`zkprov prove DIR`), with sources such as `<name>/zoo.cfg:9`.

    `dynamicConfigFile` is looked up by its base name in `folder`. Such folders mostly have
    configuration files only, so a server without a `version-2` counts as one with data, which may
    vote.

    Outcomes: OK (with `problems`), ABSENT (no files), DENIED, JUNK (another I/O error).
    """
    return _DiskReading(folder, name).disk([folder])


def read_host(
    host: InventoryHost, files: Files | None = None, flags: Flags | None = None, working_folder: str = ""
) -> Fact[Disk]:
    """The files of a host, in the folders that its inventory names (and its zoo.cfg, for the
    data). Sources are full paths.

    `files`: fetched from another host; by default this machine's. `flags`: those of the server that
    runs on these files, if known. If zoo.cfg names other data folders than the inventory, that is a
    problem, and all of them are read. `working_folder`: where relative paths begin; empty if it is unknown.
    """
    reading = _DiskReading(Path(host.zoo_cfg_dir), host.zoo_cfg_dir, Path(host.zoo_cfg).name, files=files, flags=flags)
    reading.working_folder = working_folder
    fact = reading.disk([Path(host.data_dir), Path(host.data_log_dir or host.data_dir)])
    if fact.value is None:
        return fact
    planned = inventory_stores(host, reading.files, fact.value.real_settings)
    for store in (*fact.value.stores.by_field.values(), *planned.by_field.values()):
        if store.is_unanswered:
            return Fact(fact.source, FactOutcome.TIMEOUT, detail=f"{store.path}: {store.problem}")
    is_static = fact.value.start_config is not None and POINTER not in fact.value.settings
    superseded = reading.superseded(zoo_cfg_places(host)) if is_static and fact.value.has_data else None
    return replace(fact, value=replace(fact.value, planned_stores=planned, superseded=superseded))


def zoo_cfg_places(host: InventoryHost) -> list[str]:
    """Its zoo.cfg, and where an adoption may have moved that."""
    return [host.zoo_cfg, f"{host.own_config_dir}/{ZOO_CFG}", f"{host.lasting_config_dir}/{ZOO_CFG}"]


def with_write_times(
    disk: Disk, zoo_cfg: str, written_s: Callable[[str], float | None], started_s: float | None
) -> Disk:
    """Add whether zoo.cfg and the stores were written after the start of the server, and whether ZooKeeper wrote zoo.cfg.

    `written_s`: path → when that file was written. Both times are seconds since 1970, or None if unknown.
    """
    zoo_cfg_s = written_s(zoo_cfg)
    if zoo_cfg_s is None or started_s is None:
        return disk
    is_newer = zoo_cfg_s > started_s + CONFIG_READ_WINDOW_S
    # a configuration that ZooKeeper writes has a version
    dynamic_s = written_s(disk.start_config.source) if disk.start_config and disk.start_config.members.version else None
    is_together = dynamic_s is not None and abs(dynamic_s - zoo_cfg_s) <= MAX_GAP_BETWEEN_CONFIG_WRITES_S
    stores = disk.stores.loaded_at(started_s + CONFIG_READ_WINDOW_S)
    return replace(
        disk,
        stores=stores,
        history=replace(disk.history, began_in_process=_began_after(disk.history, started_s), loaded_s=started_s),
        written_since=is_newer,
        written_by_server=is_newer and is_together,
    )


def _began_after(history: History, started_s: float) -> bool:
    """An empty server writes `snapshot.0` at its start, and a purge deletes that file first."""
    has_first_file = 0 in history.snapshots
    return has_first_file and history.oldest_s is not None and history.oldest_s >= started_s - _ROUNDING_S


class _Marks(NamedTuple):
    """`disk_id` is empty if the data carried the mark once and no longer does, because then it was wiped.

    `data_marked`: the data carries the disk's mark too. `wiped`: data that was recorded here is gone.
    """

    disk_id: str = ""
    data_marked: bool = False
    wiped: bool = False


class _DiskReading:
    """Reads one server's files and collects what is wrong with them.

    ZooKeeper 3.9.5 uses them as follows (`QuorumPeerConfig.parse`, `FileTxnSnapLog`):

    - zoo.cfg holds the configuration, or names a `dynamicConfigFile`. With both, the server does
      not start, and there is no `start_config`.
    - Without a `server.N` line in either, the server is standalone. Its
      configuration is known, and empty.
    - `<zoo.cfg>.dynamic.next` is read only if zoo.cfg names a `dynamicConfigFile`, and obeyed only
      with `reconfigEnabled=true`.
    - `initialize` is looked for in dataLogDir, next to its `version-2`.
    """

    def __init__(
        self, config: Path, label: str, name: str = "", *, files: Files | None = None, flags: Flags | None = None
    ) -> None:
        """`name`: of zoo.cfg on a host; empty for a flat folder, in which it is looked for."""
        self.config = config
        self.files = files or LocalFiles()
        self.label = label
        self.flat = not name
        self.flags = flags
        self.working_folder = ""
        self.problems: list[str] = []
        self.data_elsewhere = ""
        self.zoo_cfg = name or self._name_of_zoo_cfg()
        self.next = self.zoo_cfg + NEXT

    def _name_of_zoo_cfg(self) -> str:
        """The only file in the folder that can be the server's zoo.cfg. Kafka names it zookeeper.properties."""
        try:
            names = sorted(list_folder(self.config))
        except OSError:
            return ZOO_CFG
        candidates = [n for n in names if n.endswith(NAMES) and n != SAMPLE and self._could_be_zoo_cfg(n)]
        if ZOO_CFG in names or not candidates:
            return ZOO_CFG
        if len(candidates) > 1:
            self.problems.append(
                f"{self.label}: {' and '.join(candidates)} could each be its zoo.cfg; keep one of them"
            )
            return ZOO_CFG
        return candidates[0]

    def _could_be_zoo_cfg(self, name: str) -> bool:
        try:
            cfg = scan_zoo_cfg(self.files.read(self.config / name).decode("latin-1"), name)
        except (OSError, NotRead, BadInput):
            return False
        return cfg.list_line is not None or not cfg.settings.keys().isdisjoint(("dataDir", POINTER))

    def disk(self, data: list[Path]) -> Fact[Disk]:
        """`data`: the folders known in advance; for a host, dataDir and dataLogDir of the inventory."""
        try:
            if not any(self._filled(d) for d in dict.fromkeys([self.config, *data])):
                return Fact(self.label, FactOutcome.ABSENT, detail=f"nothing in {self.config}")
            return self._disk(data)
        except OSError as error:
            detail = f"{error.filename or self.label}: {error.strerror or error}"
            if isinstance(error, PermissionError):
                return Fact(self.label, FactOutcome.DENIED, detail=detail, has_forbidden_part=True)
            return Fact(self.label, FactOutcome.JUNK, detail=detail)

    def _disk(self, data: list[Path]) -> Fact[Disk]:
        cfg = self._zoo_cfg()
        folders = data if self.flat else self._data_folders(cfg, data)
        problems_before_myid = len(self.problems)
        my_id = self._my_id(folders if self.flat else folders[:1])
        is_myid_unusable = my_id is None and len(self.problems) > problems_before_myid

        start_config, uncommitted = self._configurations(cfg)
        flags = self.flags.settings if self.flags else {}
        starting: tuple[StartProblem, ...] = ()
        if cfg:
            copied_in_part = self.flat and (my_id is None or "dataDir" not in cfg.settings)
            members = start_config.members if start_config else None
            starting = start_problems(cfg, members, my_id, flags, partial=copied_in_part)

        has_data = self._has_data(folders, data)
        initialize = self._has_initialize(folders, has_data=has_data)
        self._check_leftover_next(cfg)
        missing_zoo_cfg = ""
        if cfg is None and not self._has_problem_with_zoo_cfg:
            is_empty = my_id is None and (self.flat or not has_data) and not initialize
            if is_empty and not self.problems:
                return Fact(self.label, FactOutcome.ABSENT, detail=f"no {ZOO_CFG}, no myid and no data")
            missing_zoo_cfg = f"{self._place(self.zoo_cfg)}: missing"
            self.problems.append(missing_zoo_cfg)

        marks = self._marks(folders, has_data=has_data)
        history = History()
        damaged: tuple[StartProblem, ...] = ()
        if has_data and not self.flat:
            history, damaged = self._history(folders)

        value = Disk(
            my_id=my_id,
            settings=self._public_settings(cfg) if cfg else {},
            withheld=Withheld(cfg.settings if cfg else {}),
            start_config=start_config,
            next=uncommitted,
            has_data=has_data,
            initialize=initialize,
            disk_id=marks.disk_id,
            data_marked=marks.data_marked,
            problems=tuple(self.problems),
            missing_zoo_cfg=missing_zoo_cfg,
            is_myid_unusable=is_myid_unusable,
            data_elsewhere=self.data_elsewhere,
            stores=self._stores(cfg, flags),
            flags=self.flags,
            history=history,
            wiped=marks.wiped,
            start_problems=(*starting, *damaged),
        )
        return Fact(self.label, FactOutcome.OK, value)

    def _with_full_paths(self, settings: Mapping[str, str]) -> dict[str, str]:
        """Without the working folder, that of zoo.cfg is the only guess."""
        return with_full_paths(settings, self.working_folder or str(self.config))

    def _public_settings(self, cfg: ZooCfg) -> dict[str, str]:
        """With full paths for the data. A new zoo.cfg must repeat the name of the dynamic file as it is written."""
        settings = cfg.public_settings
        folders: dict[str, str] = {
            key: settings[key] for key in ("dataDir", "dataLogDir") if key in settings and not self.flat
        }
        return settings | self._with_full_paths(folders)

    def _stores(self, cfg: ZooCfg | None, flags: Mapping[str, str]) -> Stores:
        """`flags` have no real passwords, so only their locations count here."""
        locations = {key: flags[key] for key in LOCATIONS.values() if key in flags}
        if cfg is None or self.flat or not (locations or of_stores(cfg.settings)):
            return Stores()
        return stores_of({**locations, **cfg.settings}, self.config, self.files)

    @property
    def _has_problem_with_zoo_cfg(self) -> bool:
        """Whether a problem with zoo.cfg is noted already."""
        place = self._place(self.zoo_cfg)
        return any(problem.startswith(f"{place}:") for problem in self.problems)

    def _has_data(self, used: list[Path], expected: list[Path]) -> bool:
        if any(self._filled(folder / "version-2") for folder in (*used, *expected)):
            return True
        # a flat folder mostly has configuration files only
        return self.flat and not any(self.files.is_dir(folder / "version-2") for folder in expected)

    def _has_initialize(self, folders: list[Path], *, has_data: bool) -> bool:
        """Whether the file `initialize` is where ZooKeeper looks for it. In the wrong folder, it is a problem."""
        if self.flat:
            return any(self.files.exists(folder / "initialize") for folder in folders)
        data_dir, log_dir = folders
        if self.files.exists(log_dir / "initialize"):
            return True
        misplaced = data_dir / "initialize"
        if not has_data and self.files.exists(misplaced):
            self.problems.append(f"{misplaced}: no effect here; ZooKeeper expects it in dataLogDir, {log_dir}")
        return False

    def _check_leftover_next(self, cfg: ZooCfg | None) -> None:
        has_no_members = cfg is None or (cfg.dynamic_config_file is None and cfg.list_line is None)
        if has_no_members and not self.flat and self.files.exists(self.config / self.next):
            # if zkprov writes a zoo.cfg next to it, the new server would act under this file too
            self.problems.append(f"{self._place(self.next)}: left from an earlier server")

    def _place(self, file_name: str) -> str:
        return f"{self.label}/{file_name}"

    def _read_text(self, path: Path, place: str, named_by: Path | None = None) -> str | None:
        """The file as Java reads it (Latin-1). None if it is missing or unreadable; the latter is a problem."""
        try:
            return self.files.read(path, named_by).decode("latin-1")
        except FileNotFoundError:
            pass
        except OSError as error:
            self.problems.append(f"{place}: cannot be read ({error.strerror})")
        except NotRead as error:
            self.problems.append(f"{place}: {error}")
        return None

    def _zoo_cfg(self) -> ZooCfg | None:
        place = self._place(self.zoo_cfg)
        text = self._read_text(self.config / self.zoo_cfg, place)
        if text is None:
            return None
        try:
            return _zoo_cfg_of(text, place)
        except BadInput as error:
            self.problems.append(str(error))
        try:
            return scan_zoo_cfg(text, place)
        except BadInput:
            return None

    def _configurations(self, cfg: ZooCfg | None) -> tuple[ConfigOnDisk | None, ConfigOnDisk | None]:
        """The configuration of the next start, and the one in the `.next` file."""
        if cfg is None:
            return None, None
        self.problems += ignored_by_mark(cfg.lines, cfg.place)
        data = cfg.settings.get("dataDir", "")
        if self.flat and re.search(r"\s(#|//)", data):
            place = f"{cfg.place}:{cfg.line_of('dataDir')}"
            self.problems.append(
                f"{place}: ZooKeeper reads all of {public_value('dataDir', data)!r} as the path; a comment needs its own line"
            )

        if cfg.dynamic_config_file is None:
            if cfg.list_line is None:
                return ConfigOnDisk(Members(()), cfg.place), None
            self.problems += cfg.twice
            static = ConfigOnDisk(cfg.static, f"{cfg.place}:{cfg.list_line}") if cfg.static else None
            return static, None

        uncommitted = self._configuration(self.config / self.next, self._place(self.next), version=None)
        if cfg.list_line is not None:
            return None, uncommitted
        return self._dynamic_configuration(cfg, cfg.dynamic_config_file), uncommitted

    def superseded(self, places: list[str]) -> ConfigOnDisk | None:
        """The newest dynamic configuration beside these places of zoo.cfg. No server reads it, so its faults do not count."""
        newest = newest_dynamic_file([path for place in places for path in self.files.paths_beside(place)], places)
        if not newest:
            return None
        return self._configuration(Path(newest), newest, version_from_file_name(newest), self.config / self.zoo_cfg)

    def _dynamic_configuration(self, cfg: ZooCfg, file_name: str) -> ConfigOnDisk | None:
        path, place = self._dynamic_file(file_name)
        try:
            version = version_from_file_name(path.name)
        except BadInput as error:
            self.problems.append(str(error))
            version = 0

        problems_before = len(self.problems)
        named_by = None if self.flat else self.config / self.zoo_cfg
        start_config = self._configuration(path, place, version, named_by)
        if start_config is None and len(self.problems) == problems_before:
            self.problems.append(f"{cfg.place}:{cfg.line_of('dynamicConfigFile')}: names {place}, which does not exist")
        if start_config is not None and not start_config.members.servers:
            self.problems.append(f"{place}: no server line; ZooKeeper would run standalone, or not start")
        return start_config

    def _dynamic_file(self, written: str) -> tuple[Path, str]:
        if self.flat:
            name = PureWindowsPath(written).name  # splits at slashes and backslashes
            return self.config / name, self._place(name)
        path = Path(self._with_full_paths({POINTER: written})[POINTER])
        return path, str(path)

    def _configuration(
        self, path: Path, place: str, version: int | None, named_by: Path | None = None
    ) -> ConfigOnDisk | None:
        text = self._read_text(path, place, named_by)
        if text is None:
            return None
        try:
            notes, members = _parse_configuration(text, place, version)
        except BadInput as error:
            self.problems.append(str(error))
            return None
        self.problems += notes
        return ConfigOnDisk(members, place)

    def _my_id(self, folders: list[Path]) -> int | None:
        for folder in dict.fromkeys(folders):
            place = self._place("myid") if self.flat else str(folder / "myid")
            text = self._read_text(folder / "myid", place)
            if text is None:
                continue
            first = re.split(r"\r\n|\r|\n", text, maxsplit=1)[0]
            if (server_id := id_in(first)) is not None:
                return server_id
            self.problems.append(f"{place}:1: not a server id: {first[:40]!r}; ZooKeeper does not start with it")
            return None
        return None

    def _data_folders(self, cfg: ZooCfg | None, wished: list[Path]) -> list[Path]:
        """The dataDir and dataLogDir that the server uses: those of zoo.cfg, if it names any."""
        settings = self._with_full_paths(cfg.settings if cfg else {})
        if not settings.get("dataDir"):
            return wished
        folders = [Path(settings["dataDir"]), Path(settings.get("dataLogDir") or settings["dataDir"])]
        if cfg and list(map(os.path.normpath, folders)) != list(map(os.path.normpath, wished)):
            used = _joined(folders)
            named = _joined(wished)
            place = f"{cfg.place}:{cfg.line_of('dataDir')}"
            self.data_elsewhere = f"{place}: the data is in {used}, but the inventory says {named}"
            if has_relative_path(cfg.settings) and not self.working_folder:
                self.data_elsewhere = (
                    f"{place}: a path is relative, and the server's working folder is unknown; write full paths"
                )
            self.problems.append(self.data_elsewhere)
        return folders

    def _history(self, folders: list[Path]) -> tuple[History, tuple[StartProblem, ...]]:
        """The history, and the damaged epoch files, with which the server does not start."""
        data = folders[0] / "version-2"
        logs = folders[-1] / "version-2"
        facts = self.files.history(data, logs)
        history = History(
            accepted=facts.accepted,
            current=facts.current,
            snapshots=facts.snapshots,
            logs=facts.logs,
            last=facts.last,
            last_s=facts.last_s,
            committed=facts.committed,
            epoch_s=facts.epoch_s,
            oldest_s=facts.oldest,
            newest_s=facts.newest,
            snapshot_bytes=facts.snapshot_bytes,
            log_bytes=facts.log_bytes,
            started_empty=facts.started_empty,
            doubt="its newest transaction log is damaged" if facts.has_damaged_log else "",
            was_read=True,
        )
        why = "is damaged: it must have the epoch as a number, as on the other members"
        return history, tuple(StartProblem(str(data / name), why) for name in facts.damaged)

    def _marks(self, folders: list[Path], *, has_data: bool) -> _Marks:
        folders = list(dict.fromkeys(folders))
        copies = [folder / "version-2" / disk_mark.COPY for folder in folders]
        for folder in folders:
            noted = self._mark(folder / disk_mark.NOTE)
            is_kept = bool(noted) and has_data and all(self._mark(copy) == noted for copy in copies)
            wiped = bool(noted) and not is_kept

            mark = self._mark(folder / disk_mark.DISK)
            if mark and mark != noted:
                return _Marks(disk_id=mark, wiped=wiped)
            if wiped:
                return _Marks(wiped=True)
            if mark:
                return _Marks(disk_id=mark, data_marked=True)
        return _Marks()

    def _filled(self, folder: Path) -> bool:
        """Whether the folder has anything in it except zkprov's mark. Raises PermissionError if that cannot be seen."""
        return self.files.filled(folder, disk_mark.COPY)

    def _mark(self, path: Path) -> str:
        text = (self._read_text(path, str(path)) or "").strip()
        return text if re.fullmatch(disk_mark.SHAPE, text) else ""


def _joined(folders: list[Path]) -> str:
    return " and ".join(dict.fromkeys(map(str, folders)))


_zoo_cfg_of = cached(parse_zoo_cfg)


@cached
def _parse_configuration(text: str, place: str, version: int | None) -> tuple[tuple[str, ...], Members]:
    lines = scan(text, place)
    return notes_of_twice(lines, place), read_members(lines, place, version)
