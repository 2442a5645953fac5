"""The tests that `tests/security_promises.toml` names for the promises of docs/security/ exist."""

import ast
import tomllib
from functools import cache
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[2]
PROMISES = tomllib.loads((TESTS / "security_promises.toml").read_text())


@cache
def functions_in(file):
    tree = ast.parse((TESTS / file).read_text())
    return {node.name for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)}


@pytest.mark.parametrize("promise", PROMISES)
def test_the_tests_of_a_promise_exist(promise):
    assert PROMISES[promise]
    for test in PROMISES[promise]:
        file, _, name = test.partition("::")
        assert name.startswith("test_")
        assert name in functions_in(file), test
