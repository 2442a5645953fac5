"""A wrong change of one function. It exists only in the memory of a process, so no file is ever changed."""

from __future__ import annotations
import __future__

import ast
import hashlib
import importlib
import inspect
from collections.abc import Iterator
from functools import cache
from itertools import takewhile
from pathlib import Path
from types import FunctionType
from typing import Any

import msgspec

ROOT = Path(__file__).parents[2]
CONTEXT = 24
"""How many characters around a change are shown."""


class Function(msgspec.Struct, frozen=True):
    """A function or method of a module. `name`: such as `GateWaiter.survey_and_judge`. `first`, `last`: its lines."""

    name: str
    first: int
    last: int


class Mutant(msgspec.Struct, frozen=True):
    """Replaces the characters from `start` to `end` of `file`. `is_wording`: see `wording.py`."""

    file: str
    start: int
    end: int
    replacement: str
    is_wording: bool = False

    @property
    def lines(self) -> range:
        source = source_of(self.file)
        return range(source.count("\n", 0, self.start) + 1, source.count("\n", 0, self.end - 1) + 2)

    @property
    def statement_lines(self) -> range:
        """The lines of the innermost statement with the change. Python does not report each line of a long one."""
        line = self.lines[0]
        return min((lines for lines in _statements_in(source_of(self.file)) if line in lines), key=len)

    @property
    def function(self) -> Function:
        line = self.lines[0]
        return next(found for found in functions_in(source_of(self.file)) if found.first <= line <= found.last)

    @property
    def mutated_source(self) -> str:
        source = source_of(self.file)
        return source[: self.start] + self.replacement + source[self.end :]

    @property
    def key(self) -> str:
        """Identifies the mutant for as long as its function stays the same."""
        return f"{self.file} {self.function.name} {digest(self._mutated_function())}"

    @property
    def change(self) -> str:
        """For example `if good [>= → >] samples:`."""
        source = source_of(self.file)
        line_start = source.rfind("\n", 0, self.start) + 1
        line_end = source.find("\n", self.end - 1)
        old = source[line_start:line_end].split()
        new = (source[line_start : self.start] + self.replacement + source[self.end : line_end]).split()
        before = _common_start(old, new)
        old = old[len(before) :]
        new = new[len(before) :]
        after = _common_start(old[::-1], new[::-1])[::-1]
        old = old[: len(old) - len(after)]
        new = new[: len(new) - len(after)]
        changed = f"[{' '.join(old)} → {' '.join(new)}]"
        return f"{' '.join(before)[-CONTEXT:]} {changed} {' '.join(after)[:CONTEXT]}".strip()

    def without_change(self) -> Mutant:
        return Mutant(self.file, self.start, self.end, source_of(self.file)[self.start : self.end])

    def apply(self) -> None:
        """Gives the imported function the mutated code, so that every reference to it is changed as well."""
        module = importlib.import_module(self.file.removesuffix(".py").replace("/", "."))
        owner, _, name = self.function.name.rpartition(".")
        original = _plain(vars(getattr(module, owner) if owner else module)[name])
        text = f"class {owner}:\n{self._mutated_function()}" if owner else self._mutated_function()
        if "__class__" in original.__code__.co_freevars:
            # both must have the same closure, also if the mutant has lost its `super()`
            text += "\n        if False: __class__"
        made: dict[str, Any] = {}
        exec(compile(text, self.file, "exec", __future__.annotations.compiler_flag), vars(module), made)
        mutated = vars(made[owner])[name] if owner else made[name]
        original.__code__ = mutated.__code__
        original.__defaults__ = mutated.__defaults__
        original.__kwdefaults__ = mutated.__kwdefaults__

    def _mutated_function(self) -> str:
        lines = self.mutated_source.split("\n")
        lines_after = source_of(self.file).count("\n") + 1 - self.function.last
        return "\n".join(lines[self.function.first - 1 : len(lines) - lines_after])


def _common_start(one: list[str], other: list[str]) -> list[str]:
    equal = takewhile(lambda pair: pair[0] == pair[1], zip(one, other, strict=False))
    return [word for word, _ in equal]


def _plain(member: Any) -> FunctionType:
    """The function inside a property or a decorator."""
    return inspect.unwrap(member.fget if isinstance(member, property) else member)


@cache
def source_of(file: str) -> str:
    return (ROOT / file).read_text()


@cache
def functions_in(source: str) -> tuple[Function, ...]:
    return tuple(_functions(ast.parse(source).body, ""))


def _functions(body: list[ast.stmt], prefix: str) -> Iterator[Function]:
    for node in body:
        if isinstance(node, ast.FunctionDef):
            yield Function(prefix + node.name, node.lineno, node.end_lineno or node.lineno)
        elif isinstance(node, ast.ClassDef) and not prefix:
            yield from _functions(node.body, f"{node.name}.")


@cache
def _statements_in(source: str) -> tuple[range, ...]:
    statements = (node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.stmt))
    return tuple(range(node.lineno, (node.end_lineno or node.lineno) + 1) for node in statements)


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:12]
