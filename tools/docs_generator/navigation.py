"""A hook of mkdocs. It lists the pages of docs/commands/ in the navigation, in place of its entry `commands/`."""

from __future__ import annotations

from typing import Any

from zkprov.cli import COMMANDS


def on_config(config: Any) -> Any:
    pages = [{f"zkprov {name}": f"commands/{name}.md"} for name in COMMANDS]
    config.nav = _insert(config.nav, [{"All commands": "commands/index.md"}, *pages])
    return config


def _insert(nav: Any, pages: list[Any]) -> Any:
    if isinstance(nav, list):
        return [_insert(entry, pages) for entry in nav]
    if isinstance(nav, dict):
        return {title: _insert(below, pages) for title, below in nav.items()}
    return pages if nav == "commands/" else nav
