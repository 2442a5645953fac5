"""What ZooKeeper starts with in a new container."""

from __future__ import annotations

import posixpath
import re
from functools import lru_cache
from typing import NamedTuple

import msgspec

from zkprov.containers.images import Family, family_of, is_keeper
from zkprov.containers.script.files import MY_ID
from zkprov.containers.script.shown import shown_path
from zkprov.containers.script.unknown import NotUnderstood, is_unknown, known
from zkprov.containers.start_paths import StartPath, start_paths
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server_ids import id_in
from zkprov.model.config.dynamic_config import is_member_key, read_members, version_from_file_name
from zkprov.model.config.java_properties import scan
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.config.starting import AUTH_PROVIDER, StartProblem, start_problems
from zkprov.model.config.zoo_cfg import POINTER, ZooCfg, parse_zoo_cfg
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.errors import BadInput, InvalidConfig
from zkprov.model.host.disk_facts import ConfigOnDisk, Recreation, StartEvidence

_DECISIVE = (POINTER, "dataDir", "dataLogDir", "standaloneEnabled", "reconfigEnabled", "oraclePath")
"""Without the values of these settings, it is unknown with whom a server can elect a leader."""
_MAY_HAVE_FLAGS = re.compile("JVM|JAVA|OPTS|FLAGS|ARGS")
_FLAG = re.compile(r"""-D[\w.]+=[^\s"';]+""")
_COMMENT = re.compile(r"(?m)^[ \t]*#.*")


class NewStart(msgspec.Struct, frozen=True):
    """The files that a new container has when ZooKeeper starts in it. Paths are those in the container.

    `members`: without servers for a standalone one; None if unknown, and `why_unknown` says why
    `members_source`: the variable or the file that has the members
    `my_id`: the id of a server whose data folder is empty; None if unknown
    `rewrites_my_id`: whether that id replaces the one in the data folder
    `settings`: those of zoo.cfg that zkprov knows, with only their harmless values
    `has_more_settings`: whether zoo.cfg may have further ones
    `keeps_config`: whether the container finds the files that ZooKeeper wrote at the last `reconfig`
    `rewrites_config`: whether the image writes zoo.cfg at every start, so that no mount can keep a `reconfig`
    `is_keeper`: whether it runs ClickHouse Keeper, and not ZooKeeper
    `unread_files`: files in its mounts that the spec lacks. Read those that exist, and ask again
    `varies`: whether it is unknown because the same container may get other members at another start
    `is_invalid`: whether it is unknown because ZooKeeper would refuse its configuration
    `problems`: the settings that ZooKeeper would refuse; none if zkprov does not know all settings
    `awaited`, `is_contradicted`, `flags`: as in `Recreation`
    """

    members: Members | None = None
    members_source: str = ""
    why_unknown: str = ""
    my_id: int | None = None
    rewrites_my_id: bool = False
    zoo_cfg: str = ""
    data_dir: str = ""
    data_log_dir: str = ""
    settings: dict[str, str] = {}
    has_more_settings: bool = False
    keeps_config: bool = False
    keeps_data: bool = True
    rewrites_config: bool = False
    is_keeper: bool = False
    unread_files: tuple[str, ...] = ()
    varies: bool = False
    is_invalid: bool = False
    problems: tuple[StartProblem, ...] = ()
    evidence: StartEvidence = StartEvidence.PREDICTED
    awaited: str = ""
    is_contradicted: bool = False
    flags: dict[str, str] | None = None

    @property
    def is_not_followed(self) -> bool:
        """Whether the members are unknown only because zkprov cannot follow the start."""
        return self.members is None and not (self.varies or self.is_invalid or self.is_keeper)

    def as_recreation(self, source: str, present_id: int | None) -> Recreation:
        """The fact for a survey. `source`: what defines the container. `present_id`: the id in the data folder."""
        config = None
        if self.members is not None:
            config = ConfigOnDisk(self.members, f"{source}: {self.members_source}")
        keeps_id = present_id is not None and self.keeps_data and not self.rewrites_my_id
        return Recreation(
            source=source,
            config=config,
            why_unknown=self.why_unknown,
            my_id=present_id if keeps_id else self.my_id,
            settings=self.settings,
            has_more_settings=self.has_more_settings,
            keeps_config=self.keeps_config,
            keeps_data=self.keeps_data,
            evidence=self.evidence,
            awaited=self.awaited,
            is_contradicted=self.is_contradicted,
            flags=self.flags,
        )


class _Varies(NotUnderstood):
    """Two starts of the same container have different configurations."""


