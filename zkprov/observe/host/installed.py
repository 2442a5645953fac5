"""Reads what is installed for a server, to compare it with the inventory:
files, systemd unit, releases.

Secrets are sealed at once. This is not part of a survey, because surveys are
repeated often and do not need it.
"""

from __future__ import annotations

import base64
from collections.abc import Sequence

import msgspec

from zkprov.connect.ssh.connections import Connections
from zkprov.model.config import jaas
from zkprov.model.config.secrets import Seal
from zkprov.model.errors import BadInput, UnreachableError
from zkprov.model.host.installed import Installed, InstalledUnit
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.files import MAX_BYTES
from zkprov.resources import program

NAMES = ("zoo.cfg", "zoo.cfg.dynamic", "jvm_flags", "logback.xml", "log4j.properties", "myid", jaas.NAME)
_LOGBACK = "-Dlogback.configurationFile="


class _File(msgspec.Struct):
    absent: bool = False
    data: str | None = None
    problem: str = ""


class _Unit(msgspec.Struct):
    path: str = ""
    file: _File = msgspec.field(default_factory=_File)
    drop_ins: tuple[str, ...] = ()
    stale: bool = False
    problem: str = ""


class _Answer(msgspec.Struct):
    files: dict[str, _File]
    unit: _Unit | None
    current: str
    releases: tuple[str, ...]
    java: str
    memory_kb: int
    systemd_version: int = 0


def read_remote_installed(connections: Connections, host: InventoryHost, seal: Seal) -> Fact[Installed]:
    """Outcomes: OK; or TIMEOUT, REFUSED, DENIED, TRUNCATED, TOO_LARGE, JUNK or NOT_ASKED
    if the host could not be read.
    """
    source = f"installed@{host.name}"
    try:
        arguments = {
            "files": paths_of(host),
            "zoo_cfg": host.zoo_cfg,
            "config_dir": host.config_dir,
            "max_bytes": MAX_BYTES,
            "unit": "" if host.start_command else host.unit,
            "install_dir": host.install_dir,
            "java": host.java,
        }
        answer = msgspec.convert(connections.run(host, program("installed"), arguments), _Answer)
        return Fact(source, FactOutcome.OK, _seal_files(answer, seal))
    except UnreachableError as problem:
        detail = f"{problem.problem} ({problem.remedy})" if problem.remedy else problem.problem
        return Fact(source, FactOutcome(problem.outcome), detail=detail)
    except (msgspec.ValidationError, ValueError):
        return Fact(source, FactOutcome.JUNK, detail="invalid answer")


def read_local_installed(host: InventoryHost, seal: Seal, command_line: Sequence[str] | None = None) -> Fact[Installed]:
    """As `read_remote_installed`, of this machine. `command_line`: of the server that runs here, which zkprov itself started."""
    from zkprov.remote.read.installed import content

    files = {name: _File(**content(path, MAX_BYTES)) for name, path in paths_of(host).items()}
    flags = _flags_of(command_line)
    flags_of_process = flags is not None and files["jvm_flags"].absent
    if flags is not None and flags_of_process:
        text = "\n".join(flags)
        files["jvm_flags"] = _File(data=base64.b64encode(text.encode()).decode())

    answer = _Answer(files=files, unit=None, current="", releases=(), java="", memory_kb=0)
    value = _seal_files(answer, seal)
    return Fact(
        f"installed@{host.name}", FactOutcome.OK, msgspec.structs.replace(value, flags_of_process=flags_of_process)
    )


def _flags_of(command_line: Sequence[str] | None) -> list[str] | None:
    """The JVM flags in a command line that zkprov built; None for any other."""
    words = list(command_line or ())[1:]
    for position, word in enumerate(words):
        if word.startswith(_LOGBACK):
            return words[:position]
    return None


def paths_of(host: InventoryHost) -> dict[str, str]:
    paths = {name: f"{host.config_dir}/{name}" for name in NAMES}
    return paths | {"myid": f"{host.data_dir}/myid", "zoo.cfg": host.zoo_cfg}


def _content_of(file: _File) -> bytes:
    return base64.b64decode(file.data or "", validate=True)


def decode_file(name: str, data: bytes) -> str:
    """Decode a file; Java reads properties such as zoo.cfg as Latin-1."""
    return data.decode("latin-1") if name.startswith("zoo.cfg") else data.decode("utf-8", "replace")


def _seal_files(answer: _Answer, seal: Seal) -> Installed:
    files = {}
    unread = {name: file.problem for name, file in answer.files.items() if file.problem}
    for name, file in answer.files.items():
        if file.data is None:
            continue
        try:
            files[name] = seal.text(name, decode_file(name, _content_of(file)))
        except BadInput as error:
            unread[name] = error.problem
    unit = _unit_of(answer.unit, seal)
    return Installed(
        files=files,
        unread=unread,
        unit=unit,
        current=answer.current,
        releases=answer.releases,
        java=answer.java,
        memory_kb=answer.memory_kb,
        systemd_version=answer.systemd_version,
    )


def _unit_of(unit: _Unit | None, seal: Seal) -> InstalledUnit | None:
    if unit is None:
        return None
    written = decode_file("unit", _content_of(unit.file))
    text = None if unit.file.data is None else seal.text("unit", written)
    named = tuple(name for name in NAMES if name in written)
    return InstalledUnit(
        path=unit.path,
        text=text,
        drop_ins=unit.drop_ins,
        stale=unit.stale,
        problem=unit.problem or unit.file.problem,
        named_files=named,
    )
