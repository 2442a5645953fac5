"""The texts of a lab's files: the configuration of its servers, and its inventory."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec

from zkprov.lab import sasl
from zkprov.lab.provision import release_number
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.config.zoo_cfg import DEFAULTS, OF_VOTERS, POINTER, RULES, scan_zoo_cfg
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.security.tls_mode import ClientFiles

# A server takes 100 MB and starts fast: no profiling compiler, one collector thread, nothing written for jps.
JVM_FLAGS: tuple[str, ...] = (
    "-Xms16m",
    "-Xmx80m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:-UsePerfData",
    "-XX:ReservedCodeCacheSize=24m",
    "-Xss512k",
)

_DYNAMIC_FILE = "zoo.cfg.dynamic.0"
_OF_A_SERVER = (
    *("id", "address", "client_host", "client_port", "secure_client_port", "quorum_port", "election_port"),
    *("admin_port", "admin_address", "config_dir", "data_dir", "data_log_dir", "log_dir"),
)
"""Fields of `InventoryHost` that differ between the servers of a lab, and are variables of its inventory."""


def default_settings(release: str, tick_ms: int, super_digest: str, whitelist: str) -> dict[str, str]:
    settings = {
        "tickTime": str(tick_ms),
        "initLimit": "10",
        "syncLimit": "5",
        "standaloneEnabled": "false",
        "reconfigEnabled": "true",
        "4lw.commands.whitelist": whitelist,
        "DigestAuthenticationProvider.superDigest": super_digest,
        # All clients of a lab have the same address, so a limit for each address would apply to all of them together.
        "maxClientCnxns": "0",
        # In kB. By default, each log file would take 64 MB of disk space.
        "preAllocSize": "1024",
        # as in the templates, so that a new lab does not differ from its inventory
        "autopurge.snapRetainCount": "3",
        "autopurge.purgeInterval": "1",
        **OF_VOTERS,
    }
    if release_number(release) >= (3, 6, 0):  # 3.5 does not know it
        settings["db.autocreate"] = "false"
    return settings


def server_of(host: InventoryHost) -> Server:
    assert host.id is not None  # noqa: S101 — a lab's hosts all have ids
    return Server(host.id, (host.server_address,), client=host.client_part)


def configuration_of(hosts: Sequence[InventoryHost]) -> Members:
    """The configuration of these servers, with quorum groups if they have any."""
    servers = [server_of(host) for host in hosts]
    ids_of_group: dict[int, list[int]] = {}
    weights: dict[int, int] = {}
    for host, server in zip(hosts, servers, strict=True):
        if host.quorum_group is not None:
            ids_of_group.setdefault(host.quorum_group, []).append(server.id)
        if host.quorum_weight is not None:
            weights[server.id] = host.quorum_weight

    return msgspec.structs.replace(
        Members.of(*servers),
        groups=tuple((group, tuple(ids)) for group, ids in sorted(ids_of_group.items())),
        weights=tuple(sorted(weights.items())) if ids_of_group else (),
    )


def founders_files(host: InventoryHost, founders: Sequence[InventoryHost]) -> dict[str, str]:
    """The files of one of the first servers. `initialize` lets an empty server vote."""
    settings = {**_own_settings(host), "dynamicConfigFile": f"{host.config_dir}/{_DYNAMIC_FILE}"}
    return {
        **sasl.file_of(host),
        "zoo.cfg": _properties(settings),
        _DYNAMIC_FILE: _text_of(configuration_of(founders).lines),
        "myid": f"{host.id}\n",
        "initialize": "",
    }


def joiner_files(host: InventoryHost, members: Sequence[InventoryHost]) -> dict[str, str]:
    """The files of a joiner, with itself as an observer, and without `initialize`."""
    observer = server_of(host).with_role(Role.OBSERVER)
    files = founders_files(host, members)
    del files["initialize"]
    files[_DYNAMIC_FILE] = _text_of(configuration_of(members).with_server(observer).lines)
    return files


def static_files(host: InventoryHost, members: Sequence[InventoryHost]) -> dict[str, str]:
    """The files of a server with its configuration and client port in zoo.cfg, as on most static servers."""
    settings = _own_settings(host)
    settings.pop("db.autocreate", None)
    settings.pop("reconfigEnabled", None)
    settings["clientPort"] = str(host.client_port)
    settings["clientPortAddress"] = host.client_host or "127.0.0.1"

    server_lines = [f"server.{member.id}={member.server_address}" for member in members]
    group_lines = [line for line in configuration_of(members).lines if not line.startswith("server.")]
    zoo_cfg = _properties(settings) + _text_of(server_lines + group_lines)
    return {"zoo.cfg": zoo_cfg, "myid": f"{host.id}\n", **sasl.file_of(host)}


def _own_settings(host: InventoryHost) -> dict[str, str]:
    """The lines that the template writes on any host. A lab may lack a default or break a rule, to test the refusals."""
    from zkprov.hosts.templates import ZOO_CFG, render_host

    plain = msgspec.structs.replace(host, settings={})
    files = render_host(plain, Members.of(server_of(host)), release=Release.parse(host.release or ""))
    optional = {*DEFAULTS, *RULES, *OF_VOTERS, POINTER}
    lines = scan_zoo_cfg(files[ZOO_CFG], ZOO_CFG).settings
    return host.settings | {key: value for key, value in lines.items() if key not in optional}


def _text_of(lines: Iterable[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def _properties(settings: Mapping[str, str]) -> str:
    return _text_of(f"{key}={value}" for key, value in settings.items())


def inventory_document(
    name: str, hosts: Sequence[InventoryHost], auth_file: str, client_files: ClientFiles | None = None
) -> str:
    """An ordinary Ansible inventory, with the lab as its only group."""
    import yaml

    group = {
        "hosts": {host.name: _host_variables(host, hosts[0]) for host in hosts},
        "vars": _group_variables(hosts[0], auth_file, client_files),
    }
    text: str = yaml.safe_dump({"all": {"children": {name: group}}}, sort_keys=False, width=1000)
    return f"# zkprov's lab {name!r}. Servers that do not run are spare. `zkprov lab up` overwrites this file.\n{text}"


def _group_variables(first: InventoryHost, auth_file: str, client_files: ClientFiles | None) -> dict[str, Any]:
    shared: dict[str, Any] = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "zkprov_lab": True,
        "zkprov_auth_file": auth_file,
        "zkprov_foreign_config_manager": first.foreign_config_manager,
        "zkprov_release": first.release,
        "zkprov_java": first.java,
        "zkprov_classpath": first.classpath,
        "zkprov_jvm_flags": list(first.jvm_flags),
        "zkprov_settings": dict(first.settings),
    }
    if first.releases:
        shared["zkprov_releases"] = {
            release: {"classpath": source.classpath, "java": source.java} for release, source in first.releases.items()
        }
    shared |= sasl.variables(first)
    if first.posture.quorum:
        shared |= {
            "zkprov_posture": str(first.posture),
            "zkprov_key_store": first.key_store,
            "zkprov_trust_store": first.trust_store,
        }
    if client_files is not None:
        shared |= {
            "zkprov_ca_file": client_files.ca,
            "zkprov_cert_file": client_files.cert,
            "zkprov_key_file": client_files.key,
            "zkprov_super_dn": first.super_dn,
        }
    return shared


def _host_variables(host: InventoryHost, first: InventoryHost) -> dict[str, Any]:
    """The variables in which the host differs from its group, whose values are those of `first`."""
    variables: dict[str, Any] = {f"zkprov_{field}": getattr(host, field) or "" for field in _OF_A_SERVER}
    variables["zkprov_admin_port"] = host.admin_port or 0
    if host.jvm_flags != first.jvm_flags:
        variables["zkprov_jvm_flags"] = list(host.jvm_flags)
    if host.quorum_group is not None:
        variables["zkprov_quorum_group"] = host.quorum_group
    if host.quorum_weight is not None:
        variables["zkprov_quorum_weight"] = host.quorum_weight
    return variables
