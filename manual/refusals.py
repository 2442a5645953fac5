"""Finds in the code every refusal, every gate, and every error that names a rule, and makes the
tables of docs/refusals.md from them. manual/remedies.toml says what to do about each.
"""

from __future__ import annotations

import ast
import re
import tomllib
from collections.abc import Iterable, Iterator
from functools import cache
from itertools import product
from pathlib import Path
from typing import NamedTuple

from zkprov.checks.gate_names import Gate
from zkprov.model.rules import Rule

CODE = Path(__file__).resolve().parent.parent / "zkprov"
REMEDIES = Path(__file__).with_name("remedies.toml")
PAGE = "refusals.md"
_TEMPLATES = "zkprov/checks/gates/rendered_config.py"
"""Checks the files that templates make. Its messages have a table of their own."""
ANY = "…"
"""Replaces the parts of a headline that are filled in."""


class _Parameter(NamedTuple):
    """Where a call has an argument: at its position, or under its keyword."""

    position: int
    keyword: str


_FIRST_IS_RULE = _Parameter(0, "rule")
_FIRST_IS_GATE = _Parameter(0, "gate")
_REFUSALS = {
    "Refusal": _Parameter(1, "headline"),
    "Reason": _Parameter(1, "what"),
    "LastVoterReason": _Parameter(1, "what"),
    "DangerReason": _Parameter(1, "what"),
    "Risk": _Parameter(2, "what"),
    "_link_risks": _Parameter(1, "what"),
    "Violation": _Parameter(2, "reason"),
}
"""Class or function → its text. Each of them takes its rule first."""
_ERROR_CLASSES = (
    "BadInput",
    "NotHealthyError",
    "Unsafe",
    "StaleError",
    "BusyError",
    "InterruptedRun",
    "NotSwitchable",
    "ValueError",  # a mistake in a variable is a ValueError first
)
_ERRORS = {
    **dict.fromkeys(_ERROR_CLASSES, _Parameter(0, "problem")),
    "GateResult": _Parameter(2, "summary"),
    "failed_gate": _Parameter(1, "summary"),
    "unknown_gate": _Parameter(1, "summary"),
}
"""Class or function → its text. Only texts that name a rule count."""
_GATE_CONSTRUCTORS = ("GateResult", "gate_result", "failed_gate", "unknown_gate", "SecurityGate")
_MAY_REFUSE = re.compile(r"(Refusal|Reason|Risk|Violation)\(|\bR\d")
"""Files without a match are not parsed."""
_LAST = (99,)
"""Sorts the messages without a rule after all others."""
_RULE = re.compile(r"\bR(1[0-3]|[1-9])\b")


class SourceMessage(NamedTuple):
    """`rule`: such as `R4`; empty if none is named. `words`: the text, with `…` for what is filled
    in. `place`: where the code has it.
    """

    rule: str
    words: str
    place: str


@cache
def _tree(file: Path) -> ast.Module:
    return ast.parse(file.read_text())


@cache
def refusals() -> list[SourceMessage]:
    """Refusals of plans and of `ok-to-…`, violations in rendered files, and errors that name a rule."""
    messages: list[SourceMessage] = []
    for file in sorted(CODE.rglob("*.py")):
        if "remote" not in file.parts and _MAY_REFUSE.search(file.read_text()):
            messages += _messages_in(file)
    return messages


@cache
def gates() -> set[str]:
    """The names of all gates."""
    names = set[str]()
    for file in sorted((CODE / "checks").rglob("*.py")):
        for call, scope in _calls(_tree(file)):
            if _name(call) in _GATE_CONSTRUCTORS and (argument := _argument(call, _FIRST_IS_GATE)):
                names.update(words for words in _texts(argument, scope, file) if ANY not in words)
    return names


@cache
def remedies() -> dict[str, str]:
    """Text of a refusal → what to do, in Markdown."""
    return tomllib.loads(REMEDIES.read_text(encoding="utf-8"))


def messages() -> str:
    """The table of all messages, except those about files made from templates."""
    of_templates = _of_templates()
    return _table(words for words in remedies() if words not in of_templates)


def faults_in_files() -> str:
    """The table of the messages about files made from templates."""
    of_templates = _of_templates()
    return _table(words for words in remedies() if words in of_templates)


def _of_templates() -> set[str]:
    return {message.words for message in refusals() if message.place.startswith(_TEMPLATES)}


def _table(messages: Iterable[str]) -> str:
    """One row for all messages with the same rules and the same remedy, in the order of the rules."""
    rows: dict[tuple[tuple[int, ...], str], list[str]] = {}
    for words in messages:
        rows.setdefault((_rule_numbers(words), remedies()[words]), []).append(words)
    lines = ["| rule | message | what to do |", "|---|---|---|"]
    for rules, remedy in sorted(rows, key=lambda row: row[0] or _LAST):
        cells = (", ".join(f"R{number}" for number in rules), "<br>".join(rows[rules, remedy]), remedy)
        lines.append("| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |")
    return "\n".join(lines)


