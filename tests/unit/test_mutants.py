"""The data of `make mutants` still fits the code."""

import ast

from tests.mutants.known import known_mutants
from tests.mutants.mutant import source_of


def test_each_known_wrong_change_still_applies() -> None:
    for name, mutant in known_mutants().items():
        assert ast.dump(ast.parse(mutant.mutated_source)) != ast.dump(ast.parse(source_of(mutant.file))), name
        assert mutant.lines[-1] <= mutant.function.last, name
