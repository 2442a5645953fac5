"""Makes the list of checks, from the docstrings in `zkprov/checks/gate_names.py`."""

from __future__ import annotations

import ast
import inspect
from itertools import pairwise

from zkprov.checks.gate_names import Gate

ONLY_IN_STEPS = "# Only the steps of a run ask these."
"""The gates below this comment in `Gate` are not listed."""


def table() -> str:
    """The first paragraph of a docstring goes into the table, and further ones into a section below it."""
    source = inspect.getsource(Gate)
    listed = source[: source.index(ONLY_IN_STEPS)]
    rows = ["| check | it passes if |", "|---|---|"]
    sections = []
    for gate, description in sorted(descriptions(source).items()):
        if f"\n    {gate.name} = " not in listed:
            continue
        summary, _, details = description.partition("\n\n")
        name = f"`{gate}`"
        if details:
            name = f"[{name}](#{gate.replace(' ', '-')})"
            sections.append(f"\n### `{gate}`\n\n{details}")
        if gate.label != gate:
            name += f" ({gate.label})"
        rows.append(f"| {name} | {' '.join(summary.split())} |")
    return "\n".join([*rows, *sections])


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
