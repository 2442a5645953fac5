"""Messages and comments name a page by its path, and a section as in `docs/repair/runs.md, "Abort"`. Both must exist."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.unit.project.repository import ROOT, committed_files

NAMED_PAGE = re.compile(r'(?<![\w/])(docs/[\w/-]+\.md)(?:,\s+"([^"]+)")?')
OTHER_FORM = re.compile(r'\bdocs[:,]|\b(see|in|which) the (docs|manual)\b(?! page)|" in docs/|\.md, section')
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


@pytest.mark.slow
def test_messages_name_a_page_in_one_form() -> None:
    texts = [text for path in ROOT.glob("zkprov/**/*.py") for text in messages(path.read_text())]
    assert any(NAMED_PAGE.search(text) for text in texts)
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
