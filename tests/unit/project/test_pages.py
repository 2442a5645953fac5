"""`make pages` renews the generated pages, and `make lint` names those that are out of date."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tools.docs_generator import commands, events, gates, man_page, pages
from tools.docs_generator.__main__ import check

WRITTEN = "Before.\n\n<!-- make pages: example.yml -->\n<!-- end -->\n\nAfter.\n"


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A checkout with one generated page and one written page, both up to date."""
    monkeypatch.setattr(pages, "generated", lambda: {"docs/commands/status.md": "# zkprov status\n"})
    (tmp_path / "docs/change").mkdir(parents=True)
    (tmp_path / "docs/change/ci.md").write_text(WRITTEN)
    (tmp_path / "example.yml").write_text("key: \\1\n")
    assert pages.renew(tmp_path) == ["docs/change/ci.md", "docs/commands/status.md"]
    return tmp_path


def test_copies_an_example_between_its_comments(root: Path) -> None:
    copied = WRITTEN.replace("<!-- end", "\n```yaml\nkey: \\1\n```\n\n<!-- end")
    assert (root / "docs/change/ci.md").read_text() == copied


@pytest.mark.parametrize(
    ("changed", "outdated"),
    [
        ("docs/commands/status.md", "docs/commands/status.md"),
        ("docs/commands/removed.md", "docs/commands/removed.md"),
        ("example.yml", "docs/change/ci.md"),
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
    (root / "docs/change/ci.md").write_text(WRITTEN.replace("<!-- end -->", "") + WRITTEN)
    with pytest.raises(ValueError, match="needs its own"):
        pages.renew(root)


@pytest.mark.parametrize("indent", ["    ", ""], ids=["Python 3.11", "Python 3.13"])
def test_an_example_keeps_its_lines_on_every_python(indent: str, monkeypatch: pytest.MonkeyPatch) -> None:
    example = f"{indent}\b\n{indent}zkprov one\n{indent}zkprov two"
    command = man_page.Command(("one",), "zkprov one", (example,), (), ())
    monkeypatch.setattr(man_page, "commands", lambda: [command._replace(path=()), command])
    assert "```\nzkprov one\nzkprov two\n```" in commands.pages()["one.md"]


def test_a_gate_without_a_docstring_is_named() -> None:
    source = 'class Gate:\n  BROKERS = "brokers"\n  "Described."\n  CERTIFICATES = "certificates"'
    with pytest.raises(KeyError, match="py: CERTIFICATES"):
        gates.descriptions(source)


def test_lists_the_checks_of_an_ensemble_and_not_those_of_steps() -> None:
    assert "| `one leader` |" in gates.table()
    assert "`fresh look`" not in gates.table()


def test_events_are_described_without_names_of_classes() -> None:
    assert "| `step.failed` |" in events.page()
    assert re.findall(r"`[A-Z]\w+`", events.page()) == []
