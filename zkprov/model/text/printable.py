"""Makes text from servers, hosts, files and people safe to print: it controls no terminal and no CI runner."""

from __future__ import annotations

import re

_COMMANDS = re.compile(
    r"(?m)^(?P<blanks>[^\S\n]*):(?=:[A-Za-z][\w-]*(?: [^\n]*?)?::)"  # `::error title=…::…`, at the start of a line
    r"|#(?=#[A-Za-z]*\[)"  # `##[error]…`, anywhere in a line; and `##vso[…]`, `##teamcity[…]` of other systems
)
"""Matches what CI runners take for a command in a log.

GitLab's section markers are not included: they need a carriage return and an escape character.
"""


def printable(text: str) -> str:
    """One line without control characters: line breaks and tabs become blanks, all others `?`."""
    if text.isprintable():
        return text
    spaced = re.sub(r"[\n\r\t]", " ", text)
    return "".join(char if char.isprintable() else "?" for char in spaced)


def uncommanding(text: str) -> str:
    """The text with commands to a CI runner disabled. Colours and the like stay."""
    if "::" not in text and "##" not in text:
        return text
    return _COMMANDS.sub(_escape_first_sign, text)


def _escape_first_sign(command: re.Match[str]) -> str:
    blanks = command["blanks"] or ""
    sign = command[0][-1]
    return blanks + utf16_escaped(sign)


def harmless(text: str) -> str:
    """Lines that are safe for a terminal or a log: control characters are escaped as in JSON (`\\u001b`).

    A JSON document therefore keeps its meaning.
    """
    text = uncommanding(text)
    if text.replace("\n", "").replace("\t", "").isprintable():
        return text
    return "".join(c if c.isprintable() or c in "\n\t" else utf16_escaped(c) for c in text)


def utf16_escaped(char: str) -> str:
    """The character as `\\uXXXX`, or two of these, as JSON and Java write it."""
    units = char.encode("utf-16-be", "surrogatepass")
    return "".join(f"\\u{units[i]:02x}{units[i + 1]:02x}" for i in range(0, len(units), 2))
