"""docs/reference/rules.md lists what can be overridden or accepted. Each refusal names its own way on."""

from __future__ import annotations

import ast
import re
from collections.abc import Collection
from pathlib import Path

import pytest

from zkprov.cli.options.steps import RISKS
from zkprov.plan.options import OVERRIDABLE

ROOT = Path(__file__).resolve().parents[3]
TEXT = (ROOT / "docs/reference/rules.md").read_text()


def test_each_refusal_says_what_to_do_next() -> None:
    """The manual does not list the messages."""
    texts = {
        str(path.relative_to(ROOT)): path.read_text()
        for path in (*ROOT.glob("zkprov/plan/**/*.py"), *ROOT.glob("zkprov/operations/**/*.py"))
    }
    refusals = [
        (name, node)
        for name, text in texts.items()
        if "Blocker(" in text
        for node in ast.walk(ast.parse(text))
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "Blocker"
    ]
    assert len(refusals) > 100
    without_next = {
        name for name, call in refusals if len(call.args) < 4 and "next" not in [k.arg for k in call.keywords]
    }
    assert {name for name in without_next if "with_advice(" not in texts[name]} == set()


@pytest.mark.parametrize(("option", "words"), [("--override", OVERRIDABLE), ("--accept", RISKS)])
def test_the_table_has_exactly_the_words_of_an_option(option: str, words: Collection[str]) -> None:
    assert sorted(re.findall(rf"^\| `{option} (\S+)` \|", TEXT, re.MULTILINE)) == sorted(words)
