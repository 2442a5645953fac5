"""Java properties files, line by line: shows what ZooKeeper reads from them, and keeps every byte."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from functools import lru_cache

import msgspec

from zkprov.model.errors import InvalidConfig
from zkprov.model.limits import SETTINGS
from zkprov.model.text.printable import utf16_escaped

BYTE_ORDER_MARKS = ("\ufeff", "\u00ef\u00bb\u00bf")  # as UTF-8 text, and as the Latin-1 that Java reads
JAVA_BLANKS = "".join(map(chr, range(33)))


class PropertyLine(msgspec.Struct, frozen=True):
    """One entry, comment or blank line. `source` is its text with the line end.

    `key` is None for a comment or a blank line. `number` counts from 1; an entry may continue over
    several lines, and `number` is the first.
    """

    number: int
    source: str
    key: str | None = None
    value: str = ""


@lru_cache(maxsize=32)  # each survey reads the same files again
def scan(text: str, place: str) -> tuple[PropertyLine, ...]:
    """Split `text` as `java.util.Properties.load` does. The joined `source` values give `text` again.

    As in Java, a byte order mark becomes part of the first key, so ZooKeeper does not know that
    setting. It also turns a comment into a setting.

    Raises BadInput for what Java refuses (a bad `\\uXXXX`), for a name with blanks at its ends, and
    for NUL bytes (not a text file).
    """
    import javaproperties

    if "\0" in text:
        line = line_count(text[: text.index("\0")]) + 1
        raise InvalidConfig(
            "not a text file (NUL bytes)", place=f"{place}:{line}", remedy="Check the program that wrote this file."
        )
    lines: list[PropertyLine] = []
    number = 1
    entries = list(_entries(text))
    elements = javaproperties.parse("".join(joined for _, joined in entries))
    try:
        for (source, _), element in zip(entries, elements, strict=True):
            if isinstance(element, javaproperties.KeyValue):
                if element.key != element.key.strip():
                    raise InvalidConfig(
                        f"a name that begins or ends with blanks: {element.key!r}",
                        place=f"{place}:{number}",
                        cause="a name begins or ends with blanks",
                        remedy="Remove them; ZooKeeper reads such a line as two different settings.",
                    )
                lines.append(PropertyLine(number, source, element.key, element.value))
            else:
                lines.append(PropertyLine(number, source))
            number += line_count(source)
    except javaproperties.InvalidUEscapeError as error:
        raise InvalidConfig(
            f"not a Java properties line: {error}",
            cause="a backslash begins an invalid escape",
            place=f"{place}:{number}",
            remedy="Write a backslash as `\\\\`.",
        ) from None
    SETTINGS.check(sum(line.key is not None for line in lines), place)
    return tuple(lines)


def _entries(text: str) -> Iterator[tuple[str, str]]:
    """Each entry, comment and blank line: as it is written, and with its continued lines joined.

    javaproperties can join them too, but its time grows with the square of their number.
    """
    lines = iter(re.findall(r"[^\r\n]+(?:\r\n?|\n)?|\r\n?|\n", text))
    for first in lines:
        piece = _content(first)
        if piece.startswith(("#", "!")) or not is_continued(piece):
            yield first, first
            continue
        written = [first]
        pieces = []
        while is_continued(piece):
            pieces.append(piece[:-1])
            written.append(next(lines, ""))
            piece = _content(written[-1])
        # it remains a continued line, in which a leading `#` begins no comment
        yield "".join(written), "".join(("\\\n", *pieces, piece, "\n"))


def _content(line: str) -> str:
    return line.lstrip(" \t\f").rstrip("\r\n")


def is_continued(content: str) -> bool:
    """Whether a line, without its line end, ends in a backslash that is not itself escaped."""
    backslashes = len(content) - len(content.rstrip("\\"))
    return backslashes % 2 == 1


def trimmed(text: str) -> str:
    """Like Java's `trim`, which keeps a no-break space."""
    return text.strip(JAVA_BLANKS)


def ignored_by_mark(lines: Iterable[PropertyLine], place: str) -> tuple[str, ...]:
    """A note if a byte order mark precedes the first setting."""
    first = next((line for line in lines if line.key is not None), None)
    if first is None or not first.key:
        return ()
    marks = [mark for mark in BYTE_ORDER_MARKS if first.key.startswith(mark)]
    name = first.key.removeprefix(marks[0]) if marks else ""
    if not name or name.startswith(("#", "!")):
        return ()
    return (f"{place}:{first.number}: ZooKeeper ignores {name}: there is a byte order mark before it",)


def line_count(text: str) -> int:
    """Number of line ends (LF, CR or CRLF), as Java counts them."""
    return len(re.findall(r"\r\n|\n|\r", text))


def entry(key: str, value: str) -> str:
    """`key=value`, written so that Java reads back the same value.

    The text is ASCII, because zkprov writes files in UTF-8 and Java reads them as Latin-1. Raises
    ValueError for a control character or a key that would need escapes.
    """
    if not re.fullmatch(r"[^\s:=#!\\\x00-\x1f]+", key):
        raise ValueError(f"not a property name: {key!r}")
    if any(ord(c) < 32 or ord(c) == 127 or c in "\u0085\u2028\u2029" for c in value):
        raise ValueError(f"the value of {key} has a line break or a control character")
    escaped = value.replace("\\", "\\\\")
    if escaped.startswith(" "):
        escaped = "\\" + escaped
    return f"{key}=" + "".join(c if ord(c) < 127 else utf16_escaped(c) for c in escaped)


def last_wins(lines: Iterable[PropertyLine]) -> dict[str, PropertyLine]:
    """Key → the line that counts: Java uses the last of repeated keys."""
    return {line.key: line for line in lines if line.key is not None}


def given_twice(lines: Iterable[PropertyLine]) -> tuple[tuple[PropertyLine, PropertyLine], ...]:
    """Pairs (earlier, later) of lines with the same key."""
    seen: dict[str, PropertyLine] = {}
    pairs = []
    for line in lines:
        if line.key is None:
            continue
        if line.key in seen:
            pairs.append((seen[line.key], line))
        seen[line.key] = line
    return tuple(pairs)


def notes_of_twice(lines: Iterable[PropertyLine], place: str) -> tuple[str, ...]:
    """One note for each repeated key: `place:line: key is there twice …`."""
    return tuple(
        f"{place}:{later.number}: {later.key} is there twice (first in line {earlier.number}); ZooKeeper uses the last one"
        for earlier, later in given_twice(lines)
    )
