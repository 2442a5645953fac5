"""Messages name a section as in `zkprov help repair/runs abort`, and comments as in `docs/repair/runs.md, "Abort"`.

The page and the section must exist.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner

from tests.unit.project.repository import ROOT, committed_files
from zkprov.cli import zkprov

NAMED_PAGE = re.compile(r'(?<![\w/])(docs/[\w/-]+\.md)(?:,\s+"([^"]+)")?')
HELP_COMMAND = re.compile(r"`zkprov help ([a-z][\w /-]*)`")
OTHER_FORM = re.compile(r"\bdocs[:,]|\bdocs/(?!schema)\w|\b(see|in|which) the (docs|manual)\b(?! page)")
"""An installed zkprov has no folder docs/ that the operator could find."""
WITH_INVENTED_PAGES = {"test_named_pages.py", "test_pages.py"}


def missing_places(text: str) -> Iterator[str]:
    """Each page or heading that the text names, and that does not exist."""
    for page, heading in NAMED_PAGE.findall(text):
        if not (ROOT / page).is_file():
            yield page
        elif heading and " ".join(heading.split()) not in headings(ROOT / page):
            yield f"{page}: {heading}"


def headings(page: Path) -> list[str]:
    return re.findall(r"^#+ (.+)$", page.read_text().replace("`", ""), re.MULTILINE)


def messages(source: str) -> list[str]:
    """The texts of a module, without its docstrings."""
    nodes = list(ast.walk(ast.parse(source)))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    return [str(node.value) for node in nodes if isinstance(node, ast.Constant) and node not in docstrings]


@pytest.mark.programs
def test_each_named_page_and_heading_exists() -> None:
    files = [path for path in committed_files() if path.name not in WITH_INVENTED_PAGES]
    assert files
    assert [(path, place) for path in files for place in missing_places(path.read_text(errors="replace"))] == []


def test_each_suggested_help_command_works() -> None:
    files = [*ROOT.glob("zkprov/**/*.py"), *ROOT.glob("docs/**/*.md"), ROOT / "README.md"]
    named = {words for path in files for words in HELP_COMMAND.findall(path.read_text())}
    assert len(named) > 15
    results = {words: CliRunner().invoke(zkprov, ["help", *words.split()]) for words in named}
    assert [words for words, result in results.items() if result.exit_code] == []
    # a search must not hide that a page or a section is gone; the pages may show a search as an example
    in_messages = {words for path in ROOT.glob("zkprov/**/*.py") for words in HELP_COMMAND.findall(path.read_text())}
    assert {words for words in in_messages if not results[words].output.startswith(("#", "Usage:"))} <= {"manual"}


@pytest.mark.slow
def test_messages_name_a_page_by_the_command_that_shows_it() -> None:
    texts = [text for path in ROOT.glob("zkprov/**/*.py") for text in messages(path.read_text())]
    assert any(HELP_COMMAND.search(text) for text in texts)
    assert [text for text in texts if OTHER_FORM.search(text)] == []


@pytest.mark.parametrize(
    ("text", "missing"),
    [
        ('see docs/repair/runs.md, "Abort"', []),
        ('see docs/repair/runs.md,\n  "Pause all\n  changes"', []),
        ('see docs/repair/runs.md, "Gone"', ["docs/repair/runs.md: Gone"]),
        ("see docs/repair/gone.md", ["docs/repair/gone.md"]),
    ],
)
def test_a_missing_page_or_heading_is_found(text: str, missing: list[str]) -> None:
    assert list(missing_places(text)) == missing