def new_start(spec: ContainerSpec) -> NewStart:
    """What ZooKeeper starts with in a container that is made from `spec`."""
    return _cached_start(_SpecKey(spec))


class _SpecKey(NamedTuple):
    """A spec has dictionaries, and so no hash of its own."""

    spec: ContainerSpec

    def __hash__(self) -> int:
        return hash((self.spec.image, self.spec.hostname))


@lru_cache(maxsize=256)
def _cached_start(key: _SpecKey) -> NewStart:
    """Each survey asks several times for each container, and a long script takes a good part of a second."""
    spec = key.spec
    if is_keeper(spec):
        return NewStart(why_unknown="it runs ClickHouse Keeper, which zkprov does not support", is_keeper=True)

    family = family_of(spec)
    unread: set[str] = set()
    try:
        start = _with_restart(spec, family, unread)
    except NotUnderstood as problem:
        start = _unknown_start(spec, family, problem.with_place)
        start = msgspec.structs.replace(start, varies=isinstance(problem, _Varies))
    except BadInput as problem:
        start = _unknown_start(spec, family, _why_refused(spec, problem))
        start = msgspec.structs.replace(start, is_invalid=True)
    return msgspec.structs.replace(start, unread_files=tuple(sorted(unread)), flags=_flags_in(spec))


def _flags_in(spec: ContainerSpec) -> dict[str, str] | None:
    """The system properties that the definition names anywhere, because each image has its own variables for them."""
    if spec.has_unknown_names or any(map(_MAY_HAVE_FLAGS.search, spec.unknown_variables)):
        return None
    variables = [value for name, value in spec.environment.items() if name != "CLIENT_JVMFLAGS"]
    text = "\n".join([*spec.files.values(), *spec.entry_point, *spec.arguments, *variables])
    return flags_of(_FLAG.findall(_COMMENT.sub("", text))).properties


def _why_refused(spec: ContainerSpec, problem: BadInput) -> str:
    """The text of the problem quotes the file, which may have secrets. No operator can see the lines of a generated file."""
    file, line = re.findall(r"(?s)(.*?)(:\d+)?\Z", str(problem.place))[0]
    cause = problem.cause if isinstance(problem, InvalidConfig) else "it is too large"
    place = f"; see {shown_path(spec, file)}{line}" if file in spec.files else ""
    return f"ZooKeeper does not start with its configuration: {cause}{place}"


def _unknown_start(spec: ContainerSpec, family: Family | None, why: str) -> NewStart:
    """It has the usual paths of the image, where a reader may still find the files."""
    if family is None:
        return NewStart(why_unknown=why)
    return NewStart(
        why_unknown=why,
        zoo_cfg=family.zoo_cfg,
        data_dir=family.data_dir,
        data_log_dir=family.data_log_dir,
        keeps_config=_keeps_folder_of(spec, family.zoo_cfg) and family.zoo_cfg.endswith("/zoo.cfg"),
    )


def _with_restart(spec: ContainerSpec, family: Family | None, unread: set[str]) -> NewStart:
    """The first start, and what a second one writes again although it finds the files of the first."""
    first, path = _agreed_start(spec, family, unread)
    my_id_file = f"{first.data_dir}/{MY_ID}"
    left_behind = {first.zoo_cfg: _without_unknown_settings(path.files.read(first.zoo_cfg) or "")}
    if first.my_id is not None:
        left_behind[my_id_file] = f"{first.my_id}\n"
        with_id = msgspec.structs.replace(spec, files={my_id_file: left_behind[my_id_file]} | spec.files)
        again, _ = _agreed_start(with_id, family, unread)
        if (_essence(again), again.my_id) != (_essence(first), first.my_id):
            raise _Varies("its configuration depends on whether its data folder is empty")

    _, restart = _agreed_start(msgspec.structs.replace(spec, files=left_behind | spec.files), family, set())
    rewrites_config = first.zoo_cfg in restart.files.written
    return msgspec.structs.replace(
        first,
        rewrites_my_id=my_id_file in restart.files.written,
        rewrites_config=rewrites_config,
        keeps_config=_keeps_folder_of(spec, first.zoo_cfg) and not rewrites_config,
    )


def _keeps_folder_of(spec: ContainerSpec, zoo_cfg: str) -> bool:
    """ZooKeeper replaces zoo.cfg by renaming a new file, which fails if only that file is mounted."""
    folder = posixpath.dirname(zoo_cfg)
    return spec.keeps(folder) and spec.mount_of(folder) == spec.mount_of(zoo_cfg)


