"""Every committed Markdown file works on a git host. mkdocs' strict build checks the same links with its own anchors."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest
from markdown_it import MarkdownIt

from tests.unit.project.repository import ROOT, committed_files

pytestmark = pytest.mark.programs

MARKDOWN = MarkdownIt("commonmark").enable("table")
HEADINGS = {f"h{level}" for level in range(1, 7)}
MKDOCS_ONLY = re.compile(r"^\s*(--8<--|!!! |\?\?\? |:   )|\{:? ?[#.][a-z][\w-]* ?\}$", re.MULTILINE)
"""Snippets, admonitions, definition lists and attributes, which a git host shows as raw text."""


class Page(HTMLParser):
    """The links and anchors of a Markdown file, as GitHub makes them."""

    def __init__(self, markdown: str) -> None:
        super().__init__()
        self.links: list[str] = []
        self.anchors: set[str] = set()
        self._heading: str | None = None
        self._used: Counter[str] = Counter()
        self.feed(MARKDOWN.render(markdown))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.links += [value for name, value in attrs if value and name in ("href", "src")]
        self.anchors |= {value for name, value in attrs if value and name in ("id", "name")}
        if tag in HEADINGS:
            self._heading = ""

    def handle_data(self, data: str) -> None:
        if self._heading is not None:
            self._heading += data

    def handle_endtag(self, tag: str) -> None:
        if tag not in HEADINGS or self._heading is None:
            return
        anchor = re.sub(r"[^\w -]", "", self._heading.lower()).replace(" ", "-")
        repeats = self._used[anchor]
        self.anchors.add(f"{anchor}-{repeats}" if repeats else anchor)
        self._used[anchor] += 1
        self._heading = None


def dead_links(files: list[Path], root: Path) -> Iterator[str]:
    """Each relative link that leads to none of `files` and their folders, or to no anchor of a Markdown file."""
    pages = {file: Page(file.read_text(encoding="utf-8")) for file in files if file.suffix == ".md"}
    folders = {folder for file in files for folder in file.parents if folder.is_relative_to(root)}
    targets = folders | set(files)
    for file, page in pages.items():
        for link in page.links:
            address = urlsplit(link)
            if address.scheme or address.netloc:
                continue
            target = Path(os.path.normpath(file.parent / unquote(address.path))) if address.path else file
            anchor = unquote(address.fragment)
            if target not in targets:
                yield f"{file.relative_to(root)}: {link}: no such file is committed"
            elif anchor and target in pages and anchor not in pages[target].anchors:
                yield f"{file.relative_to(root)}: {link}: no such anchor"


def test_every_relative_link_works() -> None:
    assert list(dead_links(committed_files(), ROOT)) == []


def test_no_page_has_syntax_that_only_mkdocs_reads() -> None:
    pages = [file for file in committed_files() if file.suffix == ".md"]
    assert ROOT / "docs/commands/index.md" in pages
    assert [str(page.relative_to(ROOT)) for page in pages if MKDOCS_ONLY.search(page.read_text(encoding="utf-8"))] == []


@pytest.mark.parametrize(
    ("markdown", "anchors"),
    [
        ("## R2: Newcomers, `zoo.cfg` and [links](x.md)", {"r2-newcomers-zoocfg-and-links"}),
        ("## `--all` / zkprov_id", {"--all--zkprov_id"}),
        ("# Same\n## Same\n## Same", {"same", "same-1", "same-2"}),
        ("```\n# a comment\n```", set()),
        ('<a id="own"></a>', {"own"}),
    ],
)
def test_anchors_are_those_of_a_git_host(markdown: str, anchors: set[str]) -> None:
    assert Page(markdown).anchors == anchors


@pytest.mark.parametrize(
    ("markdown", "dead"),
    [
        ("[a](guide/page.md#a-heading) [b](guide/) [c](https://example.org/x.md#y) `[d](code.md)`", False),
        ("[a](guide/gone.md)", True),
        ("[a](guide/uncommitted.md)", True),
        ("[a](guide/page.md#gone)", True),
        ("[a](#a-heading)", True),
        ("[a](..)", True),
        ("[a text of\ntwo lines](gone.md)", True),
        ("[a][b]\n\n[b]: gone.md", True),
        ("| a |\n|---|\n| [b](gone.md) |", True),
        ("![a](gone.svg)", True),
        ('<img src="gone.svg">', True),
    ],
)
def test_finds_dead_links(markdown: str, dead: bool, tmp_path: Path) -> None:
    (tmp_path / "guide").mkdir()
    (tmp_path / "guide/page.md").write_text("# A heading\n\n[back](../README.md), [up](#a-heading)")
    (tmp_path / "guide/uncommitted.md").touch()
    (tmp_path / "README.md").write_text(markdown)
    found = list(dead_links([tmp_path / "README.md", tmp_path / "guide/page.md"], tmp_path))
    assert len(found) == int(dead), found
