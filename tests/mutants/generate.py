"""Makes the mutants of a file: those of mutmut's operators, and one without each call that is a statement.

mutmut deletes no statement, but a forgotten check or record is the most dangerous mistake in a step.
"""

from __future__ import annotations

import textwrap
from collections.abc import Iterator
from itertools import accumulate

import libcst as cst
from libcst.metadata import MetadataWrapper, PositionProvider
from mutmut.mutation.mutators import mutation_operators

from tests.mutants.mutant import Mutant, source_of
from tests.mutants.wording import is_wording

NO_LOGIC = (cst.Annotation, cst.Decorator, cst.ImportFrom, cst.BaseParenthesizableWhitespace, cst.TrailingWhitespace)


def mutants_of(file: str) -> list[Mutant]:
    """In the order of the source. Only functions and methods are changed, as in mutmut."""
    wrapper = MetadataWrapper(cst.parse_module(source_of(file)), unsafe_skip_copy=True)
    positions = wrapper.resolve(PositionProvider)
    line_starts = [0, 0, *accumulate(len(line) + 1 for line in source_of(file).split("\n"))]
    found = {}
    for node, parents in _nodes_in_functions(wrapper.module, ()):
        for mutated in _mutations(node):
            place = positions[node]
            start = line_starts[place.start.line] + place.start.column
            end = line_starts[place.end.line] + place.end.column
            code = _code_at(wrapper.module, mutated, place.start.column)
            mutant = Mutant(file, start, end, code, is_wording(node, mutated, parents))
            found.setdefault(mutant.mutated_source, mutant)
    return list(found.values())


def _code_at(module: cst.Module, node: cst.CSTNode, column: int) -> str:
    """The code of a node that begins in `column`. libcst writes a statement with a block, such as `match`, without indentation."""
    if not isinstance(node, cst.BaseCompoundStatement):
        return module.code_for_node(node)
    code = module.code_for_node(node.with_changes(leading_lines=()))
    return textwrap.indent(code, " " * column).strip()


def _nodes_in_functions(
    node: cst.CSTNode, parents: tuple[cst.CSTNode, ...]
) -> Iterator[tuple[cst.CSTNode, tuple[cst.CSTNode, ...]]]:
    if isinstance(node, NO_LOGIC):
        return
    if any(isinstance(parent, cst.FunctionDef) for parent in parents):
        yield node, parents
    for child in node.children:
        yield from _nodes_in_functions(child, (*parents, node))


def _mutations(node: cst.CSTNode) -> Iterator[cst.CSTNode]:
    for kind, _, operator in mutation_operators:
        if isinstance(node, kind):
            yield from operator(node)
    if isinstance(node, cst.Expr) and isinstance(node.value, cst.Call):
        yield cst.Pass()
