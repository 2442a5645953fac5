"""Reads settings from a server's command line: `-Dzookeeper.X=Y` sets X if zoo.cfg does not.

Source: `QuorumPeerConfig.parseProperties` (3.9.5), and measured there. Settings that ZooKeeper
parses itself count only in zoo.cfg, whatever its documentation says: with
`-Dzookeeper.sslQuorum=true`, the servers still use plain text. All other lines of zoo.cfg become
system properties and replace those from the command line.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.model.config.jaas import LOGIN_CONFIG
from zkprov.model.config.zoo_cfg import BOOLEANS, INTEGERS
from zkprov.model.disclosure import public_flag, public_value
from zkprov.model.security.login_names import setting_of
from zkprov.remote.secrets.harmless_names import GUARDING_FLAGS, HEAP_FLAGS, PROPERTY_FLAGS

PREFIX = "-Dzookeeper."
IGNORE_UNKNOWN = "-XX:+IgnoreUnrecognizedVMOptions"
"""For a new host, which may have another release of Java than the members. A running server does not miss it."""
LOG_INFO = "-Dzkprov.log.level=INFO"
LOG_TO_FILE = "-Dzkprov.log.file=true"
"""Only zkprov's logback.xml and log4j.properties follow these two."""
_LOGINS = f"-D{LOGIN_CONFIG}="
_BOTH = frozenset({"multiAddress.enabled", "multiAddress.reachabilityCheckEnabled"})
FROM_FILE = (BOOLEANS | INTEGERS | {"clientPortAddress", "secureClientPortAddress", "dataDir", "dataLogDir"}) - _BOTH
"""Settings that have no effect as a flag."""


class Flags(msgspec.Struct, frozen=True):
    """The settings on a command line.

    `settings`: key → value, secrets hidden
    `idle`: the same for settings that have no effect as a flag
    `unseen`: why there may be more settings; empty if there are none
    `logins`: whether a file with SASL users (JAAS) is named
    `properties`: all of ZooKeeper's system properties by their full names, such as `jute.maxbuffer`, secrets hidden
    `java`: the flags for the heap and the `GUARDING_FLAGS`, secrets hidden
    """

    settings: dict[str, str] = {}
    idle: dict[str, str] = {}
    unseen: str = ""
    logins: bool = False
    properties: dict[str, str] = {}
    java: tuple[str, ...] = ()

    @property
    def words(self) -> list[str]:
        return [f"-D{name}={value}" for name, value in self.properties.items()]

    @property
    def lack_logins(self) -> bool:
        """Whether it is certain that no flag names a JAAS file."""
        return not self.logins and not self.unseen


def is_for_any_start(flag: str) -> bool:
    """Whether a server that the operator's own unit or command starts should have this flag of the inventory too."""
    return flag != IGNORE_UNKNOWN and not flag.startswith("-Dzkprov.log.")


def flags_for_any_start(heap: str, flags: Sequence[str]) -> list[str]:
    """`zkprov_heap` and `zkprov_jvm_flags`, as a unit or command of the operator should pass them on."""
    plain = [flag for flag in flags if not flag.startswith(("-Dzkprov.log.", "-XX:VMOptionsFile="))]
    return [f"-Xmx{heap}", *plain] if heap else plain


def is_property_flag(flag: str) -> bool:
    """Whether it sets one of ZooKeeper's own system properties."""
    return flag.startswith(PROPERTY_FLAGS)


def is_guarding(flag: str) -> bool:
    return flag.startswith(GUARDING_FLAGS)


def flags_of(words: Sequence[str]) -> Flags:
    """Read the words before the main class, or `jvm_flags`. The last of equal flags counts, as in Java."""
    settings: dict[str, str] = {}
    idle: dict[str, str] = {}
    properties = {}
    for word in words:
        name, equals, value = word.removeprefix("-D").partition("=")
        if not word.startswith(PROPERTY_FLAGS) or not equals:
            continue
        properties[name] = public_value(name, value.strip())
        if key := setting_of(name):
            has_effect = key not in FROM_FILE and not key.startswith("quorum.auth.")
            (settings if has_effect else idle)[key] = properties[name]

    files = [word for word in words if word.startswith("@")]
    return Flags(
        settings=settings,
        idle=idle,
        unseen=f"more are in {', '.join(files[:3])}" if files else "",
        logins=any(word.startswith(_LOGINS) for word in words),
        properties=properties,
        java=tuple(public_flag(word) for word in words if word.startswith((*HEAP_FLAGS, *GUARDING_FLAGS))),
    )
