"""The scenarios that are marked `# also real` must end on real servers as they do in the simulation."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.cases.cases import Case, read
from tests.real.conftest import MakeLab
from tests.real.lab_stage import LabStage
from tests.simulation.language.play import Player
from tests.simulation.language.script import parse

MARK = "# also real"
FILES = sorted((Path(__file__).parents[1] / "simulation" / "scenarios").glob("*.txt"))
CASES = {
    f"{file.stem}-{case.line}": case
    for file in FILES
    for case in read(file.read_text())
    if case.command and MARK in case.comment.splitlines()
}


@pytest.mark.real
@pytest.mark.timeout(400)
@pytest.mark.parametrize("case", CASES.values(), ids=list(CASES))
def test_real_servers_give_the_same_outcome(case: Case, make_lab: MakeLab, tmp_path: Path) -> None:
    script = parse(case.command)
    player = Player(LabStage(script.setup, make_lab, tmp_path))
    for action in script.actions:
        player.do(action)
    assert "\n".join(player.lines) == case.printed, player.outcomes
