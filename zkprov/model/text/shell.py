"""Builds the commands that zkprov suggests. An operator pastes them, so they are as dangerous as those that zkprov runs.

Clients write znodes, and ZooKeeper's user names files and processes. So no value is put into a command manually:
`tests/unit/project/test_suggested_commands.py` looks for that.

zkprov trusts none of these in its advice:

- a value in a shell command: It is quoted. If it has control characters or would be read as an option, zkprov shows no
  command.
- a folder to delete: It must be where zkprov moves the data of that host. zkprov never advises to delete a folder that
  a server of the inventory uses.
- an entry of the ledger: If zkprov cannot have written it, it is reported and not used.
- a removed server on the host of a member: zkprov advises neither to remove that host nor to delete its data.
- a host name in the configuration: Characters of the shell are written as in a URL: `$HOST` becomes `%24HOST`. Name
  such a server by its id.
- a name in a plan file or in `/zkprov/run`: A plan with an invalid host name or id is refused.
- the unit of a running server: zkprov advises to stop it only if it is `zkprov_unit`.
"""

from __future__ import annotations

import re
import shlex
import string
from collections.abc import Sequence
from typing import NewType

ShellCommand = NewType("ShellCommand", str)
"""A command of another program. One of zkprov is a `Command`."""

WITHHELD = ShellCommand("# no command is shown: a name in it is not safe to paste")
"""Stands for a command with a refused value. A shell ignores it, and all that follows on its line."""

Value = str | int | Sequence[str]

_NAME = re.compile(r"(?![-.])[\w.:%\[\]-]{1,300}")
_NOT_IN_NAME = re.compile(r"^[-.]|[^\w.:%\[\]-]")
_LAST_OPTION = re.compile(r"(?<!\S)--?\w[\w-]* $")
_PATH = re.compile(r"(/[A-Za-z0-9._+@=~-]+)+")


def shell_command(template: str, *values: Value) -> ShellCommand:
    """The constant `template` with each `{}` replaced by a quoted value. A sequence gives one word for each item.

    Returns `WITHHELD` if a value is empty, has control characters or would be read as an option. It raises nothing for
    such a value, because a forged name must not keep zkprov from reporting the rest.

    `{:text}` is the argument of an option, such as a reason, which may begin with a hyphen. A value may be another command,
    as in `shell_command("ssh {} {}", host, shell_command("ls {}", folder))`.
    """
    parts = list(string.Formatter().parse(template))
    if len(values) != sum(field is not None for _, field, _, _ in parts):
        raise TypeError(f"{len(values)} values do not fit {template!r}")

    text = ""
    left = iter(values)
    for constant, field, kind, _ in parts:
        text += constant
        if field is None:
            continue
        words = words_of(next(left))
        if not words or not all(_is_allowed(word, is_text=kind == "text") for word in words):
            return WITHHELD
        if words[0].startswith("-") and (option := _LAST_OPTION.search(text)):
            text = text[: option.start()]
            words = [*option_words(option[0].strip(), words[0]), *words[1:]]
        text += " ".join(map(_quoted, words))
    return ShellCommand(text)


def option_words(option: str, value: str) -> list[str]:
    """An option with its value. A value with a hyphen is attached, because zkprov refuses `--reason --dry-run`."""
    if value == "-" or not value.startswith("-"):
        return [option, value]
    return [f"{option}={value}" if option.startswith("--") else f"{option}{value}"]


def words_of(value: Value) -> Sequence[str]:
    return [str(value)] if isinstance(value, str | int) else value


def _is_allowed(word: str, *, is_text: bool) -> bool:
    if not word or word == WITHHELD or not word.isprintable():
        return False
    return is_text or not word.startswith("-")


def _quoted(word: str) -> str:
    """The word for a POSIX shell. It never has two blanks in a row, because in messages these end a command."""
    return re.sub(r" (?= )", " ''", shlex.quote(word))


def is_plain_name(name: str) -> bool:
    """Whether the name of a server is one word without options or commands, such as `zk1` or `[::1]:2181`."""
    return _NAME.fullmatch(name) is not None


def plain_name(name: str) -> str:
    """The name with all other characters written as in a URL: `$HOST` becomes `%24HOST`.

    ZooKeeper accepts such host names in its configuration, although they never resolve.
    """
    return _NOT_IN_NAME.sub(lambda found: _escaped(found[0]), name)[:300]


def _escaped(char: str) -> str:
    return "".join(f"%{byte:02X}" for byte in char.encode(errors="replace"))


def is_plain_path(path: str) -> bool:
    """Whether the path is absolute, has no `..`, and has only characters that the paths of an inventory may have."""
    return _PATH.fullmatch(path) is not None and ".." not in path.split("/")
