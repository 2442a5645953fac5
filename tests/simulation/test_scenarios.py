"""Runs `scenarios/*.txt` on the simulation. `language/script.py` describes their lines.

`ZKPROV_REWRITE=1 pytest tests/simulation/test_scenarios.py` writes what happens now in place of what is expected.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.cases.cases import check
from tests.simulation.language.play import play
from tests.simulation.language.script import parse
from tests.simulation.language.simulated_stage import SimulatedStage

FILES = sorted(Path(__file__).with_name("scenarios").glob("*.txt"))


def simulate(lines: tuple[str, ...]) -> str:
    script = parse(lines)
    return play(script, SimulatedStage(script.setup))


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_scenarios(file: Path) -> None:
    check(file, simulate)
