"""How an AdminServer wants to be asked. Source: `JettyAdminServer` of ZooKeeper 3.9.5."""

from __future__ import annotations

import re
from collections.abc import Mapping

import msgspec

COMMAND_URL = "admin.commandURL"
FORCE_HTTPS = "admin.forceHttps"
DEFAULT_PATH = "/commands"
WITH_TLS = (FORCE_HTTPS, "admin.portUnification", "admin.needClientAuth")
"""The settings that use the key store of `ssl.quorum`."""

_PATH = re.compile(r"(/[A-Za-z0-9._~-]+)*")


class AdminAccess(msgspec.Struct, frozen=True):
    """`path`: what precedes the name of a command in the URL. `https`: whether HTTP is refused."""

    path: str = DEFAULT_PATH
    https: bool = False

    @classmethod
    def of(cls, settings: Mapping[str, str]) -> AdminAccess:
        """The access by a server's settings. An unusual path is ignored, because it would become part of a request."""
        path = settings.get(COMMAND_URL, DEFAULT_PATH).strip()
        https = settings.get(FORCE_HTTPS, "").strip().lower() == "true"
        return cls(path if _PATH.fullmatch(path) else DEFAULT_PATH, https)
