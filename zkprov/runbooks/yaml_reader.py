"""Reads YAML as values, with the line of each, and then times, dates, zones, durations and parameters in them.

The functions for a single value raise `ValueError` or `TypeError` if it is invalid.

Anchors, tags and repeated keys are not allowed. Plain values are read as in YAML 1.2, so
`no`, `1:30` and dates are text.

Text that is copied from a web page may have no-break spaces. If a file is not valid with them, those outside quotes and
block texts are blanks.
"""

from __future__ import annotations

import codecs
import contextlib
import hashlib
import re
from collections.abc import Mapping
from datetime import date, datetime
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import yaml

from zkprov import limited_read
from zkprov.model.errors import BadInput
from zkprov.model.limits import RUNBOOK, RUNBOOK_DEPTH, TooLarge
from zkprov.model.text.durations import duration_s
from zkprov.model.text.saved_text import decoded, odd_character, with_plain_blanks

_INT = re.compile(r"[-+]?(0|[1-9][0-9]{0,17})")
_FLOAT = re.compile(r"[-+]?([0-9]+\.[0-9]*|\.[0-9]+)([eE][-+]?[0-9]{1,3})?")
_AFTER_INDENTATION = re.compile(r"[^ \r\n][^\r\n]*")
_PLAIN = {"": None, "~": None, "null": None, "true": True, "false": False}

Path_ = tuple[str | int, ...]


class Text:
    """The value in a file, and the line of each part.

    A path is the keys and numbers that lead to a part.
    """

    def __init__(self, name: str, value: Any, lines: dict[Path_, int], digest: str = "") -> None:
        self.name = name
        self.value = value
        self._lines = lines
        self.digest = digest
        self.with_blanks: Text | None = None
        """The other reading of a file with no-break spaces, in case this one is not a valid runbook."""

    def place(self, *path: str | int) -> str:
        """`file:line: step 2 (patch): restart` for the part at `path`. If its line is
        unknown, that of the part around it.
        """
        known = path
        while known and known not in self._lines:
            known = known[:-1]
        step, inside = self._step(path)
        shown = "".join(f"[{p + 1}]" if isinstance(p, int) else f".{p}" for p in inside).lstrip(".")
        return ": ".join(filter(None, (f"{self.name}:{self._lines.get(known, 1)}", step, shown)))

    def _step(self, path: Path_) -> tuple[str, Path_]:
        """The step at `path` in words, and the path inside it. Outside the steps, the words are empty."""
        match path:
            case ("steps", int(number), *inside):
                step = self.value["steps"][number]
                name = step.get("name") if isinstance(step, dict) else None
                named = f" ({name})" if isinstance(name, str) and name.isprintable() and 0 < len(name) <= 60 else ""
                return f"step {number + 1}{named}", tuple(inside)
        return "", path


def read(path: Path) -> Text:
    """Raises `BadInput`, with file, line and remedy, for a file that is not valid."""
    try:
        data = limited_read.read_bytes(path, RUNBOOK, pipe=True)
    except OSError as error:
        raise BadInput(f"cannot be read: {error.strerror}", place=str(path), remedy="name a readable file") from None
    # The digest in the record of a run covers the byte order mark of UTF-8.
    mark = "\ufeff" if data.startswith(codecs.BOM_UTF8) else ""
    return parse(mark + decoded(data, str(path)), str(path))


def parse(text: str, name: str) -> Text:
    """Like `read`, for text in memory."""
    digest = hashlib.sha256(text.encode("utf-8", "surrogatepass")).hexdigest()
    with_blanks = _with_blanks_outside_texts(text)
    if with_blanks == text:
        return _parse(text, name, digest)
    try:
        as_written = _parse(text, name, digest)
    except BadInput:
        return _parse(with_blanks, name, digest)
    with contextlib.suppress(BadInput):
        as_written.with_blanks = _parse(with_blanks, name, digest)
    return as_written


def _with_blanks_outside_texts(text: str) -> str:
    """The text with a blank for each no-break space, except in quoted values and block texts."""
    plain = with_plain_blanks(text)
    if plain == text:
        return text
    characters = list(plain)
    # `_parse` reports the errors
    with contextlib.suppress(yaml.YAMLError):
        depth = 0
        for event in yaml.parse(plain, Loader=yaml.SafeLoader):
            depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
            if depth > RUNBOOK_DEPTH.most:
                break
            if isinstance(event, yaml.ScalarEvent) and event.style and event.start_mark and event.end_mark:
                # the indentation of each line, and the header of a block text, are not part of the value
                lines = list(_AFTER_INDENTATION.finditer(plain, event.start_mark.index, event.end_mark.index))
                for line in lines[1:] if event.style in "|>" else lines:
                    characters[line.start() : line.end()] = text[line.start() : line.end()]
    return "".join(characters)


