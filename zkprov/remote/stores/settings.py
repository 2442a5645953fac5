"""Finds the file, the type and the password of each store in a server's settings (`X509Util`)."""

import os

from ..files.safe_files import open_file
from ..process.java_options import expanded, started_options
from ..process.server_processes import read_server_command
from .content import Damaged, Unchecked

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Iterable, Mapping


QUORUM_KEYS = "ssl.quorum.keyStore"
QUORUM_TRUST = "ssl.quorum.trustStore"
STORES = (QUORUM_KEYS, QUORUM_TRUST, "ssl.keyStore", "ssl.trustStore")
"""How the settings of each store begin."""
TYPES = {".pem": "PEM", ".jks": "JKS", ".p12": "PKCS12", ".bcfks": "BCFKS"}
"""The file name endings by which ZooKeeper recognizes the type of a store (`KeyStoreFileType`)."""
FLAG = "-Dzookeeper."
MOST_PASSWORD_BYTES = 4096


class StoreSettings:
    """The settings of one store.

    `type`: empty if neither a setting nor the name of the file tells it
    `has_password_flag`: whether the password is that in the command line of the running server
    """

    def __init__(self, name: str, settings: "Mapping[str, str]", flags: "Mapping[str, str]", folder: str) -> None:
        """`name`: one of `STORES`. `settings` override `flags`. A relative path begins in `folder`."""

        def value_of(part: str) -> str:
            key = name + "." + part
            return settings.get(key, flags.get(key, "")).strip()

        def path_of(part: str) -> str:
            return os.path.join(folder, value_of(part)) if value_of(part) else ""

        self.has_keys = name.endswith("keyStore")
        self.path = path_of("location")
        self.type = value_of("type").upper() or TYPES.get(os.path.splitext(self.path)[1].lower(), "")
        self.password_path = path_of("passwordPath")
        self.has_password_flag = not self.password_path and name + ".password" not in settings
        self._password = value_of("password")

    def read_password(self) -> str:
        """Raises `NotOpened` if its file cannot be read."""
        if not self.password_path:
            return self._password
        try:
            with open_file(self.password_path) as file:
                text = file.read(MOST_PASSWORD_BYTES).decode("utf-8", "replace")
        except (FileNotFoundError, ValueError):
            raise Damaged("the file with its password, %s, does not exist" % self.password_path) from None
        except OSError:
            raise Unchecked("the file with its password, %s, cannot be read" % self.password_path) from None
        return text[:-1] if text.endswith("\n") else text


def settings_in_flags(words: "Iterable[str]") -> "dict[str, str]":
    """The settings for stores among JVM flags, with their passwords."""
    settings = {}
    for word in words:
        key, _, value = word[len(FLAG) :].partition("=")
        if word.startswith(FLAG) and key.startswith(STORES):
            settings[key] = value
    return settings


def flags_of_server(pid: int) -> "dict[str, str]":
    """`settings_in_flags` of a running server; empty if `pid` is 0, or the server has ended."""
    command = read_server_command(pid)
    options = started_options(command) if command else []
    return settings_in_flags(flag for option in options for flag in expanded(option))
