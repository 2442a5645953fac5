"""Names the file, the line and the cause when Ansible cannot read an inventory, or would misread it.

zkprov does not repair such a file in memory, because the playbooks and the operator's own Ansible read it too.
No message quotes a line, which may contain a password.
"""

from __future__ import annotations

import codecs
import contextlib
import math
import re
import string
from collections.abc import Collection, Iterator, Sequence

import yaml

from zkprov.inventory.source_files import VARIABLE_FOLDERS, VAULT_HEADER, YAML_SUFFIXES, Kind, SourceFile
from zkprov.inventory.yaml_limits import Node, nodes_of
from zkprov.model.errors import BadInput
from zkprov.model.limits import HOSTS_IN_RANGES
from zkprov.model.saved_text import ODD, SAVE_AS_UTF8, decoded, is_utf16, odd_character
from zkprov.model.shell import shell_command

_OURS = re.compile(r"\b(zkprov|ansible)_")
_RANGE = re.compile(r"\[([0-9]{0,100}|[A-Za-z]):([0-9]{1,100}|[A-Za-z])(?::([0-9]{1,100}))?\]")
_YAML_START = re.compile(r"---|\{|[\w.-]+:(\s|$)")
_YAML_TAGS = ("!", "!vault", "!vault-encrypted", "!unsafe")
_ODD_IN_KEY = re.compile(f"^{ODD.pattern}|{ODD.pattern}$|:{ODD.pattern}")
_ODD_IN_VALUE = re.compile(rf"^(-|{ODD.pattern}*[\w.-]+:){ODD.pattern}")
_ODD_IN_HOST_LINE = re.compile(f"{ODD.pattern}(zkprov|ansible)_")


def check_files(files: Sequence[SourceFile]) -> None:
    """Raise `BadInput` for a file that would keep Ansible busy for minutes, or that it would misread without an error."""
    for file in files:
        if file.kind not in (Kind.HOSTS, Kind.VARIABLES) or file.is_vaulted:
            continue
        if file.kind is Kind.HOSTS and is_utf16(file.content):
            raise _utf16(file)
        if file.kind is Kind.VARIABLES or file.path.suffix.lower() in ("", *YAML_SUFFIXES):
            # Ansible decides whether the file is YAML: it tries JSON first, and INI afterwards
            with contextlib.suppress(yaml.YAMLError):
                _check_yaml(file)
        if not is_yaml(file):
            _check_ini(file)


def check_suffixes(files: Sequence[SourceFile], names: Collection[str], settings: str) -> None:
    """Raise `BadInput` for a file such as group_vars/zk.YML, which Ansible ignores without a word.

    `names`: of all groups and hosts. `settings`: the text of Ansible's settings, which may allow more extensions.
    """
    for file in files:
        suffix = file.path.suffix
        if file.kind is not Kind.VARIABLES or not _has_capitals(suffix) or suffix in settings:
            continue
        parts = file.path.with_suffix("").parts
        below = max(n for n, part in enumerate(parts) if part in VARIABLE_FOLDERS)
        is_used = any(name in names for name in parts[below + 1 : below + 2])
        if is_used and (file.is_vaulted or _OURS.search(file.text)):
            what = f"Ansible ignores this file, because its extension {suffix} has capitals"
            raise BadInput(what, place=str(file.path), remedy=_renaming(file))


def fault_of(file: SourceFile) -> BadInput | None:
    """Why Ansible has failed to read this file; None if zkprov finds no cause."""
    if file.kind not in (Kind.HOSTS, Kind.VARIABLES) or file.is_vaulted:
        return None
    if is_utf16(file.content):
        return _utf16(file)
    has_mark = file.content.startswith(codecs.BOM_UTF8)
    if has_mark and (not is_yaml(file) or file.content.startswith(codecs.BOM_UTF8 + VAULT_HEADER)):
        remedy = shell_command(r"sed -i '1s/^\xEF\xBB\xBF//' {}", str(file.path))
        what = "the file starts with a byte order mark, which Ansible cannot read"
        return BadInput(what, place=f"{file.path}:1", remedy=remedy)
    if not is_yaml(file):
        odd = (_odd(file, number, line) for number, line in _ini_lines(file) if ODD.search(line))
        return next(odd, None)
    if file.kind is Kind.HOSTS and file.path.suffix not in ("", *YAML_SUFFIXES):
        what = f"the file is YAML, but Ansible reads a file with the extension {file.path.suffix} as INI"
        return BadInput(what, place=str(file.path), remedy=_renaming(file))
    return _yaml_fault(file)


def is_yaml(file: SourceFile) -> bool:
    """Whether the file is meant as YAML or JSON, by its place, its extension or its first line."""
    if file.kind is Kind.VARIABLES or file.path.suffix.lower() in YAML_SUFFIXES:
        return True
    _, first = next(_ini_lines(file), (0, ""))
    return _YAML_START.match(first) is not None


