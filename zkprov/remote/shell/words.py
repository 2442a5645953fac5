"""The values of a shell's words and tests, as far as they are known without running a program."""

import fnmatch
import os
import re
import stat
from operator import eq, ge, gt, le, lt, ne

from .syntax import ScriptTooHard, end_of_quote, opener_at, shell_tokens

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, Dict, List, Optional


UNKNOWN = "\0"
"""Stands in a value for text that only running a program would give."""
FIELD_BREAK = "\1"
"""Separates the elements of an array, and the fields of a word."""
LONGEST_VALUE = 200_000
VARIABLE = re.compile(r"\$([A-Za-z_]\w*|[0-9@*#?$!-])")
BRACED = re.compile(r"([A-Za-z_]\w*|\d+|[@*#])(\[[@*0]\])?(:?[-=+?]|##?|%%?|)(.*)", re.DOTALL)
LITERAL = re.compile(r"""[^'"`$\\]+""")
FILE_TESTS = {
    "-e": lambda mode: True,
    "-r": lambda mode: True,
    "-s": lambda mode: True,
    "-f": stat.S_ISREG,
    "-d": stat.S_ISDIR,
    "-x": lambda mode: bool(mode & 0o111),
}  # type: Dict[str, Callable[[int], bool]]
NUMBER_TESTS = {"-eq": eq, "-ne": ne, "-lt": lt, "-le": le, "-gt": gt, "-ge": ge}


class Scope:
    """The state of one shell. `arguments` begins with `$0`. `output_of` gives the value of `$(…)`.

    `ended`: "exit" or "return" once the script has reached that command.
    """

    def __init__(
        self, values: "Dict[str, str]", arguments: "List[str]", output_of: "Callable[[str, Scope], str]"
    ) -> None:
        self.values = dict(values)
        self.exported = set(values)
        self.exports_all = False
        self.arguments = arguments
        self.output_of = output_of
        self.ended = ""

    def copy(self) -> "Scope":
        other = Scope(self.values, self.arguments, self.output_of)
        other.exported = set(self.exported)
        other.exports_all = self.exports_all
        return other

    def environment(self) -> "Dict[str, str]":
        """The variables that a program gets."""
        return {name: value for name, value in self.values.items() if self.exports_all or name in self.exported}

    def value(self, name: str) -> "Optional[str]":
        """The value of a variable or parameter; None if it is not set."""
        if name.isdigit():
            return self.arguments[int(name)] if int(name) < len(self.arguments) else None
        if name in ("@", "*"):
            return FIELD_BREAK.join(self.arguments[1:])
        if name == "#":
            return str(len(self.arguments) - 1)
        return UNKNOWN if name in "?$!-" else self.values.get(name)

    def path(self, name: str) -> str:
        return os.path.join(self.values.get("PWD", UNKNOWN), name)

    def fields(self, words: "List[str]") -> "List[str]":
        """The arguments that these words give. Patterns of file names stay as they are."""
        fields = []
        for word in words:
            parts = self.expand(word, split=True).split(FIELD_BREAK)
            keeps_empty = len(parts) == 1 and word[0] in "'\"" and "@" not in word
            fields += [part for part in parts if part or keeps_empty]
        return fields

    def assigned(self, word: str) -> str:
        """The value that the right side of an assignment gives."""
        if word.startswith("("):
            return FIELD_BREAK.join(self.fields([part for part in shell_tokens(word[1:-1]) if part != "\n"]))
        return self.expand(word)

    def expand(self, word: str, split: bool = False, quoted: bool = False) -> str:
        """The word without quotes and with its expansions. `split`: blanks in unquoted expansions separate fields."""
        text = ""
        at = 0
        while at < len(word):
            literal = LITERAL.match(word, at)
            variable = VARIABLE.match(word, at)
            opener = "'" if word[at] == "'" and not quoted else opener_at(word, at)
            if literal:
                piece = literal.group()
                end = literal.end()
            elif variable:
                piece = self.value(variable.group(1)) or ""
                end = variable.end()
            elif opener:
                end = end_of_quote(word, at, opener)
                piece = self.enclosed(opener, word[at + len(opener) : end - 1])
            elif word[at] == "\\" and (not quoted or word[at + 1 : at + 2] in '"$`\\\n'):
                piece = word[at + 1 : at + 2].strip("\n")
                end = at + 2
            else:
                piece = word[at]
                end = at + 1
            if split and word[at] in "$`":
                piece = re.sub(r"\s+", FIELD_BREAK, piece)
            text = text + piece
            at = end
            if len(text) > LONGEST_VALUE:
                raise ScriptTooHard("a value is too long")
        return text

    def enclosed(self, opener: str, inner: str) -> str:
        if opener == "'":
            return inner
        if opener == '"':
            return self.expand(inner, quoted=True)
        if opener == "${":
            return self.braced(inner)
        return self.output_of(inner, self)

    def braced(self, inner: str) -> str:
        """The value of `${inner}`."""
        match = BRACED.fullmatch(inner)
        if not match:
            return UNKNOWN
        name, _, operator, word = match.groups()
        value = self.value(name)
        if value == UNKNOWN or (word and not operator):
            return UNKNOWN
        if not operator:
            return value or ""
        if operator[0] in "#%":
            return without_affix(value or "", operator, self.expand(word))
        return self.with_default(name, operator, word)

    def with_default(self, name: str, operator: str, word: str) -> str:
        """The value of `${name:-word}`, and of the same with `=`, `+` and `?`, or without the colon."""
        value = self.value(name)
        is_set = bool(value) if operator[0] == ":" else value is not None
        if operator[-1] == "+":
            return self.expand(word) if is_set else ""
        if is_set:
            return value or ""
        default = UNKNOWN if operator[-1] == "?" else self.expand(word)
        if operator[-1] == "=":
            self.values[name] = default
        return default

    def test(self, words: "List[str]") -> "Optional[bool]":
        """The result of `test` with these arguments; None if unknown."""
        for operators, decisive in ((("||", "-o"), True), (("&&", "-a"), False)):
            for at, word in enumerate(words[1:-1], 1):
                if word in operators:
                    return combined(self.test(words[:at]), self.test(words[at + 1 :]), decisive)
        if len(words) > 1 and words[0] == "!":
            return negated(self.test(words[1:]))
        return self.simple_test(words)

    def simple_test(self, words: "List[str]") -> "Optional[bool]":
        """Like `test`, without `!`, "and" and "or"."""
        if len(words) > 3 or any(UNKNOWN in word for word in words):
            return None
        if len(words) == 3:
            return compared(*words)
        if len(words) < 2:
            return any(words)
        operator, operand = words
        if operator in ("-z", "-n"):
            return bool(operand) == (operator == "-n")
        if operator in FILE_TESTS:
            return bool(operand) and file_test(operator, self.path(operand))
        return None


