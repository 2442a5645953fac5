"""SASL between servers and for clients: its settings in zoo.cfg, and zkprov's credentials.

No setting contains a password.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from functools import partial
from itertools import takewhile

import msgspec

from zkprov.model.release.release import Release

PROVIDER = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
SUPER_USER = "superUser"
FIPS = "fips-mode"
ENABLED = "quorum.auth.enableSasl"
LEARNER = "quorum.auth.learnerRequireSasl"
SERVER = "quorum.auth.serverRequireSasl"
LEARNER_CONTEXT = "quorum.auth.learner.saslLoginContext"
SERVER_CONTEXT = "quorum.auth.server.saslLoginContext"
CONTEXTS = {LEARNER_CONTEXT: "QuorumLearner", SERVER_CONTEXT: "QuorumServer"}
"""The sections of the JAAS file for SASL between servers, with ZooKeeper's defaults."""
QUORUM = {ENABLED: "true", LEARNER: "true", SERVER: "true", **CONTEXTS}
"""With these settings, a server identifies itself to the others and refuses servers that do not."""
LEVEL_SETTINGS = (ENABLED, LEARNER, SERVER)
"""Each raises the `QuorumLevel` by one. ZooKeeper starts with one only if those before it are true too."""
SWITCHING = frozenset(f"{key}={value}" for key in LEVEL_SETTINGS for value in ("true", "false"))
"""The lines of zoo.cfg by which servers switch SASL between them on or off, one restart after the other."""
SERVICE_PRINCIPAL = "quorum.auth.kerberos.servicePrincipal"
CLIENTS = {"authProvider.sasl": PROVIDER}
ACCESS_SETTING_DEFAULTS = {
    SUPER_USER: "",
    "enforce.auth.enabled": "false",
    "enforce.auth.schemes": "",
    "sessionRequireClientSASLAuth": "false",
    "allowSaslFailedClients": "false",
}
"""Settings that decide which clients get access and as which user, with ZooKeeper's defaults."""
_FIPS_SINCE = (3, 9)
"""The release line from which `fips-mode` is true by default."""


class QuorumLevel(IntEnum):
    """How far a server uses SASL with other servers. Two servers can connect if their levels differ by at most one."""

    OFF = 0
    ACCEPTS = 1  # it accepts servers with and without a login
    LOGS_IN = 2  # it also logs in to the others
    REQUIRED = 3  # it also refuses servers without a login

    @property
    def text(self) -> str:
        return (
            "disabled",
            "enabled, but not required by any server",
            "enabled, but not required by servers",
            "enabled",
        )[self]


class Sasl(msgspec.Struct, frozen=True):
    """zkprov's SASL user."""

    user: str
    password: str

    def __repr__(self) -> str:
        # a traceback prints values, and one of them is the password
        return f"Sasl({self.user})"

    @property
    def pair(self) -> tuple[str, str]:
        return self.user, self.password


def is_true(settings: Mapping[str, str], key: str) -> bool:
    return settings.get(key, "").strip().lower() == "true"


def quorum_sasl(settings: Mapping[str, str]) -> bool:
    return is_true(settings, ENABLED)


def quorum_level(settings: Mapping[str, str]) -> QuorumLevel:
    """Counts the true settings up to the first false one."""
    return QuorumLevel(len(list(takewhile(partial(is_true, settings), LEVEL_SETTINGS))))


def client_sasl(settings: Mapping[str, str]) -> bool:
    """Whether zoo.cfg turns on SASL for clients: it names the provider, under any name."""
    return any(k.startswith("authProvider.") and v.strip() == PROVIDER for k, v in settings.items())


def names_kerberos(settings: Mapping[str, str]) -> bool:
    """Whether one of the settings has an effect only with Kerberos."""
    return any(key.startswith(("kerberos.", "quorum.auth.kerberos.")) for key in settings)


def is_digest_of_zkprov(settings: Mapping[str, str]) -> bool:
    """Whether SASL is set up as zkprov writes it for DIGEST-MD5. Other servers have a JAAS file of the operator."""
    needed = {FIPS}
    if quorum_sasl(settings):
        needed |= CONTEXTS.keys()
    if client_sasl(settings):
        needed |= CLIENTS.keys()
    has_sasl = quorum_sasl(settings) or client_sasl(settings)
    return has_sasl and needed <= settings.keys() and not names_kerberos(settings)


def in_fips_mode(settings: Mapping[str, str], release: Release | None) -> bool:
    """Whether FIPS mode is on, in which ZooKeeper has no DIGEST-MD5.

    An unknown release counts as the newest.
    """
    default = "true" if release is None or release.line >= _FIPS_SINCE else "false"
    return settings.get(FIPS, default).strip().lower() != "false"


def name_of_principal(principal: str, settings: Mapping[str, str]) -> str:
    """The name of a Kerberos client in ACLs (`SaslServerCallbackHandler`), without rules in `security.auth_to_local`."""
    name, _, realm = principal.partition("@")
    if is_true(settings, "kerberos.removeHostFromPrincipal"):
        name = name.partition("/")[0]
    return name if is_true(settings, "kerberos.removeRealmFromPrincipal") else f"{name}@{realm}"
