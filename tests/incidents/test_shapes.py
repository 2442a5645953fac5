"""The command `lab break`. The tests that repair each scenario also check its description."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from tests.real.driver import COMMAND, wait_for
from zkprov.cli.lab.simulate import break_
from zkprov.lab.breaking import break_lab
from zkprov.lab.incident import incident_of
from zkprov.lab.lab import Lab
from zkprov.lab.shapes.registry import SHAPES
from zkprov.lab.writers import acknowledged, running_writers
from zkprov.model.errors import BadInput

pytestmark = pytest.mark.real


def test_the_command_makes_a_lab_breaks_it_once_and_ends_its_writers(software: None, lab_home: Path) -> None:
    def typed(*arguments: str) -> Result:
        return CliRunner().invoke(break_, arguments)

    try:
        done = typed("lonely", "--name", "odd")
        assert done.exit_code == 0, done.output
        lab = Lab.open("odd")
        incident = incident_of(lab.folder)
        assert incident is not None and len(list(running_writers(lab.folder))) == len(incident.writers) == 3
        assert lab.status().records == tuple(sorted(writer.record for writer in incident.writers))
        told = (*incident.did, *lab.status().records, "zkprov status", "zkprov lab down --name odd")
        assert all(words in done.output for words in told)
        again = typed("lonely", "--name", "odd")
        assert isinstance(again.exception, BadInput) and "broken before (lonely)" in str(again.exception)
        assert "3 test clients stopped" in typed("--stop-writers", "--name", "odd").output
        assert not list(running_writers(lab.folder))
        before = acknowledged(lab.folder)
        with Path(incident.writers[0].record).open("ab") as record:
            record.write(b'{"writer":"old","ki')
        assert before and acknowledged(lab.folder) == before
    finally:
        for lab in Lab.list():
            lab.down()
            assert not list(running_writers(lab.folder)) and not lab.processes()


def test_a_break_that_is_killed_leaves_nothing_that_down_does_not_end(software: None, lab_home: Path) -> None:
    command = subprocess.Popen([*COMMAND, "lab", "break", "outage", "--name", "cut"], stdout=subprocess.DEVNULL)
    folder = lab_home / "cut"
    try:
        wait_for(lambda: list(running_writers(folder)), 60)
        command.kill()
        command.wait()
        lab = Lab.open("cut")
        assert incident_of(folder) is None
        with pytest.raises(BadInput, match="broken before, but not completely"):
            break_lab("cut", SHAPES["pair"])
        assert list(running_writers(folder)) and lab.processes(), "both outlive the command"
        lab.down()
        assert not list(running_writers(folder)) and not lab.processes() and not folder.exists()
    finally:
        command.kill()
        command.wait()
        for lab in Lab.list():
            lab.down()
