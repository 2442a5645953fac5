"""SASL between servers and for clients: its settings in zoo.cfg, and zkprov's credentials.

No setting contains a password.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from zkprov.model.release.release import Release

PROVIDER = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
SUPER_USER = "superUser"
FIPS = "fips-mode"
ENABLED = "quorum.auth.enableSasl"
LEARNER = "quorum.auth.learnerRequireSasl"
SERVER = "quorum.auth.serverRequireSasl"
QUORUM = {
    ENABLED: "true",
    LEARNER: "true",
    SERVER: "true",
    "quorum.auth.learner.saslLoginContext": "QuorumLearner",
    "quorum.auth.server.saslLoginContext": "QuorumServer",
}
"""With these settings, a server identifies itself to the others and refuses servers that do not."""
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


def client_sasl(settings: Mapping[str, str]) -> bool:
    """Whether zoo.cfg turns on SASL for clients: it names the provider, under any name."""
    return any(k.startswith("authProvider.") and v.strip() == PROVIDER for k, v in settings.items())


def in_fips_mode(settings: Mapping[str, str], release: Release | None) -> bool:
    """Whether FIPS mode is on, in which ZooKeeper has no DIGEST-MD5.

    An unknown release counts as the newest.
    """
    default = "true" if release is None or release.line >= _FIPS_SINCE else "false"
    return settings.get(FIPS, default).strip().lower() != "false"
