"""The examples work on any day on which a reader copies them."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from pathlib import Path

import pytest

from zkprov.cli.runbook.verbs import verbs
from zkprov.runbooks import yaml_reader
from zkprov.runbooks.document import runbook

ROOT = Path(__file__).resolve().parents[3]
PAGES = [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
RUNBOOKS = {path.name: path.read_text() for path in sorted(ROOT.glob("runbooks/*.yml"))} | {
    f"{page.name}-{number}": block
    for page in PAGES
    for number, block in enumerate(re.findall(r"```yaml\n(runbook:.*?)```", page.read_text(), re.DOTALL))
}


@pytest.mark.parametrize("name", ["runbooks.md-0", *sorted(RUNBOOKS.keys() - {"runbooks.md-0"})])
def test_the_window_of_a_runbook_opens_in_a_later_year(name: str, tmp_path: Path, monkeypatch) -> None:
    (tmp_path / "patching").mkdir()
    (tmp_path / "book.yml").write_text(RUNBOOKS[name])
    monkeypatch.chdir(tmp_path if ".md" in name else ROOT)
    assert runbook(yaml_reader.read(tmp_path / "book.yml"), verbs(), datetime(2040, 6, 1, tzinfo=UTC)).steps


def test_no_command_has_a_deadline_that_will_pass() -> None:
    files = [*PAGES, *(path for path in ROOT.glob("examples/*") if path.is_file())]
    assert [path.name for path in files if re.search(r"--until[ =]\d{4}-", path.read_text())] == []
