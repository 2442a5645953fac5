"""The pages of docs/ that are made from the code, wholly or in part. They are committed, so a git host shows them."""

from __future__ import annotations

import re
from pathlib import Path

from tools.docs_generator import commands, events, gates, limits, releases, runbook_keys, variables

ROOT = Path(__file__).resolve().parents[2]
RENEW = "make pages"
COMMANDS = "docs/commands"
"""Holds only generated pages."""
NOTICE = f"<!-- Do not edit: `{RENEW}` makes this page from the code. -->"

PART = re.compile(rf"^(<!-- {RENEW}: (.+) -->)$(?s:.*?)^(<!-- end -->)$", re.MULTILINE)
"""A generated part of a written page: the comment that begins it, its name, and the comment that ends it."""
TABLES = {"checks": gates.table, "sizes": limits.table}
"""The parts with any other name are copies of that YAML file."""
BEGINNING = re.compile(rf"^<!-- {RENEW}:", re.MULTILINE)


def generated() -> dict[str, str]:
    """Path → text of each page that is made from the code alone."""
    pages = {f"{COMMANDS}/{name}": text for name, text in commands.pages().items()}
    pages["docs/reference/events.md"] = events.page()
    pages["docs/reference/releases.md"] = releases.page()
    pages["docs/reference/runbook-keys.md"] = runbook_keys.page()
    pages["docs/reference/variables.md"] = variables.page()
    return {name: f"{text.rstrip()}\n\n{NOTICE}\n" for name, text in pages.items()}


def with_parts(page: str, root: Path) -> str:
    """A written page with its generated parts renewed. Raises ValueError if a part has no end."""
    if len(PART.findall(page)) != len(BEGINNING.findall(page)):
        raise ValueError(f"each <!-- {RENEW}: NAME --> needs its own <!-- end -->")

    def renew_part(part: re.Match[str]) -> str:
        beginning, name, end = part.groups()
        text = TABLES[name]() if name in TABLES else f"```yaml\n{_read(root / name)}```"
        return f"{beginning}\n\n{text}\n\n{end}"

    return PART.sub(renew_part, page)


def outdated(root: Path = ROOT) -> dict[str, str | None]:
    """Path → correct text of each outdated page. None means that the page's command was removed."""
    wanted: dict[str, str | None] = {}
    for path in root.glob("docs/**/*.md"):
        wanted[str(path.relative_to(root))] = with_parts(_read(path), root)
    for path in root.glob(f"{COMMANDS}/*.md"):
        wanted[f"{COMMANDS}/{path.name}"] = None
    wanted.update(generated())
    return {name: text for name, text in wanted.items() if not (root / name).exists() or _read(root / name) != text}


def renew(root: Path = ROOT) -> list[str]:
    """Write or delete the pages that are out of date, and return their paths."""
    pages = outdated(root)
    (root / COMMANDS).mkdir(exist_ok=True)
    for name, text in pages.items():
        if text is None:
            (root / name).unlink()
        else:
            (root / name).write_text(text, encoding="utf-8")
    return sorted(pages)


def _read(path: Path) -> str:
    return path.read_text(encoding="utf-8")
