"""What a unit may still correct before it starts Java. zkprov does not run its `ExecStartPre`, and only reads these commands."""

import os
import re

from ..shell.words import UNKNOWN
from ..software.unit_command import command_of_line, environment_of_unit, with_specifiers

UNLESS_PREPARED = ", unless ExecStartPre corrects that"
WRITES_NO_FILE = re.compile(r"sleep|true|echo|logger|test|mountpoint|getent|ping|mkdir|chown|chgrp|chmod|setfacl")
GIVES_ACCESS = re.compile(r"\b(chown|chgrp|chmod|setfacl)\b")
PATH = re.compile(r"""/[^\s;&|'"]*""")
PATTERN_IN_PATH = re.compile(r"[^/]*[*?[{].*")
COMPUTED = re.compile("[$`%s]" % UNKNOWN)


class Preparation:
    """`settings`: those of the unit; empty if the server has none."""

    def __init__(self, unit: str, settings: "dict[str, list[str]]") -> None:
        lines = [with_specifiers(line, unit) for line in settings.get("ExecStartPre", [])]
        self.environment = environment_of_unit(unit, settings, {}) if lines else {}
        self.commands = [command_of_line(line, self.environment) for line in lines]

    @property
    def may_write_files(self) -> bool:
        """Whether it runs a program whose effects are unknown. In a unit, `;` begins another command."""
        return any(";" in words or not WRITES_NO_FILE.fullmatch(os.path.basename(words[0])) for words in self.commands)

    def may_give_access(self, path: str) -> bool:
        """Whether it changes the owner or the mode of this path, or of a folder above it."""
        commands = [words for words in self.commands if GIVES_ACCESS.search(" ".join(words))]
        return os.path.exists(path) and any(is_within(path, place) for place in self.places_in(commands))

    def may_correct(self, path: str) -> bool:
        """Whether the server may be able to use this path afterwards, which is missing or closed now."""
        commands = [words for words in self.commands if os.path.basename(words[0]) == "mkdir"]
        is_made = any(place == "/" or is_within(place, path) for place in self.places_in(commands))
        return self.may_write_files or self.may_give_access(path) or (is_made and not os.path.exists(path))

    def places_in(self, commands: "list[list[str]]") -> "list[str]":
        """The paths that the commands name, with `/` for one that cannot be determined."""
        places = []
        for words in commands:
            # a script without arguments may change any path
            for word in words[1:] or ["/"]:
                in_script = PATH.findall(word) if " " in word else []
                named = [os.path.join(self.environment["PWD"], word), *in_script]
                places += ["/" if COMPUTED.search(path) else PATTERN_IN_PATH.sub("", path) for path in named]
        return places


def is_within(path: str, folder: str) -> bool:
    """Also true for the folder itself."""
    forms = (os.path.normpath, os.path.realpath)
    return any((form(path) + "/").startswith(form(folder).rstrip("/") + "/") for form in forms)
