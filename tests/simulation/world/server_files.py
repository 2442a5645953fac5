"""How ZooKeeper reads its files when it starts, and writes them when its configuration changes."""

from __future__ import annotations

from functools import lru_cache
from typing import NamedTuple

from tests.simulation.world.machine import Machine, Server
from zkprov.model.cluster.members import Members
from zkprov.model.config.dynamic_config import is_member_key, parse_members, version_from_file_name
from zkprov.model.config.zoo_cfg import POINTER, parse_zoo_cfg
from zkprov.model.errors import BadInput


class DoesNotStart(Exception):
    """The server ends at once. The text is what it logs."""


class Startup(NamedTuple):
    """What a server finds in its files. A standalone server has a configuration without servers."""

    id: int
    settings: dict[str, str]
    config: Members
    proposed: Members | None
    may_start_empty: bool


def next_path(machine: Machine) -> str:
    return f"{machine.host.zoo_cfg}.dynamic.next"


def initialize_path(machine: Machine) -> str:
    return f"{machine.host.data_log_dir}/initialize"


def read_startup(machine: Machine) -> Startup:
    """Raises `DoesNotStart`."""
    files = machine.files
    host = machine.host
    if not machine.has_java:
        raise DoesNotStart("java: not found")
    if machine.is_read_only:
        raise DoesNotStart(f"Cannot write to data directory {host.data_dir}")
    if machine.data is not None and machine.data.is_damaged:
        raise DoesNotStart("Unable to load database on disk: CRC check failed")
    if host.zoo_cfg not in files:
        raise DoesNotStart(f"{host.zoo_cfg} file is missing")
    try:
        settings, static = _zoo_cfg(files[host.zoo_cfg])
        config, proposed = _configs(machine, settings, static)
    except BadInput as error:
        raise DoesNotStart(f"Invalid config, exiting abnormally: {error}") from None

    my_id = files.get(f"{host.data_dir}/myid", "").strip()
    is_alone = len(config.voters) <= 1 and settings.get("standaloneEnabled", "true") == "true"
    if is_alone:
        config = Members(())
        proposed = None
    elif not my_id.isdigit():
        raise DoesNotStart("myid file is missing")
    elif int(my_id) not in config.ids:
        raise DoesNotStart(f"My id {my_id} not in the peer list")

    creates_data = settings.get("db.autocreate", "true") == "true" or machine.release.startswith("3.5.")
    may_start_empty = creates_data or initialize_path(machine) in files
    if may_start_empty and machine.has_vote_barrier and not (machine.data and machine.data.may_vote):
        raise DoesNotStart("Unable to load database on disk: snapshot.0 (Is a directory)")
    return Startup(int(my_id or 0), settings, config, proposed, may_start_empty)


def _configs(machine: Machine, settings: dict[str, str], static: Members) -> tuple[Members, Members | None]:
    """The configuration that zoo.cfg names or contains, and a newer one from the `.next` file."""
    path = settings.get(POINTER)
    if path is None:
        return static, None
    if path not in machine.files:
        raise DoesNotStart(f"{path} file is missing")
    config = _members(machine.files[path], version_from_file_name(path.rpartition("/")[2]))
    text = machine.files.get(next_path(machine))
    proposed = _members(text, None) if text and settings.get("reconfigEnabled") == "true" else None
    return config, proposed if proposed is not None and proposed.version > config.version else None


@lru_cache(maxsize=4096)
def _zoo_cfg(text: str) -> tuple[dict[str, str], Members]:
    cfg = parse_zoo_cfg(text, "zoo.cfg")
    return cfg.settings, cfg.static or Members(())


@lru_cache(maxsize=4096)
def _members(text: str, version: int | None) -> Members:
    return parse_members(text, "the dynamic configuration", version)


def propose_config(server: Server, config: Members | None) -> None:
    """Makes `config` the one that waits to be committed, in memory and in the `.next` file."""
    if not server.reconfig_enabled:
        return
    server.proposed = config
    if not server.machine.config_writable:
        return
    if config is None:
        server.machine.files.pop(next_path(server.machine), None)
    else:
        server.machine.files[next_path(server.machine)] = _text((*config.lines, f"version={config.version_hex}"))


def activate_config(server: Server, config: Members) -> None:
    """Makes `config` the one that the server acts under, in memory and on its disk.

    A server without `reconfigEnabled` keeps its own.
    """
    if not server.reconfig_enabled:
        return
    server.config = config
    if server.proposed is not None and server.proposed.version <= config.version:
        propose_config(server, None)
    if (own := config.get(server.id)) is not None:
        server.address = own.address
        server.client_port = own.client.port if own.client else server.client_port

    files = server.machine.files
    zoo_cfg = server.machine.host.zoo_cfg
    path = f"{zoo_cfg}.dynamic.{config.version_hex}"
    if not server.machine.config_writable:
        server.machine.last_failure = f"{path}.tmp (Permission denied)"
        return
    files[path] = _text(config.lines)
    if zoo_cfg in files:
        files[zoo_cfg] = _pointing_at(files[zoo_cfg], path, has_client_part=own is not None and own.client is not None)
        server.written_zoo_cfg = files[zoo_cfg]


def _pointing_at(zoo_cfg: str, path: str, *, has_client_part: bool) -> str:
    """ZooKeeper writes the settings of the file again, without comments and without the servers."""
    dropped = {POINTER, "peerType", *(("clientPort", "clientPortAddress") if has_client_part else ())}
    settings, _ = _zoo_cfg(zoo_cfg)
    kept = [f"{key}={value}" for key, value in settings.items() if key not in dropped and not is_member_key(key)]
    return _text((*kept, f"{POINTER}={path}"))


def _text(lines: tuple[str, ...]) -> str:
    return "".join(f"{line}\n" for line in lines)
