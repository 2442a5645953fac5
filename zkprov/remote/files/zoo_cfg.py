"""Finds a server's zoo.cfg, and reads its settings to find the files that it names. zkprov itself parses the file completely."""

import os

from .safe_files import open_file

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, List, Tuple

    from ..requests.parts import ConfigPlace


BLANKS = " \t\f"
ESCAPES = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}


def zoo_cfg_in_use(arguments: "ConfigPlace") -> str:
    """The file `zoo_cfg` of the inventory if it exists, otherwise zoo.cfg in `config_dir`.

    They differ with `zkprov_config_file`. If zkprov replaces that server, the file is moved aside, and zkprov's unit reads the other one.
    """
    named = arguments.get("zoo_cfg", "")
    folder = arguments.get("config_dir", "")
    return folder + "/zoo.cfg" if folder and not os.path.exists(named) else named


def settings_in(path: str) -> "Dict[str, str]":
    """Raises OSError, or ValueError for an invalid path."""
    with open_file(path) as file:
        return properties(file.read(1_000_000).decode("latin-1"))


def properties(text: str) -> "Dict[str, str]":
    """The settings in the text of a Java properties file."""
    settings = {}  # type: Dict[str, str]
    continued: "List[str]" = []
    for line in text.replace("\r\n", "\n").replace("\r", "\n").split("\n"):
        piece = line.lstrip(BLANKS)
        if not continued and piece[:1] in ("", "#", "!"):
            continue
        backslashes = len(piece) - len(piece.rstrip("\\"))
        if backslashes % 2:
            if piece[:-1]:
                continued.append(piece[:-1])
            continue
        key, value = split_setting("".join(continued) + piece)
        settings[key] = value
        continued = []
    return settings


def split_setting(line: str) -> "Tuple[str, str]":
    """The key and the value. They are separated by `=`, `:` or blanks."""
    end = 0
    while end < len(line) and line[end] not in "=:" + BLANKS:
        end += 2 if line[end] == "\\" else 1
    value = line[end:].lstrip(BLANKS)
    if value[:1] in ("=", ":"):
        value = value[1:].lstrip(BLANKS)
    return unescaped(line[:end]), unescaped(value).strip()


def unescaped(text: str) -> str:
    if "\\" not in text:
        return text
    out = ""
    i = 0
    while i < len(text):
        char = text[i]
        if char == "\\" and i + 1 < len(text):
            i += 1
            char = ESCAPES.get(text[i], text[i])
            if text[i] == "u":
                try:
                    char = chr(int(text[i + 1 : i + 5], 16))
                    i += 4
                except ValueError:
                    pass
        out += char
        i += 1
    return out
