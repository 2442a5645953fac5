"""The data of `make mutants` still fits the code."""

import ast
import tomllib

from tests.mutants.fast_tests import FILES
from tests.mutants.known import known_mutants
from tests.mutants.mutant import ROOT, functions_in, source_of


def test_each_known_wrong_change_still_applies() -> None:
    for name, mutant in known_mutants().items():
        assert ast.dump(ast.parse(mutant.mutated_source)) != ast.dump(ast.parse(source_of(mutant.file))), name
        assert mutant.lines[-1] <= mutant.function.last, name


def test_explained_survivors_are_in_functions_that_exist() -> None:
    for entry in tomllib.loads((ROOT / "tests/mutants/survivors.toml").read_text())["survivors"]:
        if "file" in entry:
            assert set(entry["functions"]) <= {found.name for found in functions_in(source_of(entry["file"]))}, entry


def test_the_tests_that_mutants_meet_exist() -> None:
    assert [file for file in FILES if not (ROOT / file).exists()] == []
