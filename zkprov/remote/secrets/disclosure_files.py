"""Applies the rule of `disclosure` to a systemd unit, to `jvm_flags` and to logback.xml.

In each function, `mask` returns the text to write in place of a hidden one.
"""

import re

from .disclosure import hidden_in_comment, hidden_in_flag, hidden_in_known_value, hide, is_harmless, masked_from
from .harmless_names import DIRECTIVE_NAMES, FLAG_VARIABLE_NAMES, MARKUP_NAMES, VARIABLE_NAMES

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, Match, Optional


_PLAIN_WORD = re.compile(
    r"[-+@!]{0,3}/[^=]*|\$\{?\w+\}?(/[^=]*)?|org\.apache\.zookeeper\.[\w.]+|\[\w+\]|-9|%p|\\|"
    r"|\w*Main|java|exec|start|start-foreground|stop"
)
"""A word of a command that is no flag: a path, a variable, a main class; or a section of a unit."""
_WITH_PLAIN_ARGUMENT = ("-cp", "-classpath", "--add-opens", "--add-exports", "--add-modules")
_COMMAND_DIRECTIVE = re.compile(r"Environment|Exec[A-Za-z]+")
_MARKUP_PART = re.compile(
    r"""(?s)(?P<comment><!--.*?(?:-->|\Z))|(?P<data><!\[CDATA\[.*?(?:\]\]>|\Z))"""
    r"""|(?P<tag><(?:"[^"]*"?|'[^']*'?|[^>"'])*>?)|[^<]+"""
)
_MARKUP_ATTRIBUTE = re.compile(r"""(?<![\w.:-])([\w.:-]+)(\s*=\s*)("[^"]*"?|'[^']*'?|[^\s>]+)""")


def masked_lines(text: str, mask: "Callable[[str], str]" = hide) -> str:
    """A systemd unit, an environment file or `jvm_flags`.

    A hidden part reaches to the end of its line, whatever its quotes. A line that ends in a backslash continues in the
    next.
    """
    lines = []
    continues_hidden = False
    for line in text.splitlines(True):
        written = line.rstrip("\r\n")
        is_comment = written.lstrip().startswith(("#", ";"))
        if continues_hidden:
            at = 0  # type: Optional[int]
        elif is_comment:
            at = hidden_in_comment(written)
        else:
            at = _hidden_in_line(written)
        # the backslash stays, so that the result has the same settings
        continues = at is not None and written.endswith("\\") and not is_comment
        shown = written[:-1].rstrip() if continues else written
        lines.append(masked_from(shown, at, lambda part: mask(part.strip())) + line[len(shown) :])
        # systemd skips comments between continued lines
        continues_hidden = at is not None and (written.endswith("\\") or (continues_hidden and is_comment))
    return "".join(lines)


def _hidden_in_line(line: str) -> "Optional[int]":
    name, equals, value = line.partition("=")
    if equals and DIRECTIVE_NAMES.fullmatch(name.strip()):
        at = hidden_in_known_value(value)
    elif equals and _COMMAND_DIRECTIVE.fullmatch(name.strip()):
        at = hidden_in_words(value)
    else:
        return hidden_in_words(line)
    return None if at is None else len(name) + 1 + at


def is_public_variable(name: str, value: str) -> bool:
    """Whether all of an environment variable may be shown or stored."""
    if FLAG_VARIABLE_NAMES.fullmatch(name):
        return hidden_in_words(value) is None
    return VARIABLE_NAMES.fullmatch(name) is not None and hidden_in_known_value(value) is None


def hidden_in_words(words: str) -> "Optional[int]":
    """Where the hidden part of a command line, or of a list of variables, begins; None if all of it may be shown."""
    before = ""
    for match in re.finditer(r"\S+", words):
        word = match.group().strip("\"'")
        start = match.end() - len(match.group().lstrip("\"'"))
        if _is_unknown_option(before):
            return match.start()
        at = None if before in _WITH_PLAIN_ARGUMENT else _hidden_in_word(word)
        if at is not None:
            return start + at
        before = word
    return None


def _is_unknown_option(word: str) -> bool:
    """Whether the word is an option of another program than Java, so that the next one may be its value."""
    return re.fullmatch(r"-[A-Za-z]|--(?!add-)[\w-]+", word) is not None


def _hidden_in_word(word: str) -> "Optional[int]":
    name, equals, value = word.partition("=")
    start = 0
    if equals and FLAG_VARIABLE_NAMES.fullmatch(name):
        start = len(word) - len(value.lstrip("\"'"))
        word = word[start:]
        name, equals, value = word.partition("=")
    if _PLAIN_WORD.fullmatch(word):
        at = hidden_in_known_value(word)
    elif word.startswith("-"):
        at = hidden_in_flag(word)
    elif equals and re.fullmatch(r"\w+", name):
        start += len(name) + 1
        at = hidden_in_known_value(value) if VARIABLE_NAMES.fullmatch(name) else 0
    else:
        at = 0
    return None if at is None else start + at


def masked_markup(text: str, mask: "Callable[[str], str]" = hide) -> str:
    """logback.xml. The texts of unknown elements and the values of unknown attributes are hidden."""
    parts = []
    element = ""
    for match in _MARKUP_PART.finditer(text):
        part = match.group()
        if match.group("comment"):
            # it may have elements that were commented out
            at = part.find("<", 1) if "<" in part[1:] else hidden_in_comment(part[: -len("-->")])
            parts.append(part if at is None else masked_from(part, at, mask) + " -->")
        elif match.group("tag"):
            element = re.split(r"[\s>]", part[1:], maxsplit=1)[0].lower()
            parts.append(_masked_tag(part, element, mask))
        elif part.strip():
            content = part.strip()
            at = hidden_in_known_value(content) if element in MARKUP_NAMES else 0
            parts.append(part.replace(content, masked_from(content, at, mask)))
        else:
            parts.append(part)
    return "".join(parts)


def _masked_tag(tag: str, element: str, mask: "Callable[[str], str]") -> str:
    values = {name: value.strip("\"'") for name, _, value in _MARKUP_ATTRIBUTE.findall(tag)}
    has_known_value = element == "level" or is_harmless(values.get("name", ""))

    def masked(match: "Match[str]") -> str:
        name, equals, written = match.groups()
        value = written.strip("\"'")
        is_known = name.lower() in MARKUP_NAMES or (name == "value" and has_known_value)
        at = hidden_in_known_value(value) if is_known else 0
        return match.group() if at is None else name + equals + '"' + masked_from(value, at, mask) + '"'

    return _MARKUP_ATTRIBUTE.sub(masked, tag)
