"""Prints the survivors, and a table of mutants and coverage. `survivors.toml` explains survivors."""

from __future__ import annotations

import tomllib
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from tests.mutants.mutant import Mutant
from tests.mutants.tracing import Covered

ROW = "{:<34}{:>8}{:>8}{:>7}{:>7}{:>9}{:>10}{:>8}{:>7}{:>9}"
HEADINGS = ("file", "wording", "mutants", "tried", "caught", "survived", "explained", "caught", "lines", "branches")


@dataclass
class Score:
    """Of one file. `mutants`: without those of `wording`. `tried`: fewer in a sample."""

    wording: int
    mutants: int
    tried: int
    survivors: list[Mutant] = field(default_factory=list)


def why_it_survives(mutant: Mutant) -> str:
    """Its class in `survivors.toml`; empty if it has none."""
    for entry in _EXPLAINED:
        is_there = "file" not in entry or (mutant.file == entry["file"] and mutant.function.name in entry["functions"])
        if is_there and any(part in mutant.change for part in entry.get("changes", [""])):
            return entry["class"]
    return ""


_EXPLAINED = tomllib.loads(Path(__file__).with_name("survivors.toml").read_text()).get("survivors", [])


def print_survivors(score: Score) -> None:
    for mutant in score.survivors:
        why = why_it_survives(mutant) or "OPEN"
        print(f"  {why}: {mutant.lines[0]} {mutant.function.name}: {mutant.change}", flush=True)


def print_table(scores: Mapping[str, Score], covered: Mapping[str, Covered]) -> None:
    print("\nlines that no test reaches:")
    for file in scores:
        print(f"  {file}: {', '.join(map(str, covered[file].missing_lines)) or 'none'}")

    print("\n" + ROW.format(*HEADINGS))
    for file, score in scores.items():
        print(_row(file.removeprefix("zkprov/"), [score], [covered[file]]))
    print(_row("all", list(scores.values()), [covered[file] for file in scores]))
    classes = Counter(why_it_survives(mutant) or "OPEN" for score in scores.values() for mutant in score.survivors)
    print("survivors:", ", ".join(f"{count} {name}" for name, count in classes.most_common()) or "none")


def _row(name: str, scores: Sequence[Score], covered: Sequence[Covered]) -> str:
    tried = sum(score.tried for score in scores)
    survivors = [mutant for score in scores for mutant in score.survivors]
    caught = tried - len(survivors)
    return ROW.format(
        name,
        sum(score.wording for score in scores),
        sum(score.mutants for score in scores),
        tried,
        caught,
        len(survivors),
        sum(bool(why_it_survives(mutant)) for mutant in survivors),
        _share(caught, tried),
        _share(sum(part.lines for part in covered), sum(part.of_lines for part in covered)),
        _share(sum(part.branches for part in covered), sum(part.of_branches for part in covered)),
    )


def _share(part: int, whole: int) -> str:
    return f"{part / whole:.1%}" if whole else "-"
