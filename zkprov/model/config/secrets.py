"""Hides values in a server's files when they are shown, and seals them when two files are compared.

Here, a secret is every value that `model.disclosure` does not know to be harmless.
"""

from __future__ import annotations

import hashlib
import hmac
import re
from collections.abc import Callable

from zkprov.model.config import jaas
from zkprov.model.config.zoo_cfg import redacted, scan_zoo_cfg
from zkprov.model.disclosure import HIDDEN, hide, masked_lines, masked_markup, names_password
from zkprov.model.errors import BadInput

Mask = Callable[[str], str]
"""Returns the text to write in place of a secret."""
NOT_SHOWN = "(not shown: it cannot be read)\n"
_SEALED = re.compile(r"\(hidden:[0-9a-f]{32}\)")
_WORD = re.compile(r"(?<![^\s<=\"'])(?:--[\w.-]+|[\w.-]+(?=[=:>\"']|\s+[=>]))")
"""The name of a property, an option, an element or an attribute. A part of a path is none."""
ANOTHER = "(hidden, another)"
"""Stands for a hidden value that differs from the one that it is compared with."""


class Seal:
    """Replaces secrets by keyed hashes, so that equal ones can be recognized without being shown.

    `key`: random bytes, drawn for one command. No other process may know them.
    """

    def __init__(self, key: bytes) -> None:
        self._key = key

    def text(self, name: str, text: str) -> str:
        """The text of the file `name` with each secret sealed.

        Raises BadInput if Java could not read the file, because its secrets cannot be found.
        """
        return masked(name, text, self.value)

    def value(self, secret: str) -> str:
        digest = hmac.new(self._key, secret.encode("utf-8", "surrogateescape"), hashlib.sha256).hexdigest()
        return f"(hidden:{digest[:32]})"


def shown(name: str, text: str) -> str:
    """A rendered or installed file as it may be printed: secrets are hidden, whether sealed or not."""
    return shown_beside(name, text, "")


def shown_beside(name: str, text: str, other: str) -> str:
    """Like `shown`, for a diff of two files with the same seal. A hidden value that `other` lacks is marked as another."""
    known = set(_SEALED.findall(other))

    def mask(part: str) -> str:
        return ANOTHER if known and not known.issuperset(_SEALED.findall(part)) else HIDDEN

    try:
        return unsealed(masked(name, text, mask))
    except BadInput:
        return NOT_SHOWN


def unsealed(text: str) -> str:
    """Sealed text as it may be printed."""
    return _SEALED.sub(HIDDEN, text)


def masked(name: str, text: str, mask: Mask) -> str:
    """The file with `mask` applied to each value that is not known to be harmless."""
    match name:
        case "zoo.cfg" | "zoo.cfg.dynamic" | "log4j.properties":
            return redacted(text, name, mask=mask)
        case "logback.xml":
            return masked_markup(text, mask)
        case jaas.NAME:
            return jaas.masked(text, mask)
        case "myid":
            return text
    return masked_lines(text, mask)


def holds_secret(name: str, text: str) -> bool:
    """Whether the file surely has a password, so that other users must not read it.

    A value that is only unknown does not count, because other programs of the host may need the file. Neither do
    comments in a zoo.cfg.
    """
    if name == "zoo.cfg":
        return any(map(names_password, scan_zoo_cfg(text, name).settings))
    if name == jaas.NAME:
        return HIDDEN in jaas.masked(text, hide)
    if name in ("myid", "zoo.cfg.dynamic"):
        return False
    return any(map(names_password, _WORD.findall(text)))
