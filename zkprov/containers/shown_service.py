"""Chooses the part of a Compose service that may be printed. Compose has filled in all variables, so the rest may be secret."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from zkprov.containers.entry_points import SETTING_VARIABLES
from zkprov.model.disclosure import public_flag, public_value

_HARMLESS_KEYS = (
    *("image", "platform", "container_name", "hostname", "profiles", "restart", "user", "init", "mem_limit", "cpus"),
    *("ulimits", "tmpfs", "network_mode", "networks", "extra_hosts", "expose", "ports", "volumes"),
    *("cap_add", "cap_drop", "privileged", "read_only", "security_opt", "depends_on", "stop_grace_period"),
)
_HARMLESS_VARIABLE = re.compile(r"TZ|ZOO(KEEPER)?_(SERVERS|SERVER_ID|MY_ID|LOG4J\w*|LOG_LEVEL|HEAP_SIZE)|\w+_PORT")
_SWITCH = re.compile(r"(?i)true|false|yes|no")


def public_part(service: Mapping[str, Any]) -> tuple[dict[str, Any], tuple[str, ...]]:
    """The harmless keys and variables, with short forms of ports and volumes, and the names of the others."""
    present = {key: value for key, value in service.items() if value not in (None, [], {}, {"default": None})}
    variables = _variables(present.pop("environment", {}))
    shown = {key: present[key] for key in _HARMLESS_KEYS if key in present}
    if "ports" in shown:
        shown["ports"] = [_short_port(port) for port in shown["ports"]]
    if "volumes" in shown:
        shown["volumes"] = [_short_volume(volume) for volume in shown["volumes"]]
    shown["environment"] = {
        name: value for name, value in variables.items() if value is not None and _is_harmless(name, value)
    }
    return shown, (*sorted(present.keys() - shown.keys()), *sorted(variables.keys() - shown["environment"].keys()))


def _variables(environment: Mapping[str, Any] | list[Any]) -> dict[str, str | None]:
    """None for a value that Compose passes through from its own environment."""
    if isinstance(environment, list):
        assignments = (str(assignment).partition("=") for assignment in environment)
        return {name: value if equals else None for name, equals, value in assignments}
    return {str(name): None if value is None else str(value) for name, value in environment.items()}


def _is_harmless(name: str, value: str) -> bool:
    if name in SETTING_VARIABLES or _HARMLESS_VARIABLE.fullmatch(name) or _SWITCH.fullmatch(value):
        return True
    if name == "ZOO_CFG_EXTRA":
        lines = (line.partition("=") for line in value.split())
        return all(equals and public_value(key, text) == text for key, equals, text in lines)
    has_flags = name.endswith(("FLAGS", "OPTS"))
    return has_flags and all(word.startswith("-") and public_flag(word) == word for word in value.split())


def _short_port(port: object) -> str:
    if not isinstance(port, dict):
        return str(port).removesuffix("/tcp")
    address = str(port.get("host_ip", ""))
    parts = (f"[{address}]" if ":" in address else address, port.get("published") or "", port["target"])
    return f"{':'.join(map(str, parts)).lstrip(':')}/{port.get('protocol', 'tcp')}".removesuffix("/tcp")


def _short_volume(volume: object) -> object:
    """A mount in memory has no short form."""
    if not isinstance(volume, dict) or volume.get("type") == "tmpfs":
        return volume
    options = ("ro" if volume.get("read_only") else "", (volume.get("bind") or {}).get("selinux"))
    return ":".join(filter(None, (volume.get("source"), volume.get("target"), ",".join(filter(None, options)))))