def _agreed_start(spec: ContainerSpec, family: Family | None, unread: set[str]) -> tuple[NewStart, StartPath]:
    """The start that all ways through the script lead to, and one of these ways."""
    paths = list(start_paths(spec, family, unread))
    if not paths:
        raise NotUnderstood("its start script ends before it starts ZooKeeper")
    try:
        first, *others = [_start_of(spec, family, path) for path in paths]
    finally:
        unread.update(*(path.files.unread for path in paths))

    for other in others:
        if _essence(other) != _essence(first):
            raise _Varies("its configuration depends on a condition that zkprov cannot decide")
        my_id = first.my_id if other.my_id == first.my_id else None
        settings = dict(first.settings.items() & other.settings.items())
        problems = tuple(problem for problem in first.problems if problem in other.problems)
        first = msgspec.structs.replace(first, my_id=my_id, settings=settings, problems=problems)
    return first, max(paths, key=lambda path: len(path.files.written))


def _essence(start: NewStart) -> tuple[object, ...]:
    return start.members, start.zoo_cfg, [start.settings.get(key) for key in _DECISIVE]


def _start_of(spec: ContainerSpec, family: Family | None, path: StartPath) -> NewStart:
    text = path.files.read(path.zoo_cfg)
    if text is None:
        raise NotUnderstood(f"nothing that zkprov knows writes {shown_path(spec, path.zoo_cfg)}")
    cfg = parse_zoo_cfg(_without_unknown_settings(text), path.zoo_cfg)
    data_dir = cfg.settings.get("dataDir", "").rstrip("/")
    data_log_dir = cfg.settings.get("dataLogDir", "").rstrip("/") or data_dir
    if not data_dir.startswith("/"):
        raise NotUnderstood(f"{shown_path(spec, path.zoo_cfg)} has no full path as dataDir")

    my_id_text = path.files.read(f"{data_dir}/{MY_ID}") or ""
    my_id = None if is_unknown(my_id_text) else id_in(my_id_text.partition("\n")[0])
    members, source = _members(cfg, path)
    if family and source in path.files.written and family.variables.members in spec.environment:
        source = family.variables.members
    if _runs_alone_with_other_line(cfg, members, my_id):
        members = Members(())
    is_written_in_part = family is not None and family.writes_more_settings and path.zoo_cfg in path.files.written
    has_more_settings = is_unknown(text) or is_written_in_part
    return NewStart(
        members=members,
        members_source=source,
        my_id=my_id,
        zoo_cfg=path.zoo_cfg,
        data_dir=data_dir,
        data_log_dir=data_log_dir,
        settings=cfg.public_settings,
        has_more_settings=has_more_settings,
        problems=() if has_more_settings else _start_problems(cfg, members, my_id),
        keeps_data=all(spec.keeps(f"{folder}/version-2") for folder in (data_dir, data_log_dir)),
    )


def _start_problems(cfg: ZooCfg, members: Members, my_id: int | None) -> tuple[StartProblem, ...]:
    """Without those of the id, which an init container may write, and of a provider, which a Java flag may name."""
    flags = {f"authProvider.{cfg.settings.get(AUTH_PROVIDER)}": ""}
    return start_problems(cfg, members, my_id if my_id in members.ids else None, flags, partial=True)


def _without_unknown_settings(text: str) -> str:
    """zoo.cfg without the settings whose values are unknown. Raises `NotUnderstood` if the members may depend on one."""
    lines = []
    for line in text.splitlines(keepends=True):
        key = re.match(r"\s*([\w.]+)\s*=", line)
        if key is None or is_member_key(key[1]) or key[1] in _DECISIVE:
            known(line)
        lines.append("\n" if is_unknown(line) else line)
    return "".join(lines)


def _members(cfg: ZooCfg, path: StartPath) -> tuple[Members, str]:
    """The members, and the file that has them."""
    if cfg.dynamic_config_file is None:
        return cfg.static or Members(()), path.zoo_cfg
    file = posixpath.normpath(posixpath.join(posixpath.dirname(path.zoo_cfg), cfg.dynamic_config_file))
    text = known(path.files.read(file) or "")
    return read_members(scan(text, file), file, version_from_file_name(posixpath.basename(file))), file


def _runs_alone_with_other_line(cfg: ZooCfg, members: Members, my_id: int | None) -> bool:
    """With one server line, ZooKeeper runs standalone, whatever its id is."""
    may_run_alone = cfg.settings.get("standaloneEnabled", "true").lower() != "false"
    return may_run_alone and len(members.servers) == 1 and my_id not in members.ids
