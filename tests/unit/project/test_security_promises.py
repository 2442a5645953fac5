"""Every promise of docs/security.md has a test. `tests/security_promises.toml` says which."""

import ast
import re
import tomllib
from functools import cache
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[2]
PAGE = (TESTS.parent / "docs/security.md").read_text()
LISTED = tomllib.loads((TESTS / "security_promises.toml").read_text())
PROMISES = LISTED["promises"]
QUOTES = [*PROMISES, *LISTED["not_promises"]]


def on_one_line(text):
    return " ".join(text.split())


def statements(page):
    """Each paragraph, item of a list and row of a table. Headings, examples and the heads of tables are left out."""
    page = re.sub(r"(?ms)^```.*?^```$", "", page)
    page = re.sub(r"(?m)^\|.*\n\|[-| ]+$", "", page)
    page = re.sub(r"(?m)^#.*$", "", page)
    parts = re.split(r"\n\n|\n(?=- |\d\. |\| )", page)
    return [on_one_line(part) for part in parts if part.strip()]


@cache
def functions_in(file):
    tree = ast.parse((TESTS / file).read_text())
    return {node.name for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)}


def test_every_statement_of_the_page_is_listed():
    assert statements(PAGE)
    unlisted = [text for text in statements(PAGE) if not any(quote in text for quote in QUOTES)]
    assert not unlisted, "quote it in tests/security_promises.toml, with the test that checks it"


def test_every_quote_is_still_on_the_page():
    page = on_one_line(PAGE)
    assert not [quote for quote in QUOTES if quote not in page]


@pytest.mark.parametrize("promise", PROMISES)
def test_the_tests_of_a_promise_exist(promise):
    assert PROMISES[promise]
    for test in PROMISES[promise]:
        file, _, name = test.partition("::")
        assert name.startswith("test_")
        assert name in functions_in(file), test
