"""Runs `scenarios/*.txt` on the simulation, each scenario as a test of its own. `language/script.py` describes their lines.

`ZKPROV_REWRITE=1 pytest tests/simulation/test_scenarios.py` (without `-n`) writes what happens now in place of what is
expected.
"""

from __future__ import annotations

import hashlib
from pathlib import Path

import msgspec
import pytest

from tests.cases.cases import REWRITE, Case, read
from tests.simulation.explore.checked_play import play_checked
from tests.simulation.language.script import parse
from tests.simulation.support.well_formed import check_well_formed

GUARD = "# guard"
"""A scenario with this line fails without one of the guards in zkprov, so the quick tests always have it."""
FILES = sorted(Path(__file__).with_name("scenarios").glob("*.txt"))
SCENARIOS = [(file, case) for file in FILES for case in read(file.read_text()) if case.command]


def name_of(file: Path, case: Case) -> str:
    """Such as `gates-3fa2c1`. It changes only with the scenario's own lines."""
    digest = hashlib.sha256("\n".join(case.command).encode()).hexdigest()
    return f"{file.stem}-{digest[:6]}"


def simulate(lines: tuple[str, ...]) -> str:
    """Only a scenario without one of the rules may break a promise, whatever is written below it."""
    played = play_checked(lines)
    assert played.violation is None or parse(lines).setup.without_rule, "\n".join((*lines, "----", played.text))
    for outcome in played.player.outcomes:
        check_well_formed(outcome)
    return played.text


def rewrite(file: Path, lines: tuple[str, ...], printed: str) -> None:
    cases = read(file.read_text())
    cases = [msgspec.structs.replace(case, printed=printed) if case.command == lines else case for case in cases]
    file.write_text("\n\n".join(str(case) if case.command else case.comment for case in cases) + "\n")


def as_parameter(file: Path, case: Case) -> object:
    marks = [pytest.mark.guard] if GUARD in case.comment.splitlines() else []
    return pytest.param(file, case, id=name_of(file, case), marks=marks)


@pytest.mark.parametrize(("file", "case"), [as_parameter(*scenario) for scenario in SCENARIOS])
def test_scenarios(file: Path, case: Case) -> None:
    printed = simulate(case.command)
    if REWRITE:
        rewrite(file, case.command, printed)
    else:
        assert printed == case.printed, f"{file.name}:{case.line}:\n{case}\n---- but now\n{printed}"


def test_each_file_has_a_scenario() -> None:
    assert {file for file, _ in SCENARIOS} == set(FILES)
