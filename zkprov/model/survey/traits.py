"""The traits of a server: all that says how it runs, each as a name and a text.

| name | text |
|---|---|
| a setting that ZooKeeper parses itself, such as `tickTime` | its value |
| a system property, such as `zookeeper.snapCount` | its value |
| a flag of Java, such as `-XX:UseG1GC` | its value, `+` or `-` |
| `HEAP` | bytes |
| `RELEASE` | its number |
| a key of `listening.PORTS` | its `Reach` |
| `FURTHER_PORTS` | their numbers |

What belongs to one host is no trait: paths, ids, addresses and the numbers of ZooKeeper's own ports.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from enum import StrEnum

from zkprov.model.cluster.server import WILDCARDS, loopback
from zkprov.model.config.jvm_flags import is_for_any_start, is_property_flag
from zkprov.model.config.system_properties import common_properties
from zkprov.model.disclosure import public_value
from zkprov.model.host.capacity import heap_by, heap_flags
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.login_names import properties_in
from zkprov.model.survey.listening import ADMIN, ALL, CLIENT, METRICS, PORTS, SECURE

HEAP = "the heap"
RELEASE = "the release"
FURTHER_PORTS = "further ports"
SETTINGS = {
    "tickTime": "3000",
    "initLimit": "",
    "syncLimit": "",
    "minSessionTimeout": "-1",
    "maxSessionTimeout": "-1",
    "maxClientCnxns": "60",
    "clientPortListenBacklog": "-1",
    "localSessionsEnabled": "false",
    "localSessionsUpgradingEnabled": "false",
    "syncEnabled": "true",
    "autopurge.purgeInterval": "0",
    "autopurge.snapRetainCount": "3",
    "sslQuorumReloadCertFiles": "false",
}
"""The settings that are no system properties → their defaults (`QuorumPeerConfig`).

The gates `certificates` and `sasl` compare those between servers.
"""
_SESSION_TICKS = {"minSessionTimeout": 2, "maxSessionTimeout": 20}
_FLAG = re.compile(r"-XX:([+-])(\w+)|(-Xss|-Xmn|-XX:\w+|-D[^=]+)=?(.*)")


class Reach(StrEnum):
    """Where a port listens. The narrowest comes first."""

    CLOSED = "no address"
    LOOPBACK = "the loopback"
    ONE = "one address"
    ALL = "all addresses"

    @classmethod
    def of(cls, address: str | None) -> Reach:
        """`address`: as in `listening_addresses`; None for a port that is not open."""
        if address is None:
            return cls.CLOSED
        if address == ALL or address in WILDCARDS:
            return cls.ALL
        return cls.LOOPBACK if loopback(address) else cls.ONE

    @property
    def width(self) -> int:
        return list(Reach).index(self)


OPEN = "open"
"""What the inventory asks of a port for which it names no address."""


def setting_traits(settings: Mapping[str, str]) -> dict[str, str]:
    return {key: settings[key] for key in SETTINGS if key in settings}


def with_default_settings(traits: Mapping[str, str]) -> dict[str, str]:
    """For a server whose zoo.cfg is known."""
    complete = {**SETTINGS, **traits}
    return complete | {key: by_tick(key, complete) for key in _SESSION_TICKS if complete[key] == SETTINGS[key]}


def by_tick(name: str, traits: Mapping[str, str]) -> str:
    """The default of a session timeout, which follows from `tickTime`; empty for other traits."""
    tick = traits.get("tickTime", "")
    return str(_SESSION_TICKS[name] * int(tick)) if name in _SESSION_TICKS and tick.isdecimal() else ""


def flag_traits(flags: Iterable[str]) -> dict[str, str]:
    """For the flags of Java itself, except those of the heap. The last of equal flags counts, and a path only as such."""
    traits = {}
    for flag in flags:
        parts = _FLAG.fullmatch(flag)
        if parts and is_for_any_start(flag) and not (heap_flags([flag]) or is_property_flag(flag)):
            sign, switch, name, value = parts.groups()
            traits[name or f"-XX:{switch}"] = sign or ("a path" if "/" in value else value)
    return traits


def traits_of_files(settings: Mapping[str, str], flags: Sequence[str]) -> dict[str, str]:
    """The settings, properties and flags that a zoo.cfg and a command line name."""
    properties = properties_in(filter(is_property_flag, flags))
    return setting_traits(settings) | common_properties(properties, settings) | flag_traits(flags)


def heap_trait(flags: Sequence[str], memory_kb: int = 0) -> dict[str, str]:
    """Empty if the heap is unknown."""
    heap = heap_by(flags, memory_kb)
    return {HEAP: str(heap)} if heap else {}


def asked_by(host: InventoryHost, memory_kb: int = 0) -> dict[str, str]:
    """The traits that the inventory names for a host. Only passwords are hidden."""
    settings = host.posture_settings | host.settings
    flags = (f"-Xmx{host.heap}", *host.flags) if host.heap else host.flags
    asked = traits_of_files(settings, flags)
    if heap_flags(flags):
        asked |= heap_trait(flags, memory_kb)
    if numbers := re.findall(r"(?<=[=:])[0-9]{2,5}\b", " ".join(host.jvm_flags)):
        asked[FURTHER_PORTS] = ", ".join(numbers)
    return asked | _asked_of_ports(host, settings)


def _asked_of_ports(host: InventoryHost, settings: Mapping[str, str]) -> dict[str, str]:
    def at(address: str | None) -> str:
        return Reach.of(address) if address else OPEN

    asked: dict[str, str] = {
        CLIENT: at(host.client_part.host) if host.client_part else Reach.CLOSED,
        SECURE: at(settings.get(SECURE)) if "secureClientPort" in settings else Reach.CLOSED,
        ADMIN: at(host.admin_address) if host.admin_port else Reach.CLOSED,
    }
    if "metricsProvider.className" in settings or METRICS in settings:
        asked[METRICS] = at(settings.get(METRICS))
    return asked


def public_text_of(name: str, text: str) -> str:
    """The text of a trait as it may be shown or stored."""
    if name in (HEAP, RELEASE, FURTHER_PORTS, *PORTS) or name.startswith("-X"):
        return text
    return public_value(name.removeprefix("-D"), text)
