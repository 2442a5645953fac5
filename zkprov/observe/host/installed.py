"""What is installed for a server, to compare it with the inventory: files, systemd unit, releases.

Secrets are sealed at once. This is not part of a survey, because surveys are
repeated often and do not need it.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from zkprov.model.config import jaas
from zkprov.model.config.jvm_flags import flags_for_any_start
from zkprov.model.config.secrets import Seal
from zkprov.model.errors import BadInput
from zkprov.model.host.installed import Installed, InstalledUnit, RunningDifferences, UnitFlags
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.files import MAX_BYTES, Files, NotRead
from zkprov.observe.host.programs import server_lookup

if TYPE_CHECKING:
    from zkprov.remote.requests import reads

NAMES = ("zoo.cfg", "zoo.cfg.dynamic", "jvm_flags", "logback.xml", "log4j.properties", "myid", jaas.NAME)


class InstalledFile(msgspec.Struct):
    """`data` may have secrets. `problem`: why a file that exists was not read."""

    absent: bool = False
    data: bytes | None = None
    problem: str = ""


class _Unit(msgspec.Struct):
    path: str = ""
    file: InstalledFile = msgspec.field(default_factory=InstalledFile)
    drop_ins: tuple[str, ...] = ()
    stale: bool = False
    problem: str = ""

    def sealed(self, seal: Seal) -> InstalledUnit:
        written = _decode_file("unit", self.file.data or b"")
        return InstalledUnit(
            path=self.path,
            text=None if self.file.data is None else seal.text("unit", written),
            drop_ins=self.drop_ins,
            stale=self.stale,
            problem=self.problem or self.file.problem,
            named_files=tuple(name for name in NAMES if name in written),
        )


class InstalledAnswer(msgspec.Struct):
    """An `Installed` whose secrets are not sealed yet, as `remote/read/installed.py` prints it."""

    files: dict[str, InstalledFile]
    unit: _Unit | None = None
    current: str = ""
    releases: tuple[str, ...] = ()
    java: str = ""
    memory_kb: int = 0
    flags_of_process: bool = False
    systemd_version: int = 0
    running: RunningDifferences | None = None
    zoo_cfg: str = ""
    unit_flags: UnitFlags = UnitFlags()

    def sealed(self, seal: Seal) -> Installed:
        files = {}
        unread = {name: file.problem for name, file in self.files.items() if file.problem}
        for name, file in self.files.items():
            if file.data is None:
                continue
            try:
                files[name] = seal.text(name, _decode_file(name, file.data))
            except BadInput as error:
                unread[name] = error.problem
        plain = msgspec.convert(replace(self, files={}, unit=None), Installed, from_attributes=True)
        return replace(plain, files=files, unread=unread, unit=self.unit.sealed(seal) if self.unit else None)


def installed_arguments(host: InventoryHost) -> reads.Installed:
    return {
        "files": paths_of(host),
        "zoo_cfg": host.zoo_cfg,
        "config_dir": host.config_dir,
        "max_bytes": MAX_BYTES,
        "unit": "" if host.start_command else host.unit,
        "install_dir": host.install_dir,
        "java": host.java,
        "running": running_arguments(host),
        "unit_flags": flags_for_any_start(host.heap, host.jvm_flags),
    }


def running_arguments(host: InventoryHost) -> reads.Running:
    """What the inventory asks of the running server. A default is not compared, because the operator has not asked for it."""
    defaults = InventoryHost(host.name, host.address)
    values = {field: getattr(host, field) for field in ("java", "user", "log_dir", "classpath")}
    flags = flags_for_any_start(host.heap, host.jvm_flags)
    if host.has_sasl and not host.has_image:
        flags.append(host.jaas_flag)
    return {
        **server_lookup(host),
        "unit": host.unit,
        "install_dir": host.install_dir,
        "flags": flags,
        "values": {field: value for field, value in values.items() if value != getattr(defaults, field)},
    }


def paths_of(host: InventoryHost) -> dict[str, str]:
    """Name → path, for each file of the server."""
    paths = {name: f"{host.config_dir}/{name}" for name in NAMES}
    return paths | {"myid": f"{host.data_dir}/myid", "zoo.cfg": host.zoo_cfg}


def installed_file(files: Files, path: str) -> InstalledFile:
    try:
        return InstalledFile(data=files.read(Path(path)))
    except (FileNotFoundError, NotADirectoryError):
        return InstalledFile(absent=True)
    except OSError as error:
        return InstalledFile(problem=error.strerror or "cannot be read")
    except NotRead as error:
        return InstalledFile(problem=str(error))


def _decode_file(name: str, data: bytes) -> str:
    """Java reads properties such as zoo.cfg as Latin-1."""
    return data.decode("latin-1") if name.startswith("zoo.cfg") else data.decode("utf-8", "replace")