def combined(left: "Optional[bool]", right: "Optional[bool]", decisive: bool) -> "Optional[bool]":
    """`decisive`: the result of one side that decides the whole; True for "or", False for "and"."""
    if decisive in (left, right):
        return decisive
    if None in (left, right):
        return None
    return not decisive


def negated(result: "Optional[bool]") -> "Optional[bool]":
    return None if result is None else not result


def compared(left: str, operator: str, right: str) -> "Optional[bool]":
    if operator in ("=", "==", "!="):
        return fnmatch.fnmatchcase(left, right) == (operator != "!=")
    if operator in NUMBER_TESTS and left.isdecimal() and right.isdecimal():
        return bool(NUMBER_TESTS[operator](int(left), int(right)))
    return None


def file_test(operator: str, pattern: str) -> "Optional[bool]":
    if UNKNOWN in pattern:
        return None
    paths = matching_files(pattern) or [pattern]
    try:
        return FILE_TESTS[operator](os.stat(paths[0]).st_mode)
    except (FileNotFoundError, NotADirectoryError):
        return False
    except OSError:
        return None


def matching_files(pattern: str) -> "List[str]":
    """The paths that match a pattern in the last part of a path; none if it has no pattern."""
    folder, name = os.path.split(pattern)
    if "*" not in name or UNKNOWN in pattern:
        return []
    try:
        return [os.path.join(folder, entry) for entry in sorted(fnmatch.filter(os.listdir(folder), name))]
    except OSError:
        return []


def without_affix(value: str, operator: str, pattern: str) -> str:
    """The value of `${name#pattern}`, and of the same with `##`, `%` and `%%`."""
    if UNKNOWN in pattern or ("*" in pattern and len(value) > 4096):
        return UNKNOWN
    lengths = list(range(len(value) + 1)) if "*" in pattern else [min(len(pattern), len(value))]
    if operator in ("##", "%%"):
        # the longest match counts
        lengths.reverse()
    for length in lengths:
        if operator[0] == "#":
            affix = value[:length]
            rest = value[length:]
        else:
            affix = value[len(value) - length :]
            rest = value[: len(value) - length]
        if fnmatch.fnmatchcase(affix, pattern):
            return rest
    return value
