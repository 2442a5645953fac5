"""Runs `scenarios/*.txt` on the simulation. `language/script.py` describes their lines.

`ZKPROV_REWRITE=1 pytest tests/simulation/test_scenarios.py` writes what happens now in place of what is expected.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.cases.cases import check
from tests.simulation.explore.checked_play import play_checked
from tests.simulation.language.script import parse

FILES = sorted(Path(__file__).with_name("scenarios").glob("*.txt"))


def simulate(lines: tuple[str, ...]) -> str:
    """Only a scenario without one of the rules may break a promise, whatever is written below it."""
    played = play_checked(lines)
    assert played.violation is None or parse(lines).setup.without_rule, "\n".join((*lines, "----", played.text))
    return played.text


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_scenarios(file: Path) -> None:
    check(file, simulate)
