"""Writes and reads `jaas.conf`, where Java servers find SASL users and passwords, and hides its secrets."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping

import msgspec

from zkprov.model.errors import BadInput

NAME = "jaas.conf"
LOGIN_CONFIG = "java.security.auth.login.config"
MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule"
SERVER = "Server"
QUORUM_SERVER = "QuorumServer"
QUORUM_LEARNER = "QuorumLearner"
USER = "user_"
"""Stands before the name of each user that a server accepts."""
_TOKEN = re.compile(r'\s+|//[^\n]*|/\*.*?\*/|"((?:[^"\\\n]|\\.)*)"|([A-Za-z0-9_.$*\xa0-\xff-]+)|([{}=;])', re.DOTALL)
_SHOWN = frozenset(
    {"username", "useKeyTab", "storeKey", "keyTab", "principal", "useTicketCache", "debug", "serviceName"}
)


class Entry(msgspec.Struct, frozen=True):
    """One login module of a section, with its options."""

    module: str
    flag: str
    options: dict[str, str]

    def __repr__(self) -> str:
        # a traceback prints values, and these contain passwords
        return f"Entry({self.module}, {sorted(self.options)})"


def jaas(quorum: tuple[str, str] | None, users: Mapping[str, str]) -> str:
    """The text of a server's `jaas.conf`. Either argument may be missing.

    `quorum`: user and password that the servers use with each other
    `users`: users and passwords of clients
    """
    sections: dict[str, tuple[Entry, ...]] = {}
    if quorum is not None:
        user, password = quorum
        sections[QUORUM_SERVER] = (Entry(MODULE, "required", {f"{USER}{user}": password}),)
        sections[QUORUM_LEARNER] = (Entry(MODULE, "required", {"username": user, "password": password}),)
    if users:
        sections[SERVER] = (Entry(MODULE, "required", {f"{USER}{name}": users[name] for name in sorted(users)}),)
    return printed(sections)


def printed(sections: Mapping[str, tuple[Entry, ...]]) -> str:
    """The sections in order, one option a line."""
    lines = []
    for name, entries in sections.items():
        lines.append(f"{name} {{")
        for entry in entries:
            options = [f"    {key}={_quoted(value)}" for key, value in entry.options.items()]
            lines += [f"  {entry.module} {entry.flag}", *options]
            lines[-1] += ";"
        lines.append("};")
    return "".join(f"{line}\n" for line in lines)


def sections_of(text: str, place: str = NAME) -> dict[str, tuple[Entry, ...]]:
    """Section → its login modules.

    Raises BadInput for a file that Java could not read. The message names `place` and never repeats
    the text.
    """
    tokens = list(_tokens(text, place))
    tokens.reverse()

    def take(*wanted: str) -> str:
        """The text of the next token, which must be one of `wanted`: `word`, `string`, or a sign itself."""
        if not tokens:
            raise _syntax_error(place)
        kind, value = tokens.pop()
        token = value if kind == "sign" else kind
        if token not in wanted:
            raise _syntax_error(place)
        return value

    sections: dict[str, tuple[Entry, ...]] = {}
    while tokens:
        name = take("word", "string")
        take("{")
        entries = []
        while tokens and tokens[-1] != ("sign", "}"):
            module = take("word", "string")
            flag = take("word")
            options: dict[str, str] = {}
            while tokens and tokens[-1] != ("sign", ";"):
                key = take("word", "string")
                take("=")
                options[key] = take("word", "string")
            take(";")
            entries.append(Entry(module, flag, options))
        take("}")
        take(";")
        sections[name] = tuple(entries)
    return sections


def masked(text: str, mask: Callable[[str], str], place: str = NAME) -> str:
    """The file with `mask` applied to each value that may be a secret."""

    def hidden(entry: Entry) -> Entry:
        options = {key: value if key in _SHOWN else mask(value) for key, value in entry.options.items()}
        return msgspec.structs.replace(entry, options=options)

    return printed({name: tuple(map(hidden, entries)) for name, entries in sections_of(text, place).items()})


def why_unusable(password: str) -> str:
    """Why a password cannot be used in this file or with DIGEST-MD5; empty if it can.

    Never repeats it.
    """
    if not password:
        return "it is empty"
    if not password.isascii() or not password.isprintable():
        return "it has characters that are not printable ASCII"
    return "it has ${, which Java replaces in this file" if "${" in password else ""


def _tokens(text: str, place: str) -> Iterator[tuple[str, str]]:
    at = 0
    while at < len(text):
        match = _TOKEN.match(text, at)
        if match is None:
            raise _syntax_error(place)
        if match[1] is not None:
            yield "string", re.sub(r"\\(.)", r"\1", match[1])
        elif match[2] is not None:
            yield "word", match[2]
        elif match[3] is not None:
            yield "sign", match[3]
        at = match.end()


def _syntax_error(place: str) -> BadInput:
    return BadInput("not a JAAS file", place=place, remedy="correct it on that host")


def _quoted(text: str) -> str:
    return '"' + re.sub(r'(["\\])', r"\\\1", text) + '"'
