"""The sides of a split as a table: their servers, the evidence, and which side it favours."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from zkprov.reports.text import console, paragraph, table

if TYPE_CHECKING:
    from rich.console import Console

    from zkprov.model.repair.split_brain import Split, Weighed
    from zkprov.operations.heal.proposal import HealSurvey

VOTERS = "servers"
"""The kind of evidence that says how many voters are on a side. The table has the names of the servers below that word."""


def show_sides(survey: HealSurvey) -> None:
    """Print the sides, before the operator chooses which one is kept."""
    out = console()
    proposal = survey.proposal
    out.print(f"{len(survey.sides)} sides, which differ in their {survey.told_by}", style="bold")
    heads = [f"side {s.name}" for s in survey.sides]
    _table(out, heads, [s.servers for s in survey.sides], [s.leader for s in survey.sides], proposal.evidence)
    out.print(f"The evidence favours side {proposal.side}." if proposal.side else "The evidence favours no side.")


def show_split(out: Console, split: Split) -> None:
    """Print the sides above the steps of a plan."""
    heads = [f"side {s.name} ({'keep' if s.name == split.keep else 'fence'})" for s in split.sides]
    servers = [[server.name for server in side.servers] for side in split.sides]
    _table(out, heads, servers, [s.leader for s in split.sides], split.evidence)
    if split.proposed != split.keep:
        favoured = f"side {split.proposed}" if split.proposed else "no side"
        text = f"The evidence favours {favoured}. Side {split.keep} is kept because you chose it."
        paragraph(out, text)


def _table(
    out: Console,
    heads: Sequence[str],
    servers: Sequence[Iterable[str]],
    leaders: Sequence[str],
    evidence: Iterable[Weighed],
) -> None:
    names = [head.split()[1] for head in heads]
    rows = [["servers", *(" ".join(each) for each in servers), ""], ["leader", *(x or "none" for x in leaders), ""]]
    rows += [
        ["voters" if e.what == VOTERS else e.what, *(e.each.get(name, "") for name in names), e.favours]
        for e in evidence
    ]
    table(out, ["", *heads, "favours"], rows, right=())
