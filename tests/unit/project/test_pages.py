"""`make pages` renews the generated pages, and `make lint` names those that are out of date."""

from __future__ import annotations

from pathlib import Path

import pytest

from tools.docs_generator import commands, pages
from tools.docs_generator.__main__ import check
from zkprov.cli import man_page

WRITTEN = "Before.\n\n<!-- make pages: example.yml -->\n<!-- end -->\n\nAfter.\n"


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A checkout with one generated page and one written page, both up to date."""
    monkeypatch.setattr(pages, "generated", lambda: {"docs/commands/status.md": "# zkprov status\n"})
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs/automation.md").write_text(WRITTEN)
    (tmp_path / "example.yml").write_text("key: \\1\n")
    assert pages.renew(tmp_path) == ["docs/automation.md", "docs/commands/status.md"]
    return tmp_path


def test_copies_an_example_between_its_comments(root: Path) -> None:
    copied = WRITTEN.replace("<!-- end", "\n```yaml\nkey: \\1\n```\n\n<!-- end")
    assert (root / "docs/automation.md").read_text() == copied


@pytest.mark.parametrize(
    ("changed", "outdated"),
    [
        ("docs/commands/status.md", "docs/commands/status.md"),
        ("docs/commands/removed.md", "docs/commands/removed.md"),
        ("example.yml", "docs/automation.md"),
    ],
)
def test_names_an_outdated_page_and_the_command_that_renews_it(
    changed: str, outdated: str, root: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (root / changed).write_text("other\n")
    assert check(root) == 1
    assert capsys.readouterr().out.splitlines()[1:] == [f"  {outdated}", "next  make pages"]
    assert pages.renew(root) == [outdated]
    assert check(root) == 0


def test_a_part_without_an_end_swallows_no_text(root: Path) -> None:
    (root / "docs/automation.md").write_text(WRITTEN.replace("<!-- end -->", "") + WRITTEN)
    with pytest.raises(ValueError, match="needs its own"):
        pages.renew(root)


@pytest.mark.parametrize("indent", ["    ", ""], ids=["Python 3.11", "Python 3.13"])
def test_an_example_keeps_its_lines_on_every_python(indent: str, monkeypatch: pytest.MonkeyPatch) -> None:
    example = f"{indent}\b\n{indent}zkprov one\n{indent}zkprov two"
    command = man_page.Command(("one",), "zkprov one", (example,), (), ())
    monkeypatch.setattr(man_page, "commands", lambda: [command._replace(path=()), command])
    assert "```\nzkprov one\nzkprov two\n```" in commands.pages()["one.md"]
