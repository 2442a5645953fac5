"""Translates the patterns of a shell and of `sed` into Python's."""

from __future__ import annotations

import re

from zkprov.model.container.script.unknown import NotUnderstood

LONGEST_SUBJECT = 10_000
"""A pattern is tried at every position of a text, so the time grows faster than its length."""

_CLASSES = {"[:digit:]": "0-9", "[:space:]": r"\s", "[:alpha:]": "a-zA-Z", "[:alnum:]": "a-zA-Z0-9"}
_PART = re.compile(r"\[[!^]?\]?(?:\[:\w+:\]|[^\]])*\]|\\.|.", re.DOTALL)
_SPECIAL_IF_ESCAPED = tuple("(){}+?|")


def of_glob(pattern: str) -> re.Pattern[str]:
    """For a pattern with `*`, `?` and `[…]`, in which a backslash makes a character literal."""
    translated = ""
    for part in _PART.findall(pattern):
        if part in ("*", "?"):
            translated += ".*" if part == "*" else "."
        elif _is_set(part):
            translated += _set("[^" + part[2:] if part.startswith("[!") else part)
        else:
            translated += re.escape(part[-1])
    return _compiled(translated, re.DOTALL)


def of_regex(pattern: str, *, is_extended: bool) -> re.Pattern[str]:
    """For a regular expression of POSIX."""
    translated = ""
    for part in _PART.findall(pattern):
        if _is_set(part):
            translated += _set(part)
        elif part in (r"\<", r"\>", r"\d"):
            raise _unknown_pattern()
        elif not is_extended and part[-1] in _SPECIAL_IF_ESCAPED:
            translated += part[-1] if part.startswith("\\") else re.escape(part)
        else:
            translated += part
    return _compiled(translated, re.NOFLAG)


def subject(text: str) -> str:
    """The text, if it is short enough to be searched."""
    if len(text) > LONGEST_SUBJECT:
        raise NotUnderstood("its start script searches a text that is too long to follow")
    return text


def _is_set(part: str) -> bool:
    return len(part) > 2 and part.startswith("[")


def _set(part: str) -> str:
    inner = part[1:-1].replace("\\", "\\\\")
    for name, characters in _CLASSES.items():
        inner = inner.replace(name, characters)
    if "[" in inner:
        raise _unknown_pattern()
    return f"[{inner}]"


def _compiled(pattern: str, flags: re.RegexFlag) -> re.Pattern[str]:
    try:
        return re.compile(pattern, flags)
    except (re.error, OverflowError):
        raise _unknown_pattern() from None


def _unknown_pattern() -> NotUnderstood:
    return NotUnderstood("its start script has a pattern that zkprov does not know")
