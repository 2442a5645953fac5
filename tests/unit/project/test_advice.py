"""A command within a sentence would not get the options that select the ensemble, so no advice has one there."""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

import zkprov
from zkprov.cli import COMMANDS

COMMAND = re.compile(rf"""(?:^f?['"]|: )zkprov (?:{"|".join(COMMANDS)})\b""")


def sentence_in(node: ast.AST) -> ast.AST | None:
    match node:
        case ast.keyword(arg="remedy" | "if_failed" | "if_unknown") | ast.Assign(targets=[ast.Name("remedy")]):
            return node.value
        case ast.Call(func=ast.Name("manual_step" | "inventory_edit" | "step_then" | "only_if"), args=[text, *_]):
            return text
        case ast.Call(func=ast.Name("Suggestion"), args=[_, purpose]):
            return purpose
    return None


def sentences_with_commands(source: str) -> list[str]:
    sentences = map(sentence_in, ast.walk(ast.parse(source)))
    texts = (ast.unparse(node) for node in sentences if isinstance(node, ast.Constant | ast.JoinedStr))
    return [text for text in texts if COMMAND.search(text)]


@pytest.mark.parametrize("source", ['f(remedy="zkprov status")', 'manual_step(f"start {x}, then: zkprov resume")'])
def test_finds_a_command_in_a_sentence(source: str) -> None:
    assert sentences_with_commands(source)


def test_no_advice_has_a_command_in_a_sentence() -> None:
    package = Path(zkprov.__file__).parent
    # hosts send their advice as the lines of a document
    sources = (file.read_text() for file in package.rglob("*.py") if package / "remote" not in file.parents)
    assert [text for source in sources if "zkprov " in source for text in sentences_with_commands(source)] == []