def _rule_numbers(words: str) -> tuple[int, ...]:
    """The numbers of all rules with which the code has this text."""
    rules = {message.rule for message in refusals() if message.words == words and message.rule}
    return tuple(sorted(int(rule.removeprefix("R")) for rule in rules))


def _messages_in(file: Path) -> Iterator[SourceMessage]:
    for call, scope in _calls(_tree(file)):
        name = _name(call)
        place = f"{file.relative_to(CODE.parent)}:{call.lineno}"
        if name in _REFUSALS:
            rule = _argument(call, _FIRST_IS_RULE)
            words = _argument(call, _REFUSALS[name])
            if rule is None or words is None:
                continue
            for text in _texts(words, scope, file):
                for number in _texts(rule, scope, file):
                    yield SourceMessage(number if _RULE.fullmatch(number) else "", _trimmed(text), place)
        elif name in _ERRORS and (argument := _argument(call, _ERRORS[name])):
            for text in _texts(argument, scope, file):
                if named := _RULE.search(text):
                    yield SourceMessage(named[0], _trimmed(text), place)


def _trimmed(text: str) -> str:
    return re.sub(rf"{ANY}(\s*{ANY})+", ANY, text).strip().removesuffix(".")


def _calls(tree: ast.Module) -> Iterator[tuple[ast.Call, ast.AST]]:
    """Each call, with the function that it is in, or with the module."""

    def walk(node: ast.AST, scope: ast.AST) -> Iterator[tuple[ast.Call, ast.AST]]:
        for child in ast.iter_child_nodes(node):
            if isinstance(child, ast.Call):
                yield child, scope
            yield from walk(child, child if isinstance(child, ast.FunctionDef) else scope)

    yield from walk(tree, tree)


def _name(call: ast.Call) -> str:
    return call.func.id if isinstance(call.func, ast.Name) else getattr(call.func, "attr", "")


def _argument(call: ast.Call, parameter: _Parameter) -> ast.expr | None:
    for keyword in call.keywords:
        if keyword.arg == parameter.keyword:
            return keyword.value
    return call.args[parameter.position] if parameter.position < len(call.args) else None


def _texts(node: ast.expr, scope: ast.AST, file: Path) -> list[str]:
    """All texts that an expression can have: constants, f-strings, both sides of an
    `if`, and what a name was set to.
    """
    match node:
        case ast.Constant(value=str(text)):
            return [text]
        case ast.JoinedStr(values=parts):
            return ["".join(choice) for choice in product(*map(_texts_of_part, parts))]
        case ast.IfExp(body=body, orelse=orelse):
            return _texts(body, scope, file) + _texts(orelse, scope, file)
        case ast.Name(id=name):
            return _set_to(name, node.lineno, scope, file) or [ANY]
        case ast.BinOp(left=left, op=ast.Add(), right=right):
            return [one + other for one in _texts(left, scope, file) for other in _texts(right, scope, file)]
    return [_enum_value(node) or ANY]


def _enum_value(node: ast.expr) -> str:
    """The value of `Rule.X` or `Gate.X`; empty for any other expression."""
    match node:
        case ast.Attribute(value=ast.Name(id="Rule"), attr=member):
            return Rule[member].value
        case ast.Attribute(value=ast.Name(id="Gate"), attr=member):
            return Gate[member].value
    return ""


def _texts_of_part(part: ast.expr) -> list[str]:
    """The texts of one part of an f-string: a constant, the constants of an `if`, or `…`."""
    match part:
        case ast.Constant(value=text):
            return [str(text)]
        case ast.FormattedValue(value=ast.IfExp(body=body, orelse=orelse)):
            constants = [side.value for side in (body, orelse) if isinstance(side, ast.Constant)]
            return [constant for constant in constants if isinstance(constant, str)] or [ANY]
    return [ANY]


def _set_to(name: str, line: int, scope: ast.AST, file: Path) -> list[str]:
    """What a name was last set to before that line, in the function, or otherwise in the module."""
    for tree in (scope, _tree(file)):
        set_there = [
            node
            for node in ast.walk(tree)
            if isinstance(node, ast.Assign) and any(isinstance(t, ast.Name) and t.id == name for t in node.targets)
        ]
        before = [node for node in set_there if node.lineno < line and not _mentions(node.value, name)]
        if before:
            return _texts(max(before, key=lambda node: node.lineno).value, scope, file)
    return []


def _mentions(node: ast.expr, name: str) -> bool:
    return any(isinstance(n, ast.Name) and n.id == name for n in ast.walk(node))
