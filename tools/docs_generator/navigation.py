"""A hook of mkdocs. It lists the pages of docs/commands/ in the navigation, and marks screens and names for pages.css."""

from __future__ import annotations

import re
from typing import Any

from zkprov.cli import SECTIONS


def on_config(config: Any) -> Any:
    """Groups the commands as `zkprov --help` does."""
    groups = [{heading: [{name: f"commands/{name}.md"} for name in names]} for heading, names in SECTIONS.items()]
    config.nav = _insert(config.nav, [{"All commands": "commands/index.md"}, *groups])
    return config


def on_page_markdown(markdown: str, **_: Any) -> str:
    """A block with `$` and output gets no copy button, because it cannot be pasted. Git hosts lack that syntax."""
    return re.sub(r"^```\n(?=\$ )", "``` { .console .screen .no-copy }\n", markdown, flags=re.MULTILINE)


def on_page_content(html: str, **_: Any) -> str:
    """Marks each name in inline code that has a hyphen, such as `--step-timeout`. A browser would break the line there."""

    def mark_names(code: re.Match[str]) -> str:
        words = [f'<span class="name">{word}</span>' if "-" in word else word for word in code[1].split(" ")]
        return f"<code>{' '.join(words)}</code>"

    # the code of a block has tags inside, or follows one
    return re.sub(r"(?<!<pre>)(?<!</span>)<code>([^<]+)</code>", mark_names, html)


def _insert(nav: Any, pages: list[Any]) -> Any:
    if isinstance(nav, list):
        return [_insert(entry, pages) for entry in nav]
    if isinstance(nav, dict):
        return {title: _insert(below, pages) for title, below in nav.items()}
    return pages if nav == "commands/" else nav
