"""How the servers of a host are set up, by the answer of `remote/read/server_setup.py`."""

from __future__ import annotations

import base64
from typing import Any

import msgspec

from zkprov.model.cluster.server import HostPort
from zkprov.model.cluster.server_ids import id_in
from zkprov.model.config.dynamic_config import read_members, version_from_file_name
from zkprov.model.config.java_properties import scan
from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.config.zoo_cfg import ZooCfg, parse_zoo_cfg, scan_zoo_cfg
from zkprov.model.disclosure import Withheld
from zkprov.model.errors import BadInput
from zkprov.model.host.disk_facts import ConfigOnDisk
from zkprov.model.host.server_setup import HostSetup, OtherServer, ServerSetup


class _Unit(msgspec.Struct, frozen=True):
    name: str = ""
    own: bool = False
    shared: str = ""


class _Java(msgspec.Struct, frozen=True):
    path: str = ""
    usual: bool = True


class _Server(msgspec.Struct, rename={"words": "flags", "program": "java", "sockets": "ports", "service": "unit"}):
    """What must be interpreted of a server's fields. The others are as in `ServerSetup`."""

    zoo_cfg: str
    text: str | None
    members: str | None
    problem: str
    data_dir: str
    data_log_dir: str
    myid: str
    words: tuple[str, ...]
    super_digest: bool
    sockets: tuple[tuple[str, int], ...] | None
    # A server in a container has none of the following.
    program: _Java = _Java()
    service: _Unit = _Unit()


class _Answer(msgspec.Struct):
    hostname: str
    servers: tuple[dict[str, Any], ...]
    others: tuple[OtherServer, ...]
    hidden: bool
    install_dir_taken: bool
    addresses: dict[str, tuple[str, ...]]
    installed: tuple[dict[str, Any], ...] = ()
    application: str = ""


class Wanted(msgspec.Struct, frozen=True):
    """The servers to read on a host: those on `zoo_cfgs`, and those that listen on `ports`.

    `alone`: also the only server of the host, if none of these files exists
    `names`: host names and addresses of these servers, to resolve there
    `installed`: also `HostSetup.installed`
    """

    ports: frozenset[int]
    zoo_cfgs: tuple[str, ...] = ()
    alone: bool = False
    names: frozenset[str] = frozenset()
    installed: bool = False


def setup_of(answer: Any) -> HostSetup:
    try:
        host = msgspec.convert(answer, _Answer)
        servers = tuple(_server_setup(one) for one in host.servers)
        installed = tuple(_server_setup(one) for one in host.installed)
    except (msgspec.ValidationError, ValueError):
        return HostSetup(problem="invalid answer", remedy="update zkprov, then try again")
    return HostSetup(
        servers=servers,
        installed=installed,
        others=host.others,
        application=host.application,
        hostname=host.hostname,
        hidden=host.hidden,
        install_dir_taken=host.install_dir_taken,
        addresses=host.addresses,
    )


def _server_setup(fields: dict[str, Any]) -> ServerSetup:
    server = msgspec.convert(fields, _Server)
    plain = {name: value for name, value in fields.items() if name not in ("flags", "java", "ports", "unit")}
    cfg, problem = _zoo_cfg(server)
    settings = cfg.public_settings if cfg else {}
    try:
        start_config = _acting(server, cfg) if cfg else None
    except BadInput as error:
        start_config = None
        problem = problem or str(error)
    unit = server.service.name.removesuffix(".service")
    return msgspec.structs.replace(
        msgspec.convert(plain, ServerSetup),
        settings=settings,
        withheld=Withheld(cfg.settings if cfg else {}),
        flags=flags_of(server.words).settings,
        start_config=start_config,
        problem=problem,
        my_id=id_in(server.myid),
        data_log_dir=server.data_log_dir or server.data_dir,
        java="" if server.program.usual else server.program.path,
        ports=None if server.sockets is None else tuple(HostPort(*at) for at in server.sockets),
        unit=unit if server.service.own else "",
        started_in="" if server.service.own else unit,
        shared_unit=server.service.shared,
        super_digest=server.super_digest or any(key.endswith("superDigest") for key in settings),
    )


def _zoo_cfg(server: _Server) -> tuple[ZooCfg | None, str]:
    """The configuration file, and why it or a part of it could not be read."""
    if server.text is None:
        return None, server.problem
    text = _decoded(server.text)
    try:
        return parse_zoo_cfg(text, server.zoo_cfg), server.problem
    except BadInput as error:
        return scan_zoo_cfg(text, server.zoo_cfg), str(error)


def _acting(server: _Server, cfg: ZooCfg) -> ConfigOnDisk | None:
    if cfg.dynamic_config_file is None:
        return ConfigOnDisk(cfg.static, server.zoo_cfg) if cfg.static else None
    if server.members is None:
        return None
    place = cfg.dynamic_config_file
    version = version_from_file_name(place.rpartition("/")[2])
    return ConfigOnDisk(read_members(scan(_decoded(server.members), place), place, version), place)


def _decoded(text: str) -> str:
    return base64.b64decode(text, validate=True).decode("latin-1")
