"""zkprov is in no package index, so no text may advise to install it by its name."""

from __future__ import annotations

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
TEXTS = ("README.md", "zkprov/**/*.py", "docs/**/*.md", "examples/**/*.*", "runbooks/**/*.*")
BY_NAME = re.compile(r"""zkprov\[[a-z,]+\](?! @)|\b(?:pipx?|uv tool) install (?:-\S+ )*['"]?zkprov\b(?![\[-]| @)""")


def test_the_pattern_finds_only_the_bare_name() -> None:
    assert all(map(BY_NAME.search, ["needs zkprov[notify]", "pip install zkprov", "pipx install --force 'zkprov'"]))
    assert not any(map(BY_NAME.search, ["pipx install '.[lab]'", "pipx install 'zkprov[lab] @ git+https://a/b'"]))


def test_no_message_or_page_names_the_package() -> None:
    files = [path for pattern in TEXTS for path in ROOT.glob(pattern)]
    assert [str(path) for path in files if BY_NAME.search(path.read_text())] == []