def _check_yaml(file: SourceFile) -> None:
    concerns_us = file.kind is Kind.HOSTS or _OURS.search(file.text) is not None
    ranges = _Ranges(file)
    for node in nodes_of(file.text, str(file.path)):
        if concerns_us and _has_odd_syntax(node) and is_yaml(file):
            raise _odd(file, node.line, node.text)
        if file.kind is Kind.HOSTS and node.is_key:
            ranges.add(node.text, node.line)


def _has_odd_syntax(node: Node) -> bool:
    """Whether a false blank stands where YAML needs a real one: in the indentation, or after `:` or `-`."""
    pattern = _ODD_IN_KEY if node.is_key else _ODD_IN_VALUE
    return node.is_plain and pattern.search(node.text) is not None


def _check_ini(file: SourceFile) -> None:
    ranges = _Ranges(file)
    for number, line in _ini_lines(file):
        if found := _ODD_IN_HOST_LINE.search(line):
            raise _odd(file, number, found[0])
        first_word = line.split(maxsplit=1)[0]
        if "=" not in first_word:
            ranges.add(first_word, number)


def _ini_lines(file: SourceFile) -> Iterator[tuple[int, str]]:
    """The lines that are neither empty nor comments, with their numbers."""
    for number, line in enumerate(file.text.removeprefix("\ufeff").split("\n"), start=1):
        if line.strip()[:1] not in ("", "#", ";"):
            yield number, line.strip()


class _Ranges:
    """Counts the hosts that ranges such as `zk[1:5]` stand for in one file."""

    def __init__(self, file: SourceFile) -> None:
        self._path = file.path
        self._seen: set[str] = set()
        self._hosts = 0

    def add(self, name: str, line: int) -> None:
        """Raises `TooLarge`. A range that is in several groups counts once."""
        ranges = _RANGE.findall(name)
        if not ranges or name in self._seen:
            return
        self._seen.add(name)
        # more ranges than that are beyond the limit anyway, and the message must be able to print the number
        lengths = [length for bounds in ranges if (length := _range_length(*bounds)) != 1][:20]
        self._hosts += math.prod(lengths)
        HOSTS_IN_RANGES.check(self._hosts, f"{self._path}:{line}")


def _range_length(first: str, last: str, step: str) -> int:
    start, end = (string.ascii_letters.index(b) if b.isalpha() else int(b or 0) for b in (first, last))
    return max(0, (end - start) // max(1, int(step or 1)) + 1)


def _yaml_fault(file: SourceFile) -> BadInput | None:
    try:
        text = decoded(file.content, str(file.path))
    except BadInput as wrong:
        return wrong
    try:
        for node in nodes_of(text, str(file.path)):
            has_unknown_tag = node.tag.startswith("!") and node.tag not in _YAML_TAGS
            if node.is_undefined or has_unknown_tag:
                start, meaning = ("*", "an alias") if node.is_undefined else ("!", "a tag")
                what = f"not YAML: a value that starts with {start} is {meaning}, and this one is not defined"
                return BadInput(what, place=f"{file.path}:{node.line}", remedy="put the value in quotes")
    except yaml.MarkedYAMLError as wrong:
        return _syntax_error(file, text, wrong)
    except yaml.reader.ReaderError:
        control = re.search(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x84\x86-\x9f]", text)
        line = text.count("\n", 0, control.start() if control else 0) + 1
        return BadInput("not YAML: the line has a control character", place=f"{file.path}:{line}", remedy=SAVE_AS_UTF8)
    return None


def _syntax_error(file: SourceFile, text: str, wrong: yaml.MarkedYAMLError) -> BadInput:
    lines = text.splitlines()
    numbers = [min(mark.line + 1, len(lines)) for mark in (wrong.problem_mark, wrong.context_mark) if mark]
    number, start = (numbers[0], numbers[-1]) if numbers else (1, 1)
    # YAML often notices a missing blank only in the next line
    for near in (number, start, max(1, number - 1)):
        if ODD.search(lines[near - 1]):
            return _odd(file, near, lines[near - 1])
    place = f"{file.path}:{number}"
    if re.match(r" *\t", lines[number - 1]):
        return BadInput("not YAML: the line is indented with a tab", place=place, remedy="indent it with blanks")
    what = f"not YAML: {wrong.problem}"
    if start != number:
        what += f" ({wrong.context} that starts in line {start})"
    return BadInput(what, place=place, remedy="correct that line")


def _odd(file: SourceFile, line: int, text: str) -> BadInput:
    what = f"the line has {odd_character(text)}, which Ansible takes for a letter"
    return BadInput(what, place=f"{file.path}:{line}", remedy="type the line again, with normal blanks")


def _utf16(file: SourceFile) -> BadInput:
    return BadInput("the file is UTF-16, which Ansible cannot read", place=str(file.path), remedy=SAVE_AS_UTF8)


def _has_capitals(suffix: str) -> bool:
    return suffix not in YAML_SUFFIXES and suffix.lower() in YAML_SUFFIXES


def _renaming(file: SourceFile) -> str:
    suffix = file.path.suffix.lower() if _has_capitals(file.path.suffix) else ".yml"
    return shell_command("mv -n {} {}", str(file.path), str(file.path.with_suffix(suffix)))
