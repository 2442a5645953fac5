"""Which values zkprov shows or stores, and how it keeps the others.

The rule itself is in `remote/secrets/disclosure.py`, because programs on hosts need it too. It does no I/O.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from functools import lru_cache

from zkprov.remote.secrets.disclosure import (
    HIDDEN,
    hidden_in_comment,
    hide,
    hints_at_secret,
    is_harmless,
    masked_from,
    names_password,
    passes_password,
    password_in_value,
    public_flag,
    public_text,
    public_url,
    public_value,
)
from zkprov.remote.secrets.disclosure_files import masked_lines, masked_markup

__all__ = [
    "HIDDEN",
    "Withheld",
    "hidden_in_comment",
    "hide",
    "is_harmless",
    "masked_from",
    "masked_lines",
    "masked_markup",
    "names_password",
    "passes_password",
    "public_flag",
    "public_text",
    "public_url",
    "public_value",
    "slow_digest",
    "without_passwords",
    "without_secrets",
]
SHORTEST_SEARCHED = 6
"""A shorter value, such as `10`, is part of too many sentences."""


class Withheld:
    """The real values of the settings that are not shown.

    It is no struct, so that no document can contain it: msgspec refuses to encode it, and `repr` has only the names.
    """

    __slots__ = ("_values",)

    def __init__(self, settings: Mapping[str, str] | None = None) -> None:
        self._values = {key: value for key, value in (settings or {}).items() if public_value(key, value) != value}

    def revealed(self) -> dict[str, str]:
        """Name → real value, to compare it or to write it into a server's file. Print it only through `public_value`."""
        return dict(self._values)

    def hidden_in(self, text: str) -> str:
        """The text without these values."""
        for value in sorted(self._values.values(), key=len, reverse=True):
            if len(value) >= SHORTEST_SEARCHED:
                text = text.replace(value, HIDDEN)
        return text

    def __repr__(self) -> str:
        return f"Withheld({sorted(self._values)})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Withheld) and self._values == other._values

    def __hash__(self) -> int:
        return hash(frozenset(self._values))


def without_passwords(settings: Mapping[str, str]) -> dict[str, str]:
    """The settings with only their passwords hidden. The values of unknown settings are real, so this is not for output."""
    return {
        key: HIDDEN if names_password(key) else masked_from(value, password_in_value(value))
        for key, value in settings.items()
    }


def without_secrets(words: str) -> str:
    """An operator's own words, which may quote a command or a URL with a login. A plain link to a ticket stays whole."""
    return public_text(words) if hints_at_secret(words) or "@" in words or " -u " in words else words


@lru_cache(maxsize=64)
def slow_digest(whole: bytes, public: bytes) -> str:
    """A digest of `whole` that may be stored, although `whole` has hidden values: 64 hex digits.

    `public`: the same without them. It depends on the names and paths of one ensemble, and is the salt. With scrypt, each
    guess of a weak value takes 16 MB and tens of milliseconds.
    """
    salt = hashlib.sha256(public).digest()
    return hashlib.scrypt(whole, salt=salt, n=2**14, r=8, p=1, dklen=32).hex()