def _parse(text: str, name: str, digest: str) -> Text:
    lines: dict[Path_, int] = {}
    try:
        documents = list(_documents(text, name))
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None) or getattr(error, "context_mark", None)
        line = f":{mark.line + 1}" if mark else ""
        what = str(getattr(error, "problem", None) or error).splitlines()[0]
        if mark and text[mark.index : mark.index + 1] == "\t":
            what = "the line has a tab, where YAML needs blanks"
        raise BadInput(f"not YAML: {what}", place=f"{name}{line}", remedy="correct that line") from None
    except RecursionError:
        raise TooLarge(RUNBOOK_DEPTH, name) from None
    if len(documents) != 1 or documents[0] is None:
        raise BadInput(
            "the file is empty" if not documents or documents[0] is None else "it has more than one document",
            place=name,
            remedy="write one document; see runbooks/ for examples",
        )
    return Text(name, _value(documents[0], name, (), lines), lines, digest)


def _documents(text: str, name: str) -> Any:
    loader = yaml.SafeLoader(text)
    try:
        depth = 0
        for event in yaml.parse(text, Loader=yaml.SafeLoader):
            place = f"{name}:{event.start_mark.line + 1 if event.start_mark else 1}"
            if isinstance(event, yaml.AliasEvent) or getattr(event, "anchor", None):
                remedy = "write the value in full, or use parameters"
                raise BadInput("anchors and aliases are not allowed", place=place, remedy=remedy)
            if tag := getattr(event, "tag", None):
                raise BadInput(f"tags are not allowed: {tag}", place=place, remedy="write the value without it")
            depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
            if depth > RUNBOOK_DEPTH.most:
                raise TooLarge(RUNBOOK_DEPTH, place)
        while loader.check_node():
            yield loader.get_node()
    finally:
        loader.dispose()


def _value(node: Any, name: str, path: Path_, lines: dict[Path_, int]) -> Any:
    lines.setdefault(path, node.start_mark.line + 1)
    if isinstance(node, yaml.SequenceNode):
        return [_value(item, name, (*path, i), lines) for i, item in enumerate(node.value)]
    if isinstance(node, yaml.MappingNode):
        found: dict[str, Any] = {}
        for key, item in node.value:
            place = f"{name}:{key.start_mark.line + 1}"
            if not isinstance(key, yaml.ScalarNode):
                raise BadInput("the key is not a text", place=place, remedy="write `key: value`")
            if odd := odd_character(key.value):
                raise BadInput(f"the key has {odd}", place=place, remedy="type the line again")
            if key.value in found:
                raise BadInput(f"`{key.value}` is there twice", place=place, remedy="remove one of them")
            lines[(*path, key.value)] = key.start_mark.line + 1
            found[key.value] = _value(item, name, (*path, key.value), lines)
        return found
    return _scalar(node.value) if node.style is None else node.value


def _scalar(text: str) -> Any:
    """The value of a plain scalar. `no`, `1:30` and dates are text, which YAML 1.1 would convert."""
    if text in _PLAIN:
        return _PLAIN[text]
    if _INT.fullmatch(text):
        return int(text)
    if _FLOAT.fullmatch(text):
        return float(text)
    return text


LAST_YEAR = 9998


def zone(said: Any) -> str:
    if not isinstance(said, str) or not re.fullmatch(r"[A-Za-z0-9_+\-]+(/[A-Za-z0-9_+\-]+){0,2}", said):
        raise ValueError("not a time zone")
    ZoneInfo(said)
    return said


def local_time(said: Any) -> datetime:
    found = datetime.fromisoformat(said)
    if found.tzinfo is not None:
        raise ValueError("it has a zone")
    _check_year(found.year)
    return found


def a_date(said: Any) -> date:
    found = date.fromisoformat(said)
    _check_year(found.year)
    return found


def _check_year(year: int) -> None:
    """Raises ValueError for a distant year.

    Some zones cannot represent it, and some recurrences could not be computed
    in an acceptable time.
    """
    if not 1970 <= year <= LAST_YEAR:
        raise ValueError(f"not between the years 1970 and {LAST_YEAR}: {year}")


def duration(said: Any) -> float:
    if isinstance(said, bool) or not isinstance(said, str | int | float):
        raise TypeError("not a duration")
    return duration_s(str(said))


MARK = re.compile(r"\{\{((?:(?!\{\{).)*?)\}\}", re.DOTALL)
LONGEST = 4096


def fill_in(value: Any, parameters: Mapping[str, str]) -> Any:
    """`value` with its parameters (`{{ name }}`, as in Ansible) filled in, also in lists.

    There are no other templates, so that checking a file never runs anything from it.
    """
    if isinstance(value, list):
        return [fill_in(item, parameters) for item in value]
    if not isinstance(value, str) or "{" not in value:
        return value

    def put(match: re.Match[str]) -> str:
        name = match[1].strip()
        if name not in parameters:
            raise ValueError(f"there is no parameter {name[:60]!r}")
        return parameters[name]

    text = MARK.sub(put, value)
    if "{{" in MARK.sub("", value) or "{%" in value:
        raise ValueError("the only templates are parameters: `{{ name }}`")
    if len(text) > LONGEST:
        raise ValueError(f"longer than {LONGEST} characters")
    return text
