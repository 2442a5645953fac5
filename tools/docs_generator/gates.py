"""Makes the page about the gates, from the docstrings in `zkprov/checks/gate_names.py`."""

from __future__ import annotations

import ast
import inspect
from itertools import pairwise

from zkprov.checks.gate_names import Gate

INTRODUCTION = """\
# Gates

A **gate** is one check. Its result is pass, fail or unknown. `zkprov check --details` lists the gates that apply to your
running ensemble, and the others belong to the steps of a change. Where screens use another name than JSON and metrics, the table
has it in parentheses.

See also [what each act needs](checks.md#what-each-act-needs), and the [rules](rules.md) R1 to R15.

| gate | it passes if |
|---|---|"""


def page() -> str:
    """The first paragraph of a docstring goes into the table, and further ones into a section below it."""
    rows = []
    sections = []
    for gate, description in sorted(descriptions(inspect.getsource(Gate)).items()):
        summary, _, details = description.partition("\n\n")
        name = f"`{gate}`"
        if details:
            name = f"[{name}](#{gate.replace(' ', '-')})"
            sections.append(f"\n## `{gate}`\n\n{details}")
        if gate.label != gate:
            name += f" ({gate.label})"
        rows.append(f"| {name} | {' '.join(summary.split())} |")
    return "\n".join([INTRODUCTION, *rows, *sections])


def descriptions(source: str) -> dict[Gate, str]:
    """The docstring of each gate in the source of `Gate`. Raises KeyError if one has none."""
    (definition,) = ast.parse(source).body
    found = {}
    for statements in pairwise(ast.iter_child_nodes(definition)):
        match statements:
            case ast.Assign(targets=[ast.Name(id=name)]), ast.Expr(value=ast.Constant(value=str(text))):
                found[Gate[name]] = inspect.cleandoc(text)
    if missing := [gate.name for gate in Gate if gate not in found]:
        raise KeyError(f"these gates need a docstring in zkprov/checks/gate_names.py: {', '.join(missing)}")
    return found
